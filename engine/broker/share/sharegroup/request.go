package sharegroup

import (
	"cmp"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Request is a request about a share group. Step takes ownership of it.
type Request interface {
	group.Request
	// run handles the request. g is nil if the group does not exist.
	run(s *Groups, g *shareGroup) *Response
}

// Heartbeat is ShareGroupHeartbeat. The epoch is 0 to join and -1 to leave. Rack and Topics are nil
// if they have not changed.
type Heartbeat struct {
	group.Target
	Member
	// Brokers has a bit for each registered broker.
	Brokers uint64
}

// Describe is ShareGroupDescribe for one group.
type Describe struct{ group.Target }

// ReadOffsets returns the stored and the subscribed partitions of a group.
type ReadOffsets struct{ group.Target }

// AlterOffsets replaces states of an empty group, which it creates if necessary. The caller has
// validated them. A nil state makes share.auto.offset.reset apply again.
type AlterOffsets struct {
	group.Target
	Offsets []Offset
}

// DeleteOffsets removes topics from an empty group. The response lists the removed partitions.
type DeleteOffsets struct {
	group.Target
	Topics map[[16]byte]bool
}

// Store comes from the leader of a partition, and either loads or writes a share-partition's state.
type Store struct {
	group.Target `json:"-"`
	Offset
	// Owner is a random number other than 0, which the leader chooses for each load. A write fails
	// with FENCED_STATE_EPOCH after a load by another owner, a reset or a deletion. With 0, the
	// request only asks whether the group exists.
	Owner uint64 `json:"Owner"`
	// Sequence numbers the owner's writes from 1, so that a delayed write cannot undo a later one.
	// With 0, the request is a load: the response has the stored state, or the request's if there
	// was none.
	Sequence uint64 `json:"Sequence"`
	// Background is set for a load that no member has caused. It fails with FENCED_STATE_EPOCH if
	// there is no state, or the state is from a later leader epoch.
	Background bool `json:"Background,omitempty"`
	// Losses has the owner's total losses up to State. Those of a load count only if it stores the
	// first state.
	Losses share.Losses `json:"Losses,omitzero"`
	// First is set for a load. It is the offset at which the partition began, which only a restore
	// raises above 0.
	First int64 `json:"First,omitempty"`
}

// Offset is the state of a share-partition.
type Offset struct {
	group.Partition
	// State is nil if the group has not started on the partition.
	State share.State `json:"State"`
	// LeaderEpoch is the partition's leader epoch when the state was written or reset.
	LeaderEpoch int32 `json:"LeaderEpoch"`
}

// Member describes a member.
type Member struct {
	ID         string   `json:"ID"`
	Epoch      int32    `json:"Epoch"`
	Rack       *string  `json:"Rack"`
	ClientID   string   `json:"ClientID"`
	ClientHost string   `json:"ClientHost"`
	Topics     []string `json:"Topics"`
}

// Assigned is a member with its partitions.
type Assigned struct {
	Member
	Assignment []Assignment `json:"Assignment"`
}

// Assignment holds a member's partitions of one topic.
type Assignment struct {
	ID         [16]byte `json:"ID"`
	Name       string   `json:"Name"`
	Partitions []int32  `json:"Partitions"`
}

// Response is the response to any Request. Its states and its members' topics must not be modified.
type Response struct {
	group.Outcome
	Message string `json:"Message"`
	// Full is set if the request was refused for lack of memory.
	Full bool `json:"Full"`
	// Created is set if a load has stored the first state of a share-partition.
	Created bool `json:"Created"`
	// Counted is set if the coordinator has counted Store.Losses; a leader of release b0ad1b00
	// would otherwise count them too. Lost is set if some of them were new.
	Counted bool `json:"Counted"`
	Lost    bool `json:"Lost"`
	// Watching is set if a Review has found waiting records, which can become a Problem.
	Watching bool      `json:"Watching"`
	Problems []Problem `json:"Troubles"`

	State    string        `json:"State"`
	Epoch    int32         `json:"Epoch"`
	Interval time.Duration `json:"Interval"`
	// Members holds all members for Describe, and the sender of a Heartbeat if it needs its
	// assignment.
	Members []Assigned `json:"Members"`
	Offsets []Offset   `json:"Offsets"`
	// Recreated holds, for ReadOffsets, the recreated topics on which the group has not started again.
	Recreated [][16]byte `json:"-"`
}

// Refuse returns a response with an error. The message may be empty.
func Refuse(err *kerr.Error, message string) *Response {
	return &Response{Outcome: group.Outcome{Err: err}, Message: cmp.Or(message, err.Description)}
}

func notFound() *Response { return Refuse(kerr.GroupIDNotFound, "The share group does not exist.") }
