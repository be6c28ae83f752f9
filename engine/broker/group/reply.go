package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Reply is a response that waits to be sent. Its After field is the sequence number of the record
// batch that must be committed to the log first (see Groups.Seal), or 0 if the response may be sent
// immediately.
type Reply struct {
	To     Ticket
	After  uint64
	Answer Answer
}

// Answer is the response to a Request: *JoinAnswer for *Join, and so on. Its slices may be shared
// with the group's state and must not be modified.
type Answer interface {
	// Failure returns the top-level error, or nil.
	Failure() *kerr.Error
}

// Outcome is embedded in every Answer.
type Outcome struct {
	// Err is the top-level error, or nil.
	Err *kerr.Error `json:"Err"`
}

// Failure returns the top-level error, or nil.
func (o Outcome) Failure() *kerr.Error { return o.Err }

// JoinAnswer is the response to a Join.
type JoinAnswer struct {
	Outcome
	Generation   int32
	ProtocolType *string
	Protocol     *string
	Leader       string
	MemberID     string
	// Members is set only in the response to the group leader, and lists the members to assign
	// partitions to.
	Members []JoinMember
	// SkipAssignment tells a rejoining static leader that the current assignment remains valid
	// (KIP-814).
	SkipAssignment bool
}

// JoinMember is an entry of the member list that the group leader receives.
type JoinMember struct {
	ID         string
	InstanceID *string
	Metadata   []byte
}

// SyncAnswer is the response to a Sync.
type SyncAnswer struct {
	Outcome
	ProtocolType *string
	Protocol     *string
	Assignment   []byte
}

// BeatAnswer is the response to a ConsumerGroupHeartbeat request (Beat).
type BeatAnswer struct {
	Outcome
	Message  string // optional details for Err
	MemberID string
	Epoch    int32
	Interval time.Duration // the heartbeat interval
	// Assigned is set if the response includes the member's assignment, which is in Partitions.
	Assigned   bool
	Partitions []Partition
}

// ServedAnswer is the response to a ConsumerGroupDescribe request for one group (DescribeServed).
type ServedAnswer struct {
	Outcome
	Classic              bool // the group exists, but uses the classic protocol
	State                string
	Epoch, AssignedEpoch int32
	Assignor             string
	Members              []ServedMember
}

// ServedMember describes a member of a consumer-protocol group.
type ServedMember struct {
	ID                   string
	InstanceID, RackID   *string
	Epoch                int32
	ClientID, ClientHost string
	Topics               []string
	Pattern              string
	Has, Target          []NamedPartition
	Classic              bool
}

// NamedPartition is a partition with both its topic's id and name.
type NamedPartition struct {
	Partition
	Name string
}

// HeartbeatAnswer is the response to a Heartbeat.
type HeartbeatAnswer struct{ Outcome }

// LeaveAnswer is the response to a Leave. Its members are in request order.
type LeaveAnswer struct {
	Outcome
	Members []LeftMember
}

// LeftMember is the outcome for one member.
type LeftMember struct {
	MemberID   string
	InstanceID *string
	Err        *kerr.Error
}

// CommitAnswer is the response to a Commit. It has either a top-level error, or one result per
// partition in request order.
type CommitAnswer struct {
	Outcome
	Partitions []*kerr.Error
}

// FetchAnswer is the response to a FetchOffsets.
type FetchAnswer struct {
	Outcome
	Topics []FetchedTopic
}

// FetchedTopic holds the committed offsets of one topic.
type FetchedTopic struct {
	Topic      string
	Partitions []FetchedOffset
}

// FetchedOffset is one committed offset; Offset is -1 when there is none.
type FetchedOffset struct {
	Partition   int32
	Offset      int64
	LeaderEpoch int32
	Metadata    string
	Err         *kerr.Error
}

// DeleteOffsetsAnswer is the response to a DeleteOffsets. It has either a top-level error, or one
// result per partition in request order.
type DeleteOffsetsAnswer struct {
	Outcome
	Partitions []*kerr.Error
}

// DeleteAnswer is the response to a Delete.
type DeleteAnswer struct{ Outcome }

// DescribeAnswer is the response to a Describe. A group that does not exist has the error
// GROUP_ID_NOT_FOUND and the state Dead.
type DescribeAnswer struct {
	Outcome
	State        State
	ProtocolType string
	Protocol     string
	Members      []DescribedMember
}

// DescribedMember describes a member of a classic group.
type DescribedMember struct {
	ID                   string
	InstanceID           *string
	ClientID, ClientHost string
	Metadata, Assignment []byte
}

// Listed is one group in a ListGroups response.
type Listed struct {
	Group        string
	ProtocolType string
	State        string
	Served       bool // the group uses the consumer protocol (KIP-848)
	Share        bool // the group is a share group (KIP-932)
}

// Refuse returns the response to q with the top-level error err.
func Refuse(q Request, err *kerr.Error) Answer {
	f := Outcome{err}
	switch q := q.(type) {
	case *Join:
		return &JoinAnswer{Outcome: f, MemberID: q.MemberID, Generation: -1}
	case *Sync:
		return &SyncAnswer{Outcome: f}
	case *Heartbeat:
		return &HeartbeatAnswer{f}
	case *Leave:
		return &LeaveAnswer{Outcome: f}
	case *Commit:
		return &CommitAnswer{Outcome: f}
	case *FetchOffsets:
		return &FetchAnswer{Outcome: f}
	case *DeleteOffsets:
		return &DeleteOffsetsAnswer{Outcome: f}
	case *Delete:
		return &DeleteAnswer{f}
	case *Beat:
		return &BeatAnswer{Outcome: f, MemberID: q.MemberID, Epoch: q.Epoch}
	case *DescribeServed:
		return &ServedAnswer{Outcome: f}
	default:
		return &DescribeAnswer{Outcome: f, State: Dead}
	}
}
