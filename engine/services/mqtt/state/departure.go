package state

// Reason says why a connection has ended. The values are stored, so only add to the end.
type Reason uint8

// The reasons.
const (
	ReasonNone        Reason = iota // also for a connection that an earlier release has ended
	ReasonNormal                    // DISCONNECT
	ReasonClientError               // DISCONNECT with another reason code than 0
	ReasonLost                      // the socket was closed or reset, without DISCONNECT
	ReasonKeepAlive
	ReasonTakenOver
	ReasonProtocol
	ReasonTooLarge
	ReasonTooSlow // its unread output or unfinished packet blocked others
	ReasonRefused // MQTT 3 has no other way to refuse a message at a limit
	ReasonEvicted
	ReasonAdmin
	ReasonUserDeleted
	ReasonNodeClosed // its node has stopped, or has revoked its login
	ReasonNodeLost
	ReasonHubRestart
	Reasons
)

var reasonNames = [Reasons]string{
	ReasonNormal: "normal", ReasonClientError: "client-error", ReasonLost: "connection-lost",
	ReasonKeepAlive: "keep-alive-timeout", ReasonTakenOver: "taken-over", ReasonProtocol: "protocol-error",
	ReasonTooLarge: "packet-too-large", ReasonTooSlow: "too-slow", ReasonRefused: "message-refused",
	ReasonEvicted: "evicted", ReasonAdmin: "closed-by-admin", ReasonUserDeleted: "user-deleted",
	ReasonNodeClosed: "closed-by-node", ReasonNodeLost: "node-lost", ReasonHubRestart: "hub-restart",
}

// String returns the name that the API and the metrics use, or "" for ReasonNone.
func (r Reason) String() string {
	if r >= Reasons { // from a later release
		return "other"
	}
	return reasonNames[r]
}

// Departure describes the end of a connection.
type Departure struct {
	Reason Reason `json:"Reason"`
	// At is the hub's wall clock, in Unix milliseconds.
	At int64 `json:"At"`
}
