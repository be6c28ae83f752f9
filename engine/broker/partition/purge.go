package partition

import (
	"errors"
	"math"

	"cairn/engine/broker/batch"
)

// ErrOutdated means that a follower cannot continue its log: it may hold records that were deleted
// or aborted by a tombstone or marker which the leader no longer has. The log has to be copied again
// from its start.
var ErrOutdated = errors.New("replica is outdated by compaction and must be copied again")

// Purges says what compaction has purged from a leader's log. To purge is to remove a tombstone or
// a transaction marker. Removing any other record is harmless to a follower that is behind, because
// the record that replaced it is still there to be copied.
type Purges struct {
	// Known is false if the leader sent no purge information, as with older releases.
	Known bool
	// End is an offset at and above which nothing was purged. It may be higher than necessary.
	End int64
	// Generation changes with each purge within a leader epoch. It is negative for records that were
	// read during a purge.
	Generation int64
}

// Lineage decides whether a follower may append the batches that its leader sent. It may if either
//
//   - no record is missing from the batches below Purges.End, or
//   - the follower's whole log was copied from this leader, in this epoch and this generation. The
//     records that a purged tombstone or marker applied to were then removed before the copy began.
//
// The zero value means that the origin of the log is unknown. A Lineage is not persisted, so a copy
// in progress may have to start over after a restart.
type Lineage struct {
	copying    bool // the log was empty when the copy began, in the epoch and generation below
	epoch      int32
	generation int64
}

// Copy describes a leader's fetch response and the follower that is about to append it.
type Copy struct {
	// End is the follower's log end offset. Empty is true if the follower has no records and no
	// open transaction.
	End   int64
	Empty bool
	// Compacted is true if the topic is compacted.
	Compacted bool
	// Batches are complete batches that extend beyond End, sent by the leader of Epoch.
	Batches []byte
	Epoch   int32
	Purges  Purges
}

// CaughtUp resets the lineage when the follower has caught up. Leaders running older releases do
// not send their generation, so the lineage is trusted no longer than necessary.
func (l *Lineage) CaughtUp() { *l = Lineage{} }

// Check returns ErrOutdated if the follower must not append the batches. Otherwise it returns the
// offset below which the follower's log will lack purged records, or 0 if the batches have no gaps.
func (l *Lineage) Check(c Copy) (purged int64, err error) {
	source := Lineage{true, c.Epoch, c.Purges.Generation}
	if c.Empty {
		*l = source
	}
	limit := c.Purges.End
	if !c.Purges.Known && c.Compacted {
		limit = math.MaxInt64
	}
	for scan, end := batch.Scan(c.Batches), c.End; end < limit && scan.Next(); {
		h := scan.Header()
		if h.BaseOffset > end || int64(h.Count) < h.NextOffset()-h.BaseOffset {
			purged = min(h.NextOffset(), limit)
		}
		end = h.NextOffset()
	}
	if purged > 0 && !c.Empty && (*l != source || source.generation < 0) {
		return 0, ErrOutdated
	}
	return purged, nil
}
