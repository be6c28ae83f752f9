package membership

import "encoding/json"

// Question is what a node asks another one about itself, as JSON.
type Question struct {
	Server uint64 `json:"server"`
	Disk   string `json:"disk"`
	// Raft is set when the node has begun, and asks because it has heard of no leader for long.
	Raft uint64 `json:"raft,omitempty"`
	// Rules are the newest that the node can run, 0 where it does not say.
	Rules uint32 `json:"rules,omitempty"`
	// Line is the asker's line of the configuration, where servers are taken in by themselves.
	Line string `json:"line,omitempty"`
	// Ensemble is the one that the asker's disk belongs to. A disk with a log and without that
	// knowledge names the disks that it knows instead.
	Ensemble string   `json:"ensemble,omitempty"`
	Kin      []string `json:"kin,omitempty"`
	// Cluster asks for the ensemble as the leader sees it instead.
	Cluster bool `json:"cluster,omitempty"`
	// Entries are wanted for the asker's corrupt log. Older builds ignore the request.
	Entries *EntriesRequest `json:"entries,omitempty"`
}

// Purpose is why a node asks.
type Purpose uint8

const (
	// ForStanding: it takes part in nothing, and asks how it stands.
	ForStanding Purpose = iota
	// ForPromises: it has just started, and asks what its disk has acknowledged.
	ForPromises
)

// Standing is how the one who answers sees the one who asks.
type Standing string

// The standings.
const (
	StandingEmpty    Standing = "empty"    // the one who answers has begun nothing itself
	StandingFounder  Standing = "founder"  // begin under incarnation 0
	StandingMember   Standing = "member"   // begin, or go on, under Raft
	StandingWait     Standing = "wait"     // it will be known soon
	StandingStranger Standing = "stranger" // no server of that number belongs to the ensemble
	StandingOccupied Standing = "occupied" // the server of that number is here, with another disk
	StandingOlder    Standing = "older"    // the ensemble's tree is under Rules, which the one who asks does not know
	StandingRemoved  Standing = "removed"  // the raft id has no place any more
	StandingForeign  Standing = "foreign"  // the disk belongs to another ensemble
)

// Answer is the answer, as JSON.
type Answer struct {
	Standing Standing `json:"standing"`
	Disk     string   `json:"disk,omitempty"` // of the one who answers
	Raft     uint64   `json:"raft,omitempty"` // of the one who asked
	Given    uint32   `json:"given,omitempty"`
	Rules    uint32   `json:"rules,omitempty"`
	Build    string   `json:"build,omitempty"`    // of the one who answers
	Promised uint64   `json:"promised,omitempty"` // the highest index that Raft is known to have acknowledged
	// Founders and Learners are the raft ids that the log begins with.
	Founders []uint64 `json:"founders,omitempty"`
	Learners []uint64 `json:"learners,omitempty"`
	// Servers are the lines of the configuration that the one who answers knows, and its version,
	// which older builds leave out: whom else to ask.
	Servers string `json:"servers,omitempty"`
	Changed bool   `json:"changed,omitempty"`
	// Ensemble is that of the one who answers, Led tells that it has a leader, and Kin that the
	// asker's disk belongs to it.
	Ensemble string `json:"ensemble,omitempty"`
	Led      bool   `json:"led,omitempty"`
	Kin      bool   `json:"kin,omitempty"`
	// Leads tells whether the responder is that leader; older builds leave it out.
	Leads *bool `json:"leads,omitempty"`
	// Entries is a piece of the EntriesBytes bytes that Question.Entries requests.
	Entries      []byte `json:"entries,omitempty"`
	EntriesBytes int    `json:"entries_bytes,omitempty"`
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // numbers and strings only
	}
	return b
}
