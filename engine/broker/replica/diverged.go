package replica

import (
	"fmt"
	"sync/atomic"

	"cairn/engine/broker/partition"
)

// Divergence describes records of a follower that may be committed, and that its leader lacks. The
// follower does not truncate them until Replica.Discard allows it.
type Divergence struct {
	// Position is the end of the follower's log. From is the first offset to be truncated.
	Position
	From int64
	// LeaderHighWatermark is above From if the leader has committed other records at these offsets.
	LeaderHighWatermark int64
	// Unlikely is true if the records are committed only if two other replicas have lost them.
	Unlikely bool
	// LeaderOnly is true if the records are not committed, but some were acknowledged with acks=1.
	LeaderOnly bool
	// BrokerEpoch is the registration in which the follower may ask for an election. It is 0 while the
	// follower may have records that DeleteRecords has deleted elsewhere.
	BrokerEpoch int64
}

// guard decides which truncations need permission. Package topics writes it, and the shard reads it.
type guard struct {
	distrust atomic.Pointer[Distrust]
	allowed  atomic.Pointer[Divergence]
	// acked is the end of the records that this replica has acknowledged with acks=1.
	acked atomic.Int64
	// unnoted is the lowest leader epoch for which Deps.LeaderAcks is due, and unstored the lowest for
	// which it has not completed. Only the shard uses them.
	unnoted, unstored int32
}

// Distrust describes leaders that may have lacked committed records. The zero value describes none.
type Distrust struct {
	// Epoch is the latest leader epoch of such a leader.
	Epoch int32
	// Offset and LastEpoch are the end of such a leader's log at its election.
	Offset    int64
	LastEpoch int32
	// Unlikely is as in Divergence.
	Unlikely bool
}

// Distrust tells the replica which leaders may have lacked committed records. Call it before Resign.
func (r *Replica) Distrust(d Distrust) {
	switch now := r.guard.distrust.Load(); {
	case d.Epoch == 0:
		r.guard.distrust.Store(nil)
	case now == nil || *now != d:
		r.guard.distrust.Store(new(d))
	}
}

// AckedIn tells a replica that has just been opened the last epoch of Deps.LeaderAcks. All records up
// to the end of that epoch then count as acknowledged.
func (r *Replica) AckedIn(epoch int32) {
	v := r.View()
	found, end := v.Log.EpochEnd(epoch)
	if found < 0 { // the epoch was truncated, but earlier ones may have such records too
		end = v.End
	}
	r.guard.acked.Store(end)
}

// admitLeaderAcks returns the offset up to which durable appends with acks=1 may be acknowledged. Until
// Deps.LeaderAcks has stored the epoch, they wait for their commit, or a power cut could hide their loss.
func (s *shard) admitLeaderAcks(r *Replica, durable int64) int64 {
	o, g := &r.own, &r.guard
	o.written.moveAbandoned(durable, &o.parked) // their producers retry, so a truncation loses nothing
	if len(o.written) == 0 || durable <= o.state.HighWatermark() || o.written[0].end > durable {
		return durable
	}
	if _, epoch := o.state.Leader(); epoch >= g.unstored && s.deps.LeaderAcks != nil {
		if epoch >= g.unnoted {
			g.unnoted = epoch + 1
			s.deps.LeaderAcks(r, epoch, func() { s.inbox.Post(message{kind: msgAcksStored, replica: r, epoch: epoch}) })
		}
		return o.state.HighWatermark()
	}
	g.acked.Store(max(g.acked.Load(), min(durable, o.written[len(o.written)-1].end)))
	return durable
}

// Discard allows the truncation that Deps.Diverged has reported.
func (r *Replica) Discard(d Divergence) { r.guard.allowed.Store(&d) }

// checkTruncation returns an error if the records from an offset on may be acknowledged, and may not
// be discarded yet. A follower knows the high watermark late, and after a restart only from a
// checkpoint. So after an election without proof, records above it may be committed too.
func (s *shard) checkTruncation(r *Replica, c *CopyRequest, from int64) error {
	o, u := &r.own, r.guard.distrust.Load()
	committed := from < o.state.HighWatermark()
	distrusted := u != nil && c.From.LastEpoch < u.Epoch && (from >= u.Offset || c.From.LastEpoch > u.LastEpoch)
	acked := from < r.guard.acked.Load()
	if !(committed || distrusted || acked) || from >= o.state.End() || s.deps.Diverged == nil {
		return nil
	}
	if a := r.guard.allowed.Swap(nil); a != nil && a.Position == c.From && a.From <= from {
		r.guard.acked.Store(min(r.guard.acked.Load(), from))
		return nil
	}
	if err := s.followSharedStart(r, min(c.LogStart, from)); err != nil {
		return err
	}
	d := Divergence{
		Position: c.From, From: from, LeaderHighWatermark: c.HighWatermark,
		Unlikely: !committed && !acked && u.Unlikely, LeaderOnly: !committed && !distrusted,
	}
	if !o.startPending() {
		d.BrokerEpoch = c.BrokerEpoch
	}
	s.deps.Diverged(r, d)
	return fmt.Errorf("replicate %v at offset %d: %w", r.tp, from, partition.ErrDiverged)
}

// followSharedStart applies the leader's deletions to a diverged log, up to the truncation point.
func (s *shard) followSharedStart(r *Replica, start int64) error {
	o := &r.own
	o.leadStart, o.changed = start, true
	if o.state.Committed(start) {
		s.acknowledged(r)
	}
	return s.followStart(r)
}
