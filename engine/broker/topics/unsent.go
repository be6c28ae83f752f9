package topics

import (
	"sync/atomic"

	"cairn/engine/broker/replica"
	"cairn/engine/storage/hold"
	"cairn/engine/storage/seglog"
)

// Unsent responds to a hold's query about the partitions that this node leads. It reads from disk,
// and calls done once, on any goroutine. Its first argument is the broker that asks.
func (t *Topics) Unsent(_ int32, q hold.Query, done func(hold.Report, error)) {
	if !q.Count {
		done(t.report(q), nil)
		return
	}
	var pending atomic.Int32
	pending.Store(1)
	counted := func() {
		if pending.Add(-1) == 0 {
			go func() { done(t.report(q), nil) }() // not on the Topics goroutine
		}
	}
	for _, at := range q.Positions {
		if r := t.led(at.Partition); r != nil {
			pending.Add(1)
			t.holding.post(func() { t.holding.countFor(r.TopicPartition(), q.Hold, at, counted) })
		}
	}
	counted()
}

// led returns the replica of a partition that this node leads, or nil.
func (t *Topics) led(p hold.Partition) *replica.Replica {
	if topic := t.catalog.Current().TopicByID(p.TopicID); topic != nil {
		if r, err := t.Lookup(topic.Name, p.Index); err == nil && r.TopicID() == p.TopicID && r.View().Leader {
			return r
		}
	}
	return nil
}

func (t *Topics) report(q hold.Query) hold.Report {
	report := hold.Report{Partitions: make([]hold.Unsent, len(q.Positions)), AvailableBytes: -1}
	for i, at := range q.Positions {
		r := t.led(at.Partition)
		if r == nil {
			continue
		}
		v := r.View() // before the marks, which are stored before the log start offset moves
		start := hold.Anchor(at, t.Holds().Marks(q.Hold, at.Partition), v.Start, v.Start).Skip(v.Start)
		size, _ := v.Log.SizeFrom(start.Offset) // after an error, only the first segment's share is missing
		report.Partitions[i] = hold.Unsent{Led: true, Bytes: size, Offsets: max(v.LastStable-start.Offset, 0), Start: start}
	}
	if len(q.Positions) == 0 {
		report.AvailableBytes = t.spaceLeft()
	}
	return report
}

// spaceLeft returns the least space left in the log directories that have a held partition, or -1.
func (t *Topics) spaceLeft() int64 {
	unsent := unsentOf(t.Holds(), t.catalog.Current())
	dirs := map[*seglog.Dir]bool{}
	t.All(func(r *replica.Replica) {
		if v := r.View(); unsent != nil && v.Err == nil && unsent(r.TopicPartition()) != hold.Free {
			dirs[v.Log.Dir()] = true
		}
	})
	least := int64(-1)
	for dir := range dirs {
		if space, err := unsent.SpaceLeft(dir); err == nil && (least < 0 || space < least) {
			least = space
		}
	}
	return least
}

// Traffic returns the sum of the counters of the open replicas. The sums shrink when a replica is
// deleted.
func (t *Topics) Traffic() (receivedBytes, receivedRecords, sentBytes int64) {
	t.All(func(r *replica.Replica) {
		c := r.Counts()
		receivedBytes, receivedRecords, sentBytes = receivedBytes+c.AppendedBytes, receivedRecords+c.AppendedRecords, sentBytes+c.ReadBytes
	})
	return receivedBytes, receivedRecords, sentBytes
}
