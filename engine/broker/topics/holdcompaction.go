package topics

import (
	"cairn/engine/broker/replica"
	"cairn/engine/storage/seglog"
)

// compactsUnsent reports whether compaction in a directory must go beyond the holds. That is so when
// the unsent records of its compacted topics take more space than the disk budget has left.
func (h *holding) compactsUnsent(dir *seglog.Dir, all []*compaction) bool {
	unsent := unsentOf(h.table(), h.owner.applied)
	if unsent == nil {
		return false
	}
	var size int64
	for _, x := range all {
		from := unsent(x.part.tp)
		for _, segment := range x.work.View.Parts() {
			if segment.End > from {
				size += segment.Size
			}
		}
	}
	if size == 0 {
		return false
	}
	space, err := unsent.SpaceLeft(dir)
	return err == nil && size > space
}

// limitCompactions applies the holds to the possible compactions of a directory.
//
// A pass normally ends at the lowest position. A pass beyond it keeps every planned batch, and every
// tombstone, because a connector that missed a tombstone would leave its key in the target forever.
// The kept records may be superseded, so such a pass does not advance the log's cleaner offset, and a
// normal pass repeats the work later.
func (h *holding) limitCompactions(dir *seglog.Dir, all []*compaction) {
	table, beyond := h.table(), h.compactsUnsent(dir, all)
	for _, x := range all {
		p, w := x.part, &x.work
		from := table.Unsent(p.tp.Topic, p.key())
		if !beyond || from >= w.Look.Limit {
			w.Look.Limit = min(w.Look.Limit, from)
			continue
		}
		x.beyondHold, w.KeepPurgeable = true, true
		if c := p.beyondHold; c.replica == p.replica && c.offset <= w.View.EndOffset() {
			x.cleaned = max(x.cleaned, c.offset)
		}
		for _, at := range table.On(p.tp.Topic, p.key()) {
			if at.Planned > at.Offset {
				w.Spare = append(w.Spare, [2]int64{at.Offset, at.Planned})
			}
		}
	}
}

// overtakes reports whether a hold that appeared or moved back during a pass now covers its records.
func (h *holding) overtakes(x *compaction) bool {
	return !x.beyondHold && h.table().Unsent(x.part.tp.Topic, x.part.key()) < x.work.Look.Limit
}

// compactedBeyondHold is where the last pass that went beyond a partition's holds ended.
type compactedBeyondHold struct {
	replica *replica.Replica
	offset  int64
}

// cleanedTo returns the cleaner offset to store after a pass.
func (x *compaction) cleanedTo() int64 {
	if !x.beyondHold {
		return x.pass.CleanedTo()
	}
	x.part.beyondHold = compactedBeyondHold{x.replica, x.pass.CleanedTo()}
	return max(x.work.View.Cleaned(), 1) // zero would mean that the log has no gaps
}
