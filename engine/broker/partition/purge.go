package partition

import (
	"errors"
	"math"

	"cairn/engine/kafka/batch"
)

// ErrOutdated means that a follower cannot keep appending to its log. The leader has removed a
// tombstone or abort marker that the follower never received, so the follower may hold deleted or
// aborted records. Its log must be copied again from the start.
var ErrOutdated = errors.New("replica missed tombstones or markers that the leader has since removed, and must be copied again")

// Purges says what compaction has purged from a leader's log. To purge is to remove a tombstone or
// a transaction marker. Removing any other record is harmless to a follower that is behind, because
// the record that replaced it is still there to be copied.
type Purges struct {
	// Known is false if the leader sent no purge information, as with older releases.
	Known bool
	// End is an upper bound: no tombstone or marker was removed at or above this offset. It may be
	// higher than necessary.
	End int64
	// Generation changes each time compaction removes tombstones or markers within a leader epoch.
	// It is negative for records that were read during such a removal.
	Generation int64
}

// Lineage tracks where a follower's log was copied from. Compaction on the leader may have removed
// a tombstone or transaction marker that the follower has not received, and the follower would then
// keep deleted or aborted records forever. Appending fetched batches is safe in either of two
// cases:
//
//   - The batches have no offset gaps below Purges.End, so nothing was removed from them.
//   - The follower's whole log was copied from this leader, in the same leader epoch and
//     Purges.Generation. The records that a removed tombstone or marker applied to were then
//     already gone when the copy began.
//
// The zero value means that the origin of the log is unknown. A Lineage is not persisted, so a copy
// in progress may have to start over after a restart.
type Lineage struct {
	copying    bool // the log was copied from scratch, starting in this epoch and generation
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
	// Batches holds complete batches that extend beyond the follower's log end offset. Epoch is the
	// leader epoch of their sender.
	Batches []byte
	Epoch   int32
	Purges  Purges
}

// CaughtUp is called once the follower has caught up. It forgets which leader the log was copied
// from, so that later offset gaps are checked strictly again. Keeping that information would be
// unsafe with a leader on an older release, which does not announce when it removes more tombstones
// (Purges.Generation).
func (l *Lineage) CaughtUp() { *l = Lineage{} }

// Check returns ErrOutdated if the follower must not append the fetched batches, because it may
// have missed a tombstone or transaction marker. Otherwise it returns the offset below which
// compaction may have removed tombstones or markers from the batches, or 0 if the batches have no
// offset gaps.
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
