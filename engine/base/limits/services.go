package limits

import "time"

// Services holds the limits of the services that use Kafka and ZooKeeper from inside the node, such
// as the HTTP API.
type Services struct {
	// RequestsMax is the maximum number of short requests that use Kafka or ZooKeeper at a time, and
	// StreamsMax is the maximum number of streams. Each may hold a few megabytes.
	RequestsMax, StreamsMax int
	// SmallWritesMax is the maximum number of requests that produce at most APISmallBodyBytesMax at a
	// time. They need little memory, but may each wait for a whole commit interval.
	SmallWritesMax int
	// LargeBodiesMax is the maximum number of request bodies above APIBodyBytesMax that are in memory at
	// a time.
	LargeBodiesMax int
	// ImportBytesMax is the maximum size of an import of znodes. One import runs at a time.
	ImportBytesMax int64
}

// ServicesOf returns the limits of the services of a node.
func ServicesOf(l Limits) Services {
	return Services{
		RequestsMax:    int(clamp(l.Memory/(16<<20), 4, 16)),
		StreamsMax:     int(clamp(l.Memory/(32<<20), 4, 16)),
		SmallWritesMax: int(clamp(l.Memory/(4<<20), 16, ForwardedConnectionsMax/4)),
		LargeBodiesMax: int(clamp(l.Memory/(128<<20), 1, 8)),
		ImportBytesMax: int64(clamp(l.Memory/16, 4<<20, 64<<20)),
	}
}

// Limits of the services that do not depend on memory.
const (
	// ServiceWaitMax is how long a request waits while RequestsMax or StreamsMax is reached.
	ServiceWaitMax = 5 * time.Second
	// ForwardedConnectionsMax limits the Kafka connections that the services of other nodes have open
	// to this node. It is half of the link's limit, so that replication always finds room.
	ForwardedConnectionsMax = 128

	// APIBodyBytesMax is the default maximum size of the body of a request that uses Kafka or
	// ZooKeeper. APISmallBodyBytesMax applies to all other routes, which RequestsMax does not limit.
	APIBodyBytesMax      = 1 << 20
	APISmallBodyBytesMax = 16 << 10
	// APIBodyValuesMax is the maximum number of JSON values in a request body. A decoded value takes
	// far more memory than its text.
	APIBodyValuesMax = 100_000

	// APISessionsMax is the maximum number of login sessions on a node, and APISessionsPerUserMax
	// that of one user. At either limit, the least recently used session ends.
	APISessionsMax        = 512
	APISessionsPerUserMax = 16
	// APITicketsMax is the maximum number of unused download tickets on a node, and APITicketsPerCallerMax
	// that of one caller. At either limit, the oldest ticket expires. APITicketAgeMax is their lifetime.
	APITicketsMax          = 64
	APITicketsPerCallerMax = 8
	APITicketAgeMax        = time.Minute
	// ServiceResponseBytesMax is the maximum size of another node's response to a query.
	ServiceResponseBytesMax = 4 << 20
	// A login session ends after APISessionIdleMax without a request, or APISessionAgeMax after the
	// login.
	APISessionIdleMax = 12 * time.Hour
	APISessionAgeMax  = 7 * 24 * time.Hour
)
