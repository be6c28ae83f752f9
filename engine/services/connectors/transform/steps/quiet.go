package steps

import "slices"

// A jump in time closes no window until further records confirm it, so the windows before it are
// held. This file decides when to write them if no records follow, as after the last record of an
// import. Their timeline stays active, so a clock that returns after all loses no reading.
const (
	// quietMin is how long a key must be silent before its held windows are written.
	quietMin = 2000
	// skewMax is how far a timestamp may be ahead of the node's clock, and still be a time of arrival.
	skewMax = 10_000
)

// hold says why windows are still open although a record has passed their end.
type hold uint8

const (
	holdNone hold = iota
	// holdContested means that the key has returned to the earlier time.
	holdContested
	// holdUnconfirmed means that too few records have followed the jump.
	holdUnconfirmed
)

// arrive notes the timestamp of the timeline's newest record.
func (l *timeline) arrive(stamp int64) {
	if l.stamp > 0 && stamp > l.stamp {
		l.interval = max(stamp-l.stamp, l.interval-l.interval/32)
	}
	l.stamp = stamp
}

// lead returns the active timeline with the highest time.
func (s *series) lead() *timeline {
	lead := &s.timelines[0]
	for i := range s.timelines {
		if l := &s.timelines[i]; l.active() && l.latest > lead.latest {
			lead = l
		}
	}
	return lead
}

func (l *timeline) holds(start int64, lead *timeline) bool {
	return l.latest < lead.latest && l.fills(start)
}

// holdOf returns the hold on a key's first open window.
func (g tumbling) holdOf(s *series) hold {
	if len(s.timelines) == 0 || len(s.open) == 0 {
		return holdNone
	}
	lead, start := s.lead(), s.open[0].start
	if start >= g.watermark(lead.latest) {
		return holdNone
	}
	// One record after the jump may be a straggler. More of them, or a reopened window, show a clock.
	if lead.missed > 1 || slices.ContainsFunc(s.timelines, func(l timeline) bool {
		return l.holds(start, lead) && (start < l.written && l.missed == 0 || lead.records > max(l.missed, 1))
	}) {
		return holdContested
	}
	return holdUnconfirmed
}

// overdue reports whether a silent key's first open window is held, and has waited long enough.
func (g tumbling) overdue(s *series, now int64) bool {
	h, silence := g.holdOf(s), now-s.silentSince
	if h != holdUnconfirmed {
		return h == holdContested && silence >= g.span()+idleMargin
	}
	lead := s.lead()
	return silence >= quietMin && !slices.ContainsFunc(s.timelines, func(l timeline) bool {
		return l.holds(s.open[0].start, lead) && g.expected(&l, lead, now)
	})
}

// expected reports whether a timeline's records arrive live, and the next one may still come. In an
// import, the timestamps are old or close together.
func (g tumbling) expected(l, lead *timeline, now int64) bool {
	interval := min(l.interval, l.pace)
	if l.records == 1 {
		interval = min(max(lead.stamp-l.stamp, l.stamp-lead.stamp), jitter)
	}
	span := g.span()
	return l.stamp-skewMax <= now && now-l.stamp < min((l.missed+2)*min(interval, span), span)
}

// markOvertaking marks all but the first of a key's results that were held together.
func (r *run) markOvertaking(results []item) {
	for i := 1; i < len(results); i++ {
		if r.overtaking == nil {
			r.overtaking = map[*Record]bool{}
		}
		r.overtaking[results[i].source] = true
	}
}
