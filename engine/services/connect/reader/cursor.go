package reader

import (
	"fmt"
	"time"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/storage/hold"
)

// Partition is a task's own record of a partition, which embeds a Cursor.
type Partition interface {
	base() *Cursor
	// Unread returns the offset of the next fetch. A task that reads ahead overrides it.
	Unread() int64
	// Attempted returns the end of the records whose delivery has an unknown outcome, or 0.
	Attempted() int64
}

// Cursor is a position in one partition of one topic, and what is known of that partition's log.
type Cursor struct {
	Name kafkaclient.Partition
	// TopicID is zero if the cluster has no topic IDs.
	TopicID [16]byte
	// At is the first position that is not delivered. The task advances it.
	At Position
	// Latest is the last stable offset, as last seen.
	Latest int64

	leader kafkaclient.Leader
	// checked means that the leader's log leads to At, and outOfRange that a fetch has not found At.
	checked, outOfRange bool
	// staleSince is when the leader's epoch was first found to be lower than that of At.
	staleSince time.Time
	// headFinal means that head was looked up when the log had had records.
	head      head
	headFinal bool
	sizes     sizes
	// extraTime extends the timeout of the next fetch over a metered link.
	extraTime time.Duration
}

// NewCursor returns a cursor that is not readable until Follow and Reader.Repair have been called.
func NewCursor(topic string, id [16]byte, index int, at Position) Cursor {
	return Cursor{
		Name: kafkaclient.Partition{Topic: topic, Index: int32(index)}, TopicID: id, At: at,
		leader: kafkaclient.Leader{Broker: -1, Epoch: -1},
	}
}

func (c *Cursor) base() *Cursor { return c }

func (c *Cursor) String() string { return fmt.Sprintf("%s-%d", c.Name.Topic, c.Name.Index) }

// Unread implements Partition.
func (c *Cursor) Unread() int64 { return c.At.Offset }

// Attempted implements Partition.
func (c *Cursor) Attempted() int64 { return 0 }

// Follow takes the metadata of the cursor's topic, which is nil while the topic is missing. It reports
// whether the leader has changed, in which case the task must discard what it has read ahead.
func (c *Cursor) Follow(t *kafkaclient.Topic) (changed bool) {
	leader := t.LeaderOf(c.Name.Index)
	changed = leader != c.leader
	c.leader, c.checked = leader, c.checked && !changed && !c.anonymous()
	if t != nil && c.anonymous() {
		c.TopicID = t.ID
	}
	return changed
}

// Readable reports whether the position is known to be in the leader's log. Reader.Repair makes it so.
func (c *Cursor) Readable() bool {
	return c.checked && !c.outOfRange && c.At.Offset >= 0 && (!c.anonymous() || c.headFinal || c.At.Records == 0)
}

// Ahead returns a cursor for another position in the same partition, which Reader.Repair must check.
func (c *Cursor) Ahead(at Position) Cursor {
	return Cursor{Name: c.Name, TopicID: c.TopicID, At: at, leader: c.leader}
}

// Held returns the position in the form of a retention hold.
func (c *Cursor) Held() hold.Position {
	return hold.Position{
		Partition: hold.Partition{TopicID: c.TopicID, Index: c.Name.Index},
		Offset:    max(c.At.Offset, hold.Unseen), Records: c.At.Records,
	}
}

// Proof returns the numbers that tie the position to its log. Store them with At.Offset and At.Records:
//
//	epoch, offset since which it was read, epoch before that [, head's offset, head's timestamp]
func (c *Cursor) Proof() []int64 {
	proof := []int64{int64(c.At.Epoch), c.At.since, int64(c.At.prior)}
	if c.head != (head{}) {
		proof = append(proof, c.head.offset, c.head.timestamp)
	}
	return proof
}

// LoadProof takes the result of Proof. It is empty if an older release has stored the position.
func (c *Cursor) LoadProof(proof []int64) {
	if len(proof) >= 3 {
		c.At.Epoch, c.At.since, c.At.prior = int32(proof[0]), proof[1], int32(proof[2])
	}
	if len(proof) >= 5 {
		c.head = head{proof[3], proof[4]}
	}
}

func (c *Cursor) anonymous() bool { return c.TopicID == [16]byte{} }

func (c *Cursor) readAt(offset int64) kafkaclient.Read {
	return kafkaclient.Read{Partition: c.Name, TopicID: c.TopicID, LeaderEpoch: c.leader.Epoch, Offset: offset}
}

// ByLeader groups partitions by the broker that leads them.
func ByLeader[P Partition](partitions []P) [][]P {
	return kafkaclient.GroupBy(partitions, func(p P) int32 { return p.base().leader.Broker })
}
