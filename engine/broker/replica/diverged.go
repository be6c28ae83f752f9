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
	// Unlikely is true if the records were probably never acknowledged: two other replicas lack them,
	// or this replica wrote them as the leader and did not commit them. It is also true if compaction
	// explains why the leader lacks them.
	Unlikely bool
	// BrokerEpoch is the registration in which the follower may ask for an election. It is 0 while the
	// follower may have records that DeleteRecords has deleted elsewhere.
	BrokerEpoch int64
}

// guard decides which truncations need permission. Package topics writes it, and the shard reads it.
type guard struct {
	distrust atomic.Pointer[func(lastEpoch int32) Distrust]
	allowed  atomic.Pointer[Divergence]
	// unacknowledged is written by the shard too.
	unacknowledged atomic.Pointer[Unacknowledged]
}

// Distrust describes leaders that may have lacked committed records. The zero value describes none.
type Distrust struct {
	// Epoch is the latest leader epoch of such a leader.
	Epoch int32
	// Offset and LastEpoch are the end of such a leader's log at its election.
	Offset    int64
	LastEpoch int32
	// Unlikely is true if each such leader was compared with another replica.
	Unlikely bool
}

// Distrust tells the replica which leaders may have lacked committed records, or with nil that none
// has. That depends on the epoch of the log's last record, which each truncation may lower. Call
// Distrust before Resign.
func (r *Replica) Distrust(of func(lastEpoch int32) Distrust) {
	if of == nil {
		r.guard.distrust.Store(nil)
	} else {
		r.guard.distrust.Store(new(of))
	}
}

// distrustAt returns the Distrust for a log that ends at a position, or nil.
func (g *guard) distrustAt(p Position) *Distrust {
	if of := g.distrust.Load(); of != nil {
		return new((*of)(p.LastEpoch))
	}
	return nil
}

// Discard allows the truncation that Deps.Diverged has reported.
func (r *Replica) Discard(d Divergence) { r.guard.allowed.Store(&d) }

// checkTruncation returns an error if the records from an offset on may be committed, and may not
// be discarded yet. A follower knows the high watermark late, and after a restart only from a
// checkpoint. So after an election without proof, records above it may be committed too. That does
// not hold for a former leader's Unacknowledged records, unless a leader in between committed them.
func (s *shard) checkTruncation(r *Replica, c *CopyRequest, from int64) error {
	o, u, own := &r.own, r.guard.distrustAt(c.From), r.guard.unacknowledged.Load()
	committed := from < o.state.HighWatermark()
	distrusted := u != nil && c.From.LastEpoch < u.Epoch && (from >= u.Offset || c.From.LastEpoch > u.LastEpoch)
	unacknowledged := own.covers(from, c.From)
	if distrusted && unacknowledged && u.Epoch == own.Epoch+1 {
		distrusted = false
	}
	if !(committed || distrusted) || from >= o.state.End() || s.deps.Diverged == nil {
		return nil
	}
	if a := r.guard.allowed.Swap(nil); a != nil && a.Position == c.From && a.From <= from {
		return nil
	}
	if err := s.followSharedStart(r, min(c.sharedStart(), from)); err != nil {
		return err
	}
	d := Divergence{Position: c.From, From: from, LeaderHighWatermark: c.HighWatermark, Unlikely: !committed && (u.Unlikely || unacknowledged)}
	// A leader that has copied a compacted log knows no epoch of which all batches were removed. An
	// earlier epoch then seems to reach over all the committed offsets of this log.
	if !distrusted && o.config.Compact && c.Diverging != nil && c.Diverging.End >= o.state.HighWatermark() {
		d.Unlikely = true
	}
	if !o.startPending() {
		d.BrokerEpoch = c.BrokerEpoch
	}
	s.deps.Diverged(r, d)
	return fmt.Errorf("replicate %v at offset %d: %w", r.tp, from, partition.ErrDiverged)
}

// lackedBelowStart returns the first offset of this log that a distrusted leader lacked, if the leader
// has since deleted the point at which the logs diverge. Its response then shows a later point or
// none, and the follower would drop the records with the leader's deletions, or by a reset of its log.
func (r *Replica) lackedBelowStart(c *CopyRequest) (from int64, ok bool) {
	o, u := &r.own, r.guard.distrustAt(c.From)
	if u == nil || !c.Behind || c.From.LastEpoch >= u.Epoch || c.From.LastEpoch < u.LastEpoch {
		return 0, false
	}
	if endUnknown := u.Offset == 0 && u.LastEpoch == 0; endUnknown && !c.Beyond {
		return 0, false // the response is better evidence
	}
	leaderStart, common := max(c.LogStart, c.Gap.To), c.From.Offset
	if c.Diverging != nil {
		common = min(common, c.Diverging.End)
	}
	_, matched := o.state.DurableOffset()
	continuesGap := c.From.Offset == c.Gap.To && !o.cutOff(c)
	if common > leaderStart || matched || continuesGap {
		return 0, false
	}
	from = u.Offset
	if _, end := o.log.View().EpochEnd(u.LastEpoch); end >= 0 {
		from = min(from, end)
	}
	from = max(from, o.state.Start())
	return from, from < min(leaderStart, c.From.Offset)
}

// sharedStart returns the leader's View.SharedStart.
func (a *FetchResponse) sharedStart() int64 {
	if a.Gap != (Gap{}) {
		return a.Gap.From
	}
	return a.LogStart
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
