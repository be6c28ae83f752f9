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
}

// guard decides which truncations need permission. Package topics writes it, and the shard reads it.
type guard struct {
	unproven atomic.Pointer[unproven]
	allowed  atomic.Pointer[Divergence]
}

type unproven struct {
	epoch    int32
	offset   int64
	unlikely bool
}

// Distrust tells the replica that a leader up to the given epoch may have lacked committed records
// from the given offset on. The last argument is for Divergence.Unlikely. An epoch of 0 withdraws
// all that. Call Distrust before Resign.
func (r *Replica) Distrust(epoch int32, offset int64, unlikely bool) {
	switch now := r.guard.unproven.Load(); {
	case epoch == 0:
		r.guard.unproven.Store(nil)
	case now == nil || *now != unproven{epoch, offset, unlikely}:
		r.guard.unproven.Store(&unproven{epoch, offset, unlikely})
	}
}

// Discard allows the truncation that Deps.Diverged has reported.
func (r *Replica) Discard(d Divergence) { r.guard.allowed.Store(&d) }

// checkTruncation returns an error if the records from an offset on may be committed, and may not be
// discarded yet. A follower knows the high watermark late, and after a restart only from a
// checkpoint. So after an election without proof, records above it may be committed too.
func (s *shard) checkTruncation(r *Replica, c *CopyRequest, from int64) error {
	o, u := &r.own, r.guard.unproven.Load()
	committed := from < o.state.HighWatermark()
	distrusted := u != nil && from >= u.offset && c.Asked.LastEpoch < u.epoch
	if !(committed || distrusted) || from >= o.state.End() || s.deps.Diverged == nil {
		return nil
	}
	if a := r.guard.allowed.Swap(nil); a != nil && a.Position == c.Asked && a.From <= from {
		return nil
	}
	s.deps.Diverged(r, Divergence{c.Asked, from, c.HighWatermark, !committed && u.unlikely})
	return fmt.Errorf("replicate %v at offset %d: %w", r.tp, from, partition.ErrDiverged)
}
