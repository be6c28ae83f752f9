package batch

import "math"

const (
	// TimeSpansMax is the number of spans in a Times. One span would not do: a device that uploads its
	// backlog between live records, or whose clock is wrong, would make it cover all times in between.
	TimeSpansMax = 4
	// timeSlack is the distance, in milliseconds, up to which a timestamp just extends a span.
	timeSlack = 60_000
)

// TimeSpan is the timestamps from First up to and including Last, in Unix milliseconds.
type TimeSpan struct{ First, Last int64 }

// AnyTime has every timestamp.
var AnyTime = TimeSpan{math.MinInt64, math.MaxInt64}

// Times is a few spans that contain every timestamp that was added. The zero value is empty.
type Times struct {
	count int
	spans [TimeSpansMax]TimeSpan // ascending and disjoint
}

// Spans returns the spans in ascending order. The slice is valid until t changes.
func (t *Times) Spans() []TimeSpan { return t.spans[:t.count] }

// Overlaps reports whether an added timestamp may be within a span.
func (t *Times) Overlaps(span TimeSpan) bool {
	for _, s := range t.Spans() {
		if max(s.First, span.First) <= min(s.Last, span.Last) {
			return true
		}
	}
	return false
}

// Merge adds the spans of another Times.
func (t *Times) Merge(other *Times) {
	for _, s := range other.Spans() {
		t.Add(s)
	}
}

// Add adds a span. If that makes too many, it joins the two that are closest.
func (t *Times) Add(span TimeSpan) {
	i := t.count - 1
	for i >= 0 && span.Last < t.spans[i].First {
		i--
	}
	if i >= 0 && span.First >= t.spans[i].First && distance(t.spans[i].Last, span.First) <= timeSlack {
		t.spans[i].Last = max(t.spans[i].Last, span.Last)
		return
	}
	t.insert(span, i+1)
}

// insert adds a span that ends before the span at the given index begins, and no earlier one.
func (t *Times) insert(span TimeSpan, after int) {
	before := after
	for ; before > 0 && t.spans[before-1].Last >= span.First; before-- {
		span = TimeSpan{min(span.First, t.spans[before-1].First), max(span.Last, t.spans[before-1].Last)}
	}
	var space [TimeSpansMax + 1]TimeSpan
	all := append(append(append(space[:0], t.spans[:before]...), span), t.spans[after:t.count]...)
	if len(all) > TimeSpansMax {
		closest := 0
		for i := 1; i < TimeSpansMax; i++ {
			if distance(all[i].Last, all[i+1].First) < distance(all[closest].Last, all[closest+1].First) {
				closest = i
			}
		}
		all[closest+1].First = all[closest].First
		all = append(all[:closest], all[closest+1:]...)
	}
	t.count = copy(t.spans[:], all)
}

// distance returns how far to is above from, or 0. It cannot overflow.
func distance(from, to int64) uint64 { return uint64(max(to, from)) - uint64(from) }

// HeaderTimes returns the timestamps of the records that a consumer gets from a batch, if its header
// proves them. Otherwise only the records tell: a header lacks the lowest timestamp, and a producer
// may misstate the highest.
func HeaderTimes(h *Header) (t Times, proven bool) {
	if h.Attributes.Control() || h.Count == 0 {
		return t, true
	}
	if h.Attributes.LogAppendTime() {
		t.Add(TimeSpan{h.MaxTimestamp, h.MaxTimestamp})
	}
	return t, t.count > 0
}
