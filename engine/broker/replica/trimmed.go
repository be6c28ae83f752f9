package replica

import (
	"errors"
	"fmt"

	"cairn/engine/broker/partition"
	"cairn/engine/storage/seglog"
)

// A replica has two start offsets. View.Start is where its own log begins. View.SharedStart is the
// offset below which the partition's records are deleted for all replicas, by retention or by
// DeleteRecords. They differ only after the replica has deleted records for local space. A leader
// passes on only the shared start, so that one full disk never costs another replica a record.
//
// Package topics stores the shared start of such a replica in the cluster metadata.

// Gap is the range of offsets [From, To) that a leader has deleted for local space. Other replicas
// may still have them. The zero value means that the leader lacks nothing.
type Gap struct {
	From, To int64
	// LastEpoch is the leader epoch of the last deleted record, or -1 if that is unknown.
	LastEpoch int32
}

// Gap returns the offsets that this replica lacks.
func (v *View) Gap() Gap {
	if v.lacks == 0 {
		return Gap{}
	}
	return Gap{v.SharedStart(), v.Start, v.lastTrimmedEpoch}
}

// SharedStart returns the offset below which all replicas may delete their records. It is at most
// View.Start.
func (v *View) SharedStart() int64 { return v.Start - v.lacks }

// ShareStart raises the shared start, up to the log start offset. Call it only if no replica has
// records below the offset.
func (r *Replica) ShareStart(offset int64) {
	r.shard.inbox.Post(message{kind: msgShareStart, replica: r, offset: offset})
}

// SkipGap empties a follower's log, and restarts it at the end of its leader's gap. It does nothing
// if the follower has left the given position. The done callback is called once, on the goroutine
// that owns the replica.
func (r *Replica) SkipGap(at Position, gap Gap, done func(error)) {
	r.shard.inbox.Post(message{kind: msgSkipGap, replica: r, copy: &CopyRequest{From: at, FetchResponse: FetchResponse{Gap: gap}}, closed: done})
}

// ContinueAt lets a follower whose log ends exactly where its leader's begins continue that log. The
// caller must know that the follower has all committed records.
func (r *Replica) ContinueAt(at Position) {
	r.shard.inbox.Post(message{kind: msgContinueAt, replica: r, copy: &CopyRequest{From: at}})
}

// trims is a replica's state for deletions that only it has made.
type trims struct {
	sharedStart int64              // see View.SharedStart
	lastTrimmed partition.EpochEnd // the leader epoch and the end of the last deleted record
	continuesAt Position           // see Replica.ContinueAt
}

// onRemoved is called after segments were deleted, with the log as it was before. expired is true if
// retention has deleted them.
func (o *owned) onRemoved(before seglog.View, expired bool) {
	switch start := o.state.Start(); {
	case start <= before.StartOffset():
	case expired:
		o.shareStart(start)
	default:
		o.lastTrimmed = partition.EpochEnd{Epoch: before.EpochFor(start - 1), End: start}
	}
}

// lastTrimmedEpoch returns the leader epoch of the record before the log start offset, or -1.
func (o *owned) lastTrimmedEpoch() int32 {
	if o.lastTrimmed.End != o.state.Start() {
		return noEpoch
	}
	return o.lastTrimmed.Epoch
}

// shareStart raises the shared start to an offset below which the partition's records are deleted.
func (o *owned) shareStart(offset int64) {
	if offset = min(offset, o.state.Start()); offset > o.sharedStart {
		o.sharedStart, o.changed = offset, true
	}
}

// lacks returns the number of offsets between the shared start and the log start offset.
func (o *owned) lacks() int64 { return max(o.state.Start()-o.sharedStart, 0) }

// cutOff reports whether a follower cannot continue its log from a trimmed leader. That is so if its
// log ends within the leader's gap. It is also so if the log ends exactly where the leader's begins,
// with records that may never have been committed, unless the epochs show that the leader had them too.
func (o *owned) cutOff(c *CopyRequest) bool {
	if c.Gap == (Gap{}) {
		return false
	}
	_, matched := o.state.DurableOffset()
	verified := matched || !c.Behind || o.state.HighWatermark() >= c.Gap.To || c.From.LastEpoch == c.Gap.LastEpoch || c.From == o.continuesAt
	return c.Beyond || (c.From.Offset == c.Gap.To && !verified)
}

// reportCutOff leaves the log of a follower that is cut off unchanged. Package topics decides
// whether the follower waits for a fuller leader, sets its log aside, or skips the gap.
func (s *shard) reportCutOff(r *Replica, c *CopyRequest) error {
	if s.deps.CutOff != nil {
		s.deps.CutOff(r, c.From, c.Gap)
	}
	return fmt.Errorf("replicate %v at offset %d: %w: the leader has deleted the offsets from %d to %d for lack of space",
		r.tp, c.From.Offset, partition.ErrOutdated, c.Gap.From, c.Gap.To)
}

func (s *shard) onSkipGap(r *Replica, c *CopyRequest) error {
	o := &r.own
	if leader, _ := o.state.Leader(); leader || o.err != nil || c.From != s.position(r) {
		return o.err
	}
	shared := o.sharedStart
	err := s.resetLog(r, c.Gap.To)
	o.sharedStart = min(shared, o.state.Start())
	o.shareStart(c.Gap.From)
	o.lastTrimmed = partition.EpochEnd{Epoch: c.Gap.LastEpoch, End: c.Gap.To}
	if errors.Is(err, seglog.ErrFailed) {
		s.fail(r, err)
	}
	r.publish() // publish first: the caller reads the new start offsets
	return err
}
