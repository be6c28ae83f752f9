package sink

import (
	"math"

	"cairn/engine/kafka/batch"
	"cairn/engine/services/connect/reader"
)

// epochEnd returns the first offset after from that has another leader epoch, or math.MaxInt64. A
// Batch ends there, because a task can stop within it only if it knows the epoch of each record.
func epochEnd(batches []byte, from int64) int64 {
	var epoch int32
	found := false
	for scan := batch.Scan(batches); scan.Next(); {
		switch h := scan.Header(); {
		case h.NextOffset() <= from:
		case !found:
			epoch, found = h.LeaderEpoch, true
		case h.LeaderEpoch != epoch:
			return h.BaseOffset
		}
	}
	return math.MaxInt64
}

// Yields reports whether the task is ending, and could leave the rest of the batch to the next task
// without a repeat. The target should then begin no further request, unless it is in doubt about a
// record.
func (b *Batch) Yields() bool {
	if b.runner == nil || b.runner.running.Err() == nil {
		return false
	}
	_, ok := b.deliveredEnd()
	return ok
}

// deliveredEnd returns the position after the delivered records, if those are the first ones and no
// other record has been written anywhere.
func (b *Batch) deliveredEnd() (_ reader.Position, ok bool) {
	n, total := b.delivered.Load(), int64(len(b.Records))
	switch {
	case b.Repeat || b.from.postponed != nil || b.deadLettered.Load() > 0:
		return b.end, false
	case n == 0:
		return b.from.At, true
	case n >= total || b.filtered.Load() > 0 || b.lastDelivered != b.Records[n-1].Offset:
		return b.end, false
	}
	return b.end.Back(b.lastDelivered+1, total-n)
}

// withdraw ends the incomplete batches of an interrupted delivery after their delivered records. It
// reports whether the next task will repeat nothing.
func (r *runner) withdraw(batches []*Batch) (all bool) {
	if r.target.Certain == nil || !r.target.Certain() {
		return false
	}
	all = true
	for _, b := range batches {
		end, ok := b.deliveredEnd()
		if all = all && ok; ok {
			b.end = end
			b.filtered.Store(0) // the next task filters them again
			r.settle(b)
		}
	}
	return all
}
