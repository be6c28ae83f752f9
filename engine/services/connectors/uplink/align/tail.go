package align

import (
	"math"
	"slices"

	"cairn/engine/base/limits"
)

const (
	// firstSpan is the number of offsets that are read first. Each further span is four times as long.
	firstSpan = 64
	pageBytes = 64 << 10
)

// tail has the site's copies from an offset of the target to its restored end.
type tail struct {
	target  Target
	from    int64
	copies  []Record
	stamped bool
	span    int64
	bytes   int
}

func newTail(t Target) *tail { return &tail{target: t, from: restoredEnd(t), span: firstSpan} }

// restoredEnd returns an offset from which on the site has no copies. Other sites may have refilled
// far more than is worth reading.
func restoredEnd(t Target) int64 {
	low, high := t.Start, t.End
	if t.Exclusive || !t.Untouched || high-low <= firstSpan {
		return high
	}
	if first := t.Read(low, 1); first.Next <= low || first.Produced { // it may not be from a restore
		return high
	}
	for high-low > firstSpan {
		middle := low + (high-low)/2
		switch p := t.Read(middle, 1); {
		case !p.Produced:
			low = max(middle, p.Next)
		case len(p.Copies) > 0:
			return t.End
		default:
			high = middle
		}
	}
	return high
}

func (w *tail) complete() bool { return w.from <= w.target.Start }

// widen reads the span before the tail, and reports whether the target and the limits allow that.
func (w *tail) widen() bool {
	from := w.from - min(w.span, w.from-w.target.Start)
	var copies []Record
	for next := from; next < w.from; {
		if w.bytes >= limits.UplinkScanBytesMax || len(copies)+len(w.copies) >= limits.UplinkComparedRecordsMax {
			return false
		}
		p := w.target.Read(next, pageBytes)
		if p.Next <= next {
			return false
		}
		copies = append(copies, slices.DeleteFunc(p.Copies, func(r Record) bool { return r.Offset >= w.from })...)
		next, w.bytes, w.stamped = p.Next, w.bytes+p.Bytes, w.stamped || p.Stamped
	}
	w.from, w.copies, w.span = from, append(copies, w.copies...), min(w.span, math.MaxInt64/4)*4
	return true
}

// key returns what a record and its copy have in common.
func (w *tail) key(r Record) Record {
	if w.stamped {
		return Record{Content: r.Content}
	}
	return Record{Timestamp: r.Timestamp, Content: r.Content}
}

// oldest returns a lower bound of the timestamps of the copies' originals.
func (w *tail) oldest() int64 {
	oldest := int64(math.MaxInt64)
	for _, r := range w.copies {
		oldest = min(oldest, w.key(r).Timestamp)
	}
	return oldest
}

// kept returns the offset after the last copy, or where the tail begins if it has none.
func (w *tail) kept() int64 {
	if len(w.copies) == 0 {
		return w.from
	}
	return w.copies[len(w.copies)-1].Offset + 1
}
