package share

import (
	"slices"
	"sort"
	"time"
)

// Demand is what a member asks of one partition.
type Demand struct {
	Member string
	// RecordsMax may be exceeded to complete a batch, unless Exact is set (KIP-1206).
	RecordsMax int64
	Exact      bool
	// BatchSize is the preferred number of records in a unit of redelivery.
	BatchSize int64
}

// Batch holds the offsets of a batch of the log, from First up to, but excluding, End.
type Batch struct {
	First, End int64
	// Hidden is set if the batch is empty, or aborted under read_committed.
	Hidden bool
	// Sparse is set if some of its offsets have no record.
	Sparse bool
}

// Range is a range of offsets, including Last, with their delivery count.
type Range struct {
	First, Last int64
	Count       int16
}

// Next returns the offsets whose batches the caller should read for Acquire. The range is empty if
// the limit on records in flight is reached.
func (w *Window) Next(d Demand) (first, end int64) {
	first = w.firstAvailable()
	left, grows := w.allowance(d, first)
	if left <= 0 {
		return first, first
	}
	for _, r := range w.runs[w.find(first):] {
		if r.status == available {
			if left -= r.size(); left <= 0 {
				return first, max(r.end, r.unit.end)
			}
		}
	}
	if !grows {
		return first, w.end
	}
	return first, w.end + left
}

// Acquire locks records for a member, and returns them in order. The batches are consecutive in the
// log. There is at least one, and it is the first that ends after the offset that Next returned. If
// the result is empty, the window has moved past records that do not exist or are hidden.
func (w *Window) Acquire(now time.Duration, d Demand, batches []Batch) []Range {
	defer w.tidy()
	first := w.firstAvailable()
	if !slices.ContainsFunc(batches, func(b Batch) bool { return !b.Hidden }) {
		for _, b := range batches {
			w.Counts.Missing += w.skip(first, b.First, available)
			w.skipHidden(b, first, b.End)
			first = b.End
		}
		return nil
	}
	if b := batches[0]; b.First > first {
		w.Counts.Missing += w.skip(first, b.First, available)
		return nil
	}
	for i, b := range batches {
		if b.Sparse || i > 0 && b.First > batches[i-1].End {
			w.sparseEnd = max(w.sparseEnd, b.End)
		}
	}
	a := acquisition{Demand: d, w: w, deadline: now + w.Rules.Lock, batches: batches, end: batches[len(batches)-1].End}
	var grows bool
	a.left, grows = w.allowance(d, first)
	for a.left > 0 && first < min(a.end, w.end) {
		first = a.again(first)
	}
	if grows && a.left > 0 && w.end < a.end {
		a.fresh()
	}
	return a.ranges
}

// skipHidden finishes the available offsets of a hidden batch that lie in a range.
func (w *Window) skipHidden(b Batch, first, end int64) {
	if n := w.skip(max(first, b.First), min(end, b.End), available); b.Sparse {
		w.Counts.Missing += n
	}
}

func (w *Window) firstAvailable() int64 {
	for i := range w.runs {
		if w.runs[i].status == available {
			return w.runs[i].first
		}
	}
	return w.end
}

// allowance returns how many records a member may acquire from first on, and whether they may lie
// after the window.
func (w *Window) allowance(d Demand, first int64) (n int64, grows bool) {
	if space := int64(w.Rules.LocksMax) - (w.end - w.start); space > 0 {
		return min(d.RecordsMax, space), true
	}
	return min(d.RecordsMax, w.end-first), false
}

// acquisition is the state of one call of Acquire.
type acquisition struct {
	Demand
	w        *Window
	deadline time.Duration
	batches  []Batch
	end      int64 // of the batches
	left     int64 // records that may still be acquired
	ranges   []Range
}

// again acquires the available records of the unit at an offset, and returns the offset after them.
//
// A record that crashes its consumer must not exhaust the deliveries of its neighbours. So from
// half the delivery limit on, each attempt delivers half as many records, and the last attempt only
// one.
func (a *acquisition) again(at int64) (end int64) {
	w := a.w
	head := w.runs[w.find(at)]
	if head.status != available {
		return head.end
	}
	end = min(max(head.end, head.unit.end), a.end, w.end)
	size := max(head.size(), head.unit.end-head.unit.first)
	limit := int16(w.Rules.DeliveriesMax)
	threshold, throttled := max(2, (limit+1)/2), false
	for _, r := range w.cut(at, end) {
		throttled = throttled || r.status == available && r.count >= threshold
	}
	most := size
	switch {
	case throttled && len(a.ranges) > 0:
		most = 0
	case a.Exact || head.unit == unit{}:
		most = a.left
	}
	for taken, halved := int64(0), false; at < end && taken < most; {
		r := w.runs[w.find(at)]
		if at = r.end; r.status != available {
			continue
		}
		if limit > 2 && r.count >= limit-1 {
			most = 1
		} else if r.count >= threshold && !halved {
			// As in Kafka, there is no limit if earlier records of the unit have already reached
			// it.
			if part := max(1, size>>(r.count-threshold+1)); part > taken {
				most = min(most, part)
			}
			halved = true
		}
		n := max(min(r.size(), most-taken), 0)
		a.lock(r.first, r.first+n)
		taken += n
	}
	if throttled {
		a.left = 0
	}
	return end
}

// fresh extends the window, and acquires the new records.
func (a *acquisition) fresh() {
	w := a.w
	first, end := w.end, min(w.end+a.left, a.end)
	if b := a.from(end - 1)[0]; b.First < end {
		end = min(b.End, w.start+InFlightMax)
	}
	if a.Exact {
		w.extend(end)
		a.lock(first, min(end, first+a.left))
		return
	}
	for _, b := range a.from(first) {
		if b.First < end && b.First-w.end >= a.BatchSize {
			w.extend(b.First)
		}
	}
	w.extend(end)
	a.lock(first, end)
}

// from returns the batches that end after an offset.
func (a *acquisition) from(offset int64) []Batch {
	return a.batches[sort.Search(len(a.batches), func(i int) bool { return a.batches[i].End > offset }):]
}

// lock acquires a range of available records, except that it finishes the hidden ones.
func (a *acquisition) lock(first, end int64) {
	a.left -= end - first
	for _, b := range a.from(first) {
		if b.First >= end {
			break
		}
		if b.Hidden {
			a.w.skipHidden(b, first, end)
		}
	}
	runs := a.w.cut(first, end)
	for i := range runs {
		if r := &runs[i]; r.status == available {
			r.status, r.member, r.deadline, r.count = acquired, a.Member, a.deadline, r.count+1
			a.ranges = append(a.ranges, Range{r.first, r.end - 1, r.count})
			a.w.Counts.Delivered += r.size()
		}
	}
}
