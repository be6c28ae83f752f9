package steps

import (
	"cmp"
	"math"
	"slices"

	"cairn/engine/base/limits"
)

// This file decides which records are late and which windows are due. With one watermark for a key,
// one record from the future would make all others late. So a key has several timelines, each with
// its own watermark:
//
//  1. A record continues the timeline that is nearest to its time, if one is near.
//  2. Any other record starts a timeline, unless its time has been closed. A wrong clock and a real
//     gap look alike at this point, so the new timeline closes nothing yet.
//  3. A timeline ends when the key's records stay away from it. Later timelines then close its
//     windows. It is remembered, to recognize late records and a clock that returns.
//
// Times are in milliseconds.
const (
	// confirmRecords is the number of records that make a new time credible.
	confirmRecords = 10
	// paceRecords is the number of records from which a timeline's pace is known.
	paceRecords = 4
	// jitter is a difference between two times that suggests no wrong clock, whatever the pace.
	jitter = 60_000
	// pauseIntervals is the length of an ordinary pause in irregular data, as a multiple of the pace.
	pauseIntervals = 10
	// awaitedWindows is how many windows a timeline may lag, and still be waited for.
	awaitedWindows = 8
	// distant is a difference between two timelines that the step does not wait out.
	distant = 24 * 3600 * 1000
	// sparseGapMax is the longest gap that is taken for the pace of sparse data.
	sparseGapMax = 32 * distant
)

// timeline is a run of a key's records whose times are near each other.
type timeline struct {
	// The timeline has closed the time from `from` to closed. written is the end of its last window
	// in the output, which is after closed if another timeline has closed that window.
	from, closed, written int64
	// latest is the highest time, and pace a decaying maximum of its increments.
	latest, pace int64
	records      int64 // up to confirmRecords
	// missed counts the key's records since the timeline's last one, and elapsed is the time that
	// they span.
	missed, elapsed int64
	// stamp is the timestamp of the last record, and interval a decaying maximum of its increments.
	stamp, interval int64
}

func (l *timeline) active() bool { return l.missed < confirmRecords }
func (l *timeline) end()         { l.missed = max(l.missed, confirmRecords) }
func (l *timeline) paced() bool  { return l.pace > 0 && l.records >= paceRecords }

func (l *timeline) distance(t int64) int64 { return max(t-l.latest, l.latest-t) }

// fills reports whether the timeline may still add to the window with the given start.
func (l *timeline) fills(start int64) bool {
	return l.active() && l.closed <= start && start <= l.latest
}

// refuses reports whether a time is late for the timeline. A clock that is steady or returns soon
// may continue the window that was written in its absence.
func (l *timeline) refuses(t int64) bool {
	return t < l.closed || t < l.written && (t <= l.latest || !l.paced() && !l.active())
}

// tumbling is the shape of a step's windows.
type tumbling struct {
	size, grace int64
	aligned     *alignment // nil for multiples of size since 1970
	stretch     int64      // what a clock change can add to size
}

// span returns how long a window can accept records.
func (g tumbling) span() int64 { return g.size + g.stretch + g.grace }

// earliest returns the start of the first possible window. An aligned one can start before 1970.
func (g tumbling) earliest() int64 { return g.window(0).Start }

// watermark returns the time before which a record closes the windows.
func (g tumbling) watermark(t int64) int64 { return g.window(t - g.grace).Start }

func (g tumbling) near(l *timeline, t int64) bool {
	if t <= l.latest {
		return l.latest-t <= g.grace+max(jitter, 3*l.pace)
	}
	if t-l.latest <= min(jitter, pauseIntervals*l.pace) {
		return true
	}
	skipped := g.watermark(t) - l.latest
	return skipped <= g.size && (t-l.latest <= g.grace+max(jitter, 3*l.pace) || !l.paced() && skipped <= 0)
}

// timelineOf returns the index of the timeline that a time continues, or -1 for a new timeline, or
// that the time is late. stamp is the record's timestamp if the time is from a field, and else
// timeMax.
func (g tumbling) timelineOf(s *series, t, stamp int64) (index int, late bool) {
	_, open := s.search(g.window(t).Start)
	closed := !open && s.hasClosed(t)
	index = -1
	for i := range s.timelines {
		switch l := &s.timelines[i]; {
		case !g.near(l, t), index >= 0 && (g.outlasted(l) || l.distance(t) >= s.timelines[index].distance(t)-jitter):
		case open && t >= l.closed, !l.refuses(t) && (!closed || i == 0 || l.active()):
			index = i
		case i == 0 && len(s.timelines) == 1:
			closed = !open
		}
	}
	if index >= 0 {
		return index, false
	}
	if open || closed || len(s.timelines) == 0 {
		return -1, closed
	}
	// A time before all others is late, unless those are few or in the future.
	origin := s.origin()
	return -1, t < origin && s.records >= confirmRecords && (origin-jitter <= stamp || t-jitter > stamp)
}

// hasClosed reports whether a timeline has closed a time. A few records from the future, from which
// the key has returned, close nothing.
func (s *series) hasClosed(t int64) bool {
	return slices.ContainsFunc(s.timelines, func(l timeline) bool {
		return l.from <= t && l.refuses(t) && (l.records >= confirmRecords || t <= s.timelines[0].latest || l.latest <= s.timelines[0].latest)
	})
}

// hasWritten reports whether the window with the given start may be in the output already.
func (s *series) hasWritten(start int64) bool {
	return slices.ContainsFunc(s.timelines, func(l timeline) bool { return l.from <= start && start < l.written })
}

func (s *series) origin() int64 {
	return slices.MinFunc(s.timelines, func(a, b timeline) int { return cmp.Compare(a.from, b.from) }).from
}

// setBack counts a late record, and reports whether the late records show that the key's clock was
// set back. Records that repeat the last day do not, because devices resend those.
func (s *series) setBack(t int64) bool {
	switch {
	case t >= s.origin() && t >= s.timelines[0].closed-distant:
		s.farLate = 0
	case t < s.lastLate:
		s.farLate = 1
	default:
		s.farLate++
	}
	s.lastLate = t
	return s.farLate >= confirmRecords
}

// advance adds a time to the timeline that place has chosen, and makes that timeline the first. It
// returns the time before which windows are due, which is at most limit.
func (g tumbling) advance(s *series, index int, t, stamp, limit int64) (due int64) {
	if index < 0 {
		g.endSparse(s, t)
		index = len(s.timelines)
		s.timelines = append(s.timelines, timeline{from: g.watermark(t), closed: g.watermark(t), written: g.earliest(), latest: t})
	}
	l := s.timelines[index]
	copy(s.timelines[1:], s.timelines[:index])
	step := max(t-l.latest, 0)
	if step > 0 {
		l.latest, l.pace = t, max(step, l.pace-l.pace/8)
	}
	l.records, l.missed, l.elapsed = min(l.records+1, confirmRecords), 0, 0
	l.arrive(stamp)
	due = min(g.watermark(l.latest), limit)
	for i := 1; i < len(s.timelines); i++ {
		other := &s.timelines[i]
		if other.missed++; index == 0 {
			other.elapsed += step
		}
		if other.missed > 2 && g.outlasted(other) {
			other.end()
		}
		if other.active() && (l.records < confirmRecords || l.latest-other.latest <= awaitedWindows*g.size) {
			due = min(due, g.watermark(other.latest))
		}
	}
	l.closed = max(l.closed, due)
	s.timelines[0] = l
	return due
}

// outlasted reports whether a timeline's windows have ended even if it has the right clock.
func (g tumbling) outlasted(l *timeline) bool { return l.elapsed >= g.span() }

// endSparse is called before a time starts a timeline. It ends the earlier timelines that were
// short, because in sparse data each record or burst is a timeline of its own.
func (g tumbling) endSparse(s *series, t int64) {
	all := s.timelines
	if len(all) < 2 || all[0].latest > t || t-all[0].latest > sparseGapMax {
		return
	}
	if all[0].records == 1 && all[1].records == 1 && all[0].latest-all[1].latest >= g.size {
		all[0].end()
	}
	for i := range all {
		if l := &all[i]; l.missed >= l.records && !l.paced() && l.latest < all[0].latest && all[0].latest-l.latest <= sparseGapMax {
			l.end()
		}
	}
}

// isDue reports whether to write a window, given the result of advance. A window in the future waits
// for the key's time, unless that is distant.
func (g tumbling) isDue(s *series, start, due int64) bool {
	if start >= due && start <= s.timelines[0].latest+distant+g.size {
		return false
	}
	return !slices.ContainsFunc(s.timelines, func(l timeline) bool {
		return l.fills(start) || start >= due && l.closed <= start && start <= l.latest && !g.outlasted(&l)
	})
}

// compact forgets the timelines that the first has overtaken, and keeps their number in its limit.
func (s *series) compact() {
	for i := len(s.timelines) - 1; i > 0; i-- {
		first, l := &s.timelines[0], s.timelines[i]
		if !l.active() && l.latest < first.closed && max(l.closed, l.written) >= first.from {
			first.from, first.written = min(first.from, l.from), max(first.written, l.written)
			s.timelines = slices.Delete(s.timelines, i, i+1)
		}
	}
	if len(s.timelines) <= limits.StepTimelinesMax {
		return
	}
	earlier, later := s.closestTimelines()
	// A merge closes the time between the two, which must not be where the right clock is.
	switch a, b := &s.timelines[earlier], s.timelines[later]; {
	case a.latest >= s.timelines[0].latest:
	case b.from-a.latest <= sparseGapMax:
		b.from, b.closed, b.written = min(a.from, b.from), max(a.closed, b.closed), max(a.written, b.written)
		*a = b
	case b.records >= a.records:
		*a = b
	}
	s.timelines = slices.Delete(s.timelines, later, later+1)
}

// closestTimelines returns the two neighbors in time whose merge loses the least: they are close,
// or long unused. It spares the first timeline, and the longest active one.
func (s *series) closestTimelines() (earlier, later int) {
	all, order, longest := s.timelines, make([]int, len(s.timelines)), 0
	for i := range all {
		if order[i] = i; all[i].active() && all[i].records >= all[longest].records {
			longest = i
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(all[a].latest, all[b].latest) })
	least := int64(math.MaxInt64)
	for i, b := range order[1:] {
		a := order[i]
		loss := max(all[b].from-all[a].latest, 0) >> uint64(min(all[a].missed, all[b].missed)/4)
		if a != 0 && b != 0 && a != longest && b != longest && loss <= least {
			earlier, later, least = a, b, loss
		}
	}
	return earlier, later
}
