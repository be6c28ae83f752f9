package membership

import (
	"encoding/json"
)

// Request is a membership request from one node to another. It is sent as JSON.
type Request struct {
	Server uint64 `json:"server"`
	Disk   string `json:"disk"`
	// Raft is the requester's raft id. It is 0 if the requester has not joined yet.
	Raft uint64 `json:"raft,omitempty"`
	// Rules is the highest rules version (the version of the semantics with which entries are
	// applied) that the requester supports, or 0 if not reported.
	Rules uint32 `json:"rules,omitempty"`
	// Line is the requester's server line for /zookeeper/config. It is set only if membership is
	// automatic (Config.Admit).
	Line string `json:"line,omitempty"`
	// Ensemble is the id of the requester's ensemble. If the requester has a log but no ensemble
	// id, Kin lists the random names of the data directories that the requester knows of. A
	// responder that knows one of those names belongs to the same ensemble.
	Ensemble string   `json:"ensemble,omitempty"`
	Kin      []string `json:"kin,omitempty"`
	// Cluster is true if the request is for the state of the whole ensemble instead of the
	// requester's membership status.
	Cluster bool `json:"cluster,omitempty"`
	// Entries, if set, asks for log entries with which to repair the requester's corrupt log. Older
	// builds ignore it.
	Entries *EntriesRequest `json:"entries,omitempty"`
	// Log describes the requester's log, and asks for the responder's. Older builds ignore it.
	Log *LogState `json:"log,omitempty"`
	// Inquiry is set by Inquiry. Older builds ignore it.
	Inquiry bool `json:"inquiry,omitempty"`
	// Split is the requester's Fence.Split. Older builds ignore it.
	Split bool `json:"split,omitempty"`
	// From is set by the receiver.
	From Caller `json:"-"`
}

// Caller is what the transport knows about the sender of a request.
type Caller struct {
	Server  uint64
	Address string // the connection's remote address, for the log
	// Authenticated means that the sender has the key that the cluster lists for Server. A server
	// that is not a member yet gets its key listed only with the join secret.
	Authenticated bool
	// Inquiry means that the sender lacks a key that the transport requires. See Members.Restrict.
	Inquiry bool
}

// Purpose is the reason for a request.
type Purpose uint8

const (
	// ForState requests the node's membership status.
	ForState Purpose = iota
	// ForPromises requests, at startup, the responder's LogState.
	ForPromises
	// ForFence tells a leader whether an absent server has been recovered.
	ForFence
	// ForAddress tells a leader which data directory is at a member's address.
	ForAddress
)

// State is the requester's membership status, according to the responder.
type State string

// The membership statuses.
const (
	StateEmpty         State = "empty"    // the responder has not joined an ensemble either
	StateFounder       State = "founder"  // start as one of the ensemble's initial members
	StateMember        State = "member"   // start or continue with the id in Response.Raft
	StateWait          State = "wait"     // not known yet; retry
	StateUnknownServer State = "stranger" // the server id is not in the configuration
	StateOccupied      State = "occupied" // another live node already uses this server id
	StateOlder         State = "older"    // the requester's build is too old to apply the log (Response.Rules)
	StateRemoved       State = "removed"  // the requester's raft id was removed
	StateForeign       State = "foreign"  // the requester's data belongs to another ensemble
)

// Response is the response to a Request. It is sent as JSON.
type Response struct {
	State    State  `json:"standing"`
	Disk     string `json:"disk,omitempty"` // name of the responder's data directory
	Raft     uint64 `json:"raft,omitempty"` // the requester's raft id
	Given    uint32 `json:"given,omitempty"`
	Rules    uint32 `json:"rules,omitempty"`
	Build    string `json:"build,omitempty"`    // the responder's cairn version
	Promised uint64 `json:"promised,omitempty"` // highest index that the requester has acknowledged
	// Founders and Learners are the raft ids of the log's initial membership.
	Founders []uint64 `json:"founders,omitempty"`
	Learners []uint64 `json:"learners,omitempty"`
	// Servers is the responder's configuration, from which the requester learns of other servers.
	// It includes the configuration version, unless the responder runs an older build.
	Servers string `json:"servers,omitempty"`
	Changed bool   `json:"changed,omitempty"`
	// Ensemble is the id of the responder's ensemble. Led is true if that ensemble has a leader.
	// Kin is true if the requester's data directory belongs to that ensemble.
	Ensemble string `json:"ensemble,omitempty"`
	Led      bool   `json:"led,omitempty"`
	Kin      bool   `json:"kin,omitempty"`
	// End is the requester's entry in quorum.Identity.Ends, or 0.
	End uint64 `json:"end,omitempty"`
	// Leads reports whether the responder is the leader. Older builds omit it.
	Leads *bool `json:"leads,omitempty"`
	// Existing means that the responder is empty, and has Disk.Existing. State is then StateWait, so
	// that older builds, which ignore this field, do not bootstrap either.
	Existing bool `json:"existing,omitempty"`
	// Refusal says why the requester is not admitted, and what to do. Older builds omit it.
	Refusal string `json:"refusal,omitempty"`
	// Entries is one chunk of the encoded log entries that Request.Entries requested. EntriesBytes
	// is the total size of all chunks.
	Entries      []byte `json:"entries,omitempty"`
	EntriesBytes int    `json:"entries_bytes,omitempty"`
	// Log describes the responder's log, if Request.Log asked for it and the responder has one.
	Log *LogState `json:"log,omitempty"`
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot fail: numbers and strings only
	}
	return b
}
