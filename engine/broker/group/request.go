package group

import (
	"iter"
	"slices"
	"time"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/group/assign"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Ticket names a request whose answer will come in a Reply. Zero means that nobody waits.
type Ticket uint64

// Request is something asked of the groups. The types below are all there are. What a Request holds
// belongs to the Groups from Step on: nothing in it may be changed or reused.
type Request interface {
	// GroupID is the group that is asked about; it decides the coordinator.
	GroupID() string
	target() *Target
}

// Target is the part that all requests have.
type Target struct {
	// Ticket is the owner's.
	Ticket Ticket
	// Group is the group's id.
	Group string
}

// GroupID is the group that is asked about.
func (t *Target) GroupID() string { return t.Group }
func (t *Target) target() *Target { return t }

// SetTicket names a request.
func SetTicket(q Request, t Ticket) { q.target().Ticket = t }

// To names the group of a request.
func To(group string) Target { return Target{Group: group} }

// Join is JoinGroup (11).
type Join struct {
	Target
	// Version is that of the API: from 4 on a new dynamic member must come back with the id that it
	// is given, from 9 on a static leader can be told to skip the assignment, 0 has no rebalance
	// timeout.
	Version int16
	// MemberID is empty for a new member.
	MemberID string
	// InstanceID is nil for a dynamic member.
	InstanceID *string
	// ClientID and ClientHost are what DescribeGroups shows.
	ClientID, ClientHost string
	Session, Rebalance   time.Duration
	ProtocolType         string
	// Protocols are the assignors that the member knows, the best first.
	Protocols []Protocol
	// Reason is the client's, for the log.
	Reason string
	// Unique makes a new member's id unique: a random UUID from the owner.
	Unique string
}

// Protocol is an assignor that a member knows, with the member's metadata for it.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Partition is one of a topic that is named by its id.
type Partition = assign.Partition

// ByTopic yields the runs of partitions of one topic each.
func ByTopic[P interface{ Of() assign.Topic }](all []P) iter.Seq[[]P] { return assign.ByTopic(all) }

// Beat is ConsumerGroupHeartbeat (68): of a member whose partitions the server assigns.
type Beat struct {
	Target
	// MemberID is what the member has drawn for itself, or the owner for it.
	MemberID string
	// Epoch is the member's; 0 for one that begins, -1 for one that leaves, -2 for a static one
	// that may come back.
	Epoch              int32
	InstanceID, RackID *string
	// Rebalance is negative, and Topics, Pattern and Assignor nil, where the member says nothing new.
	Rebalance         time.Duration
	Topics            []string
	Pattern, Assignor *string
	// Owned are the partitions that the member has, if it says so.
	Owned      []Partition
	OwnedKnown bool
	// ClientID and ClientHost are what tools are shown.
	ClientID, ClientHost string
	// Sees tells of which topics the member may know; nil: of all. It must not depend on time.
	Sees func(topic string) bool
}

// check refuses what makes no sense
// (GroupCoordinatorService.throwIfConsumerGroupHeartbeatRequestIsInvalid).
func (q *Beat) check() *kerr.Error {
	empty := func(v *string) bool { return v != nil && *v == "" }
	switch {
	case q.MemberID == "" || len(q.MemberID) > nameBytesMax || empty(q.InstanceID) || empty(q.RackID) || q.Epoch < leftForNow,
		q.Epoch == leftForNow && q.InstanceID == nil,
		q.Epoch == 0 && (q.Rebalance < 0 || !q.OwnedKnown || len(q.Owned) > 0 || q.Topics == nil && q.Pattern == nil),
		q.InstanceID != nil && len(*q.InstanceID) > nameBytesMax || q.RackID != nil && len(*q.RackID) > nameBytesMax,
		len(q.ClientID) > nameBytesMax || slices.ContainsFunc(q.Topics, func(t string) bool { return len(t) > nameBytesMax }):
		return kerr.InvalidRequest
	case q.Assignor != nil && assign.ByName(*q.Assignor) == nil:
		return kerr.UnsupportedAssignor
	}
	if q.Pattern != nil && *q.Pattern != "" {
		if len(*q.Pattern) > nameBytesMax {
			return kerr.InvalidRegularExpression
		}
		if _, err := compile(*q.Pattern); err != nil {
			return kerr.InvalidRegularExpression
		}
	}
	return nil
}

// whole reports whether the member tells everything, as after an error: then it is told everything
// too.
func (q *Beat) whole() bool {
	return q.Rebalance >= 0 && (q.Topics != nil || q.Pattern != nil) && q.OwnedKnown
}

// size is about what a new member takes in memory.
func (q *Beat) size() int64 {
	n := memberBytes + 2*len(q.MemberID)
	if q.Pattern != nil {
		n += len(*q.Pattern)
	}
	for _, t := range q.Topics {
		n += 16 + len(t)
	}
	return int64(n)
}

// DescribeServed is ConsumerGroupDescribe (69) for one group.
type DescribeServed struct{ Target }

// Sync is SyncGroup (14).
type Sync struct {
	Target
	Generation int32
	MemberID   string
	InstanceID *string
	// ProtocolType and Protocol are nil below version 5.
	ProtocolType, Protocol *string
	// Assignments are the leader's.
	Assignments []Assignment
}

// Assignment is what one member gets.
type Assignment struct {
	MemberID string
	Data     []byte
}

// Heartbeat is Heartbeat (12).
type Heartbeat struct {
	Target
	Generation int32
	MemberID   string
	InstanceID *string
}

// Leave is LeaveGroup (13).
type Leave struct {
	Target
	Members []Leaver
}

// Leaver is a member that leaves: by member id, or by instance id alone when an operator removes
// it.
type Leaver struct {
	MemberID   string
	InstanceID *string
	Reason     string
}

// Commit is OffsetCommit (8).
type Commit struct {
	Target
	// Version is that of the API: from 9 on an unknown group is GROUP_ID_NOT_FOUND.
	Version int16
	// Generation is -1 and MemberID empty for a commit from outside the group.
	Generation int32
	MemberID   string
	InstanceID *string
	// Retention is the time after which these offsets expire, negative for the broker's setting
	// (versions 2 to 4).
	Retention time.Duration
	Topics    []CommitTopic
	// Txn makes it TxnOffsetCommit (28): the offsets count once the transaction commits.
	Txn batch.Txn
}

// CommitTopic is a topic's part of a Commit.
type CommitTopic struct {
	Topic      string
	Partitions []CommitPartition
}

// CommitPartition is one offset to commit.
type CommitPartition struct {
	Partition   int32
	Offset      int64
	LeaderEpoch int32 // -1 if unknown
	Metadata    string
}

// FetchOffsets is OffsetFetch (9) for one group.
type FetchOffsets struct {
	Target
	// All asks for every offset of the group; then Topics is empty.
	All    bool
	Topics []TopicPartitions
	// RequireStable refuses offsets that a transaction under way may change (KIP-447).
	RequireStable bool
	// MemberID and Epoch are those of a member of a served group that asks; nil: somebody else does.
	MemberID *string
	Epoch    int32
}

// TopicPartitions names partitions of a topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

// DeleteOffsets is OffsetDelete (47).
type DeleteOffsets struct {
	Target
	Topics []TopicPartitions
}

// Delete is DeleteGroups (42) for one group.
type Delete struct{ Target }

// Describe is DescribeGroups (15) for one group.
type Describe struct{ Target }
