package membership

import "encoding/json"

// Question is a membership request from one node to another. It is sent as JSON.
type Question struct {
	Server uint64 `json:"server"`
	Disk   string `json:"disk"`
	// Raft is the requester's raft id. It is 0 if the requester has not joined yet.
	Raft uint64 `json:"raft,omitempty"`
	// Rules is the highest rules version that the requester supports, or 0 if not reported.
	Rules uint32 `json:"rules,omitempty"`
	// Line is the requester's configuration line. It is set only with Config.Admit.
	Line string `json:"line,omitempty"`
	// Ensemble is the id of the requester's ensemble. A requester that has a log but no ensemble id
	// lists the disks that it knows in Kin instead.
	Ensemble string   `json:"ensemble,omitempty"`
	Kin      []string `json:"kin,omitempty"`
	// Cluster requests the leader's view of the ensemble instead of a membership status.
	Cluster bool `json:"cluster,omitempty"`
	// Entries requests entries to repair the requester's corrupt log. Older builds ignore it.
	Entries *EntriesRequest `json:"entries,omitempty"`
}

// Purpose is the reason for a request.
type Purpose uint8

const (
	// ForStanding requests the node's membership status.
	ForStanding Purpose = iota
	// ForPromises requests, at startup, the highest index that the node has acknowledged.
	ForPromises
)

// Standing is the requester's membership status, according to the responder.
type Standing string

// The membership statuses.
const (
	StandingEmpty    Standing = "empty"    // the responder has not joined an ensemble either
	StandingFounder  Standing = "founder"  // start as a founder, at incarnation 0
	StandingMember   Standing = "member"   // start or continue with the id in Answer.Raft
	StandingWait     Standing = "wait"     // not known yet; retry
	StandingStranger Standing = "stranger" // the server id is not in the configuration
	StandingOccupied Standing = "occupied" // a live server with another disk has this server id
	StandingOlder    Standing = "older"    // the requester does not support Answer.Rules
	StandingRemoved  Standing = "removed"  // the requester's raft id was removed
	StandingForeign  Standing = "foreign"  // the requester's disk belongs to another ensemble
)

// Answer is the response to a Question. It is sent as JSON.
type Answer struct {
	Standing Standing `json:"standing"`
	Disk     string   `json:"disk,omitempty"` // the responder's
	Raft     uint64   `json:"raft,omitempty"` // the requester's
	Given    uint32   `json:"given,omitempty"`
	Rules    uint32   `json:"rules,omitempty"`
	Build    string   `json:"build,omitempty"`    // the responder's
	Promised uint64   `json:"promised,omitempty"` // highest index that the requester has acknowledged
	// Founders and Learners are the raft ids of the log's initial membership.
	Founders []uint64 `json:"founders,omitempty"`
	Learners []uint64 `json:"learners,omitempty"`
	// Servers is the responder's configuration, from which the requester learns of other servers.
	// It includes the version, except from older builds.
	Servers string `json:"servers,omitempty"`
	Changed bool   `json:"changed,omitempty"`
	// Ensemble is the id of the responder's ensemble. Led reports whether that ensemble has a
	// leader, and Kin whether the requester's disk belongs to it.
	Ensemble string `json:"ensemble,omitempty"`
	Led      bool   `json:"led,omitempty"`
	Kin      bool   `json:"kin,omitempty"`
	// Leads reports whether the responder is the leader. Older builds omit it.
	Leads *bool `json:"leads,omitempty"`
	// Entries is one piece of the data that Question.Entries requested, and EntriesBytes is the
	// total size of that data.
	Entries      []byte `json:"entries,omitempty"`
	EntriesBytes int    `json:"entries_bytes,omitempty"`
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot fail: numbers and strings only
	}
	return b
}
