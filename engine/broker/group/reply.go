package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Reply is a response that waits to be sent. Its After field is the sequence number of the record
// batch that must be committed to the log first (see Groups.Seal), or 0 if the response may be sent
// immediately.
type Reply struct {
	To       Ticket
	After    uint64
	Response Response
}

// Response is the response to a Request: *JoinResponse for *Join, and so on. Its slices may be
// shared with the group's state and must not be modified.
type Response interface {
	// Failure returns the top-level error, or nil.
	Failure() *kerr.Error
}

// Outcome is embedded in every Response.
type Outcome struct {
	// Err is the top-level error, or nil.
	Err *kerr.Error `json:"Err"`
}

// Failure returns the top-level error, or nil.
func (o Outcome) Failure() *kerr.Error { return o.Err }

// JoinResponse is the response to a Join.
type JoinResponse struct {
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

// SyncResponse is the response to a Sync.
type SyncResponse struct {
	Outcome
	ProtocolType *string
	Protocol     *string
	Assignment   []byte
}

// BeatResponse is the response to a ConsumerGroupHeartbeat request (Beat).
type BeatResponse struct {
	Outcome
	Message  string // optional details for Err
	MemberID string
	Epoch    int32
	Interval time.Duration // the heartbeat interval
	// Assigned is set if the response includes the member's assignment, which is in Partitions.
	Assigned   bool
	Partitions []Partition
}

// ServedResponse is the response to a ConsumerGroupDescribe request for one group (DescribeServed).
type ServedResponse struct {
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

// HeartbeatResponse is the response to a Heartbeat.
type HeartbeatResponse struct{ Outcome }

// LeaveResponse is the response to a Leave. Its members are in request order.
type LeaveResponse struct {
	Outcome
	Members []LeftMember
}

// LeftMember is the outcome for one member.
type LeftMember struct {
	MemberID   string
	InstanceID *string
	Err        *kerr.Error
}

// CommitResponse is the response to a Commit. It has either a top-level error, or one result per
// partition in request order.
type CommitResponse struct {
	Outcome
	Partitions []*kerr.Error
}

// FetchResponse is the response to a FetchOffsets.
type FetchResponse struct {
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

// DeleteOffsetsResponse is the response to a DeleteOffsets. It has either a top-level error, or one
// result per partition in request order.
type DeleteOffsetsResponse struct {
	Outcome
	Partitions []*kerr.Error
}

// DeleteResponse is the response to a Delete.
type DeleteResponse struct{ Outcome }

// DescribeResponse is the response to a Describe. A group that does not exist has the error
// GROUP_ID_NOT_FOUND and the state Dead.
type DescribeResponse struct {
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
func Refuse(q Request, err *kerr.Error) Response {
	f := Outcome{err}
	switch q := q.(type) {
	case *Join:
		return &JoinResponse{Outcome: f, MemberID: q.MemberID, Generation: -1}
	case *Sync:
		return &SyncResponse{Outcome: f}
	case *Heartbeat:
		return &HeartbeatResponse{f}
	case *Leave:
		return &LeaveResponse{Outcome: f}
	case *Commit:
		return &CommitResponse{Outcome: f}
	case *FetchOffsets:
		return &FetchResponse{Outcome: f}
	case *DeleteOffsets:
		return &DeleteOffsetsResponse{Outcome: f}
	case *Delete:
		return &DeleteResponse{f}
	case *Beat:
		return &BeatResponse{Outcome: f, MemberID: q.MemberID, Epoch: q.Epoch}
	case *DescribeServed:
		return &ServedResponse{Outcome: f}
	default:
		return &DescribeResponse{Outcome: f, State: Dead}
	}
}
