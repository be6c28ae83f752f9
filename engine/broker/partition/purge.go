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
	// Known is false where the leader says nothing, as older builds do.
	Known bool
	// End is an offset from which on nothing was purged. It may be higher than necessary.
	End int64
	// Generation changes with each purge within a leader epoch. It is negative for records that were
	// read during a purge.
	Generation int64
}

// Lineage tells whether a follower may append what its leader has sent. It may if
//
//   - no record is missing from the batches below Purges.End, or
//   - its whole log comes from this leader, in this epoch and this generation: what a purged
//     tombstone or marker applied to was gone before the copy began.
//
// The zero value knows nothing of where the log comes from. It is kept in memory only: after a
// restart, a copy that was under way may have to begin again.
type Lineage struct {
	copying    bool // the log was empty when a copy began in epoch and generation
	epoch      int32
	generation int64
}

// Copy is a leader's response, and the follower that is to append it.
type Copy struct {
	// End is the follower's log end offset. Empty says that it has no record and no open transaction.
	End   int64
	Empty bool
	// Compacted says whether the topic is.
	Compacted bool
	// Batches are whole batches that reach beyond End, from the leader of Epoch.
	Batches []byte
	Epoch   int32
	Purges  Purges
}

// CaughtUp ends a copy. A leader of an older build does not tell its generation, and is relied on
// no longer than necessary.
func (l *Lineage) CaughtUp() { *l = Lineage{} }

// Check returns ErrOutdated, or the offset below which the follower's log will lack what the leader
// has purged; 0 if it lacks nothing more than before.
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
