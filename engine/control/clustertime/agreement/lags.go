package agreement

import (
	"slices"

	"cairn/platform/clock"
)

const (
	// lagMemory is how long the size of a lag is remembered when a smaller one is seen.
	lagMemory = 30 * day
	// slowSpansMax limits Lags.SystemSlow. Beyond it, the oldest spans are merged.
	slowSpansMax = 16
)

// Lags describe the clocks that were behind the cluster's time. Clients on those machines stamp
// records with them, and this machine's clock stamps files.
type Lags struct {
	ProducerLag clock.Lag `json:"producer_lag,omitzero"`
	// SystemLag comes from the file of an older release, and no longer changes.
	SystemLag clock.Lag `json:"system_lag,omitzero"`
	// SystemSlow is never modified in place.
	SystemSlow []clock.SlowSpan `json:"system_slow,omitempty"`
}

func (s *State) recordLags(r *Round) {
	if s.history.Paused {
		return
	}
	now, own := s.origin+r.Mono, s.origin-r.Own.Clock
	if own > minute {
		s.lags.addSlow(clock.SlowSpan{From: r.Own.Clock + s.own.since, To: r.Own.Clock + r.Mono, By: own})
	}
	s.own.since = r.Mono

	// If the unconfirmed steps were wrong, correct clocks are behind by that much.
	slowest := max(own, s.history.unconfirmed())
	for _, p := range s.last { // a machine may run clients while its node is offline
		slowest = max(slowest, s.origin-p.Clock)
	}
	if lag := &s.lags.ProducerLag; slowest > minute {
		if now-lag.Until > lagMemory || slowest > lag.By+peerNoise {
			lag.By = slowest
		}
		lag.Until = now
	}
}

func (l *Lags) addSlow(span clock.SlowSpan) {
	spans := append(slices.Clone(l.SystemSlow), span)
	join := func(i int) {
		a, b := spans[i], spans[i+1]
		spans = slices.Replace(spans, i, i+2, clock.SlowSpan{From: min(a.From, b.From), To: max(a.To, b.To), By: max(a.By, b.By)})
	}
	if i := len(spans) - 2; i >= 0 && near(spans[i].By, span.By, peerNoise) && near(spans[i].To, span.From, Tolerance) {
		join(i)
	} else if len(spans) > slowSpansMax {
		join(0)
	}
	l.SystemSlow = spans
}

// extended continues the lags that lasted at the time from, until the time to.
func (l Lags) extended(from, to int64) Lags {
	if l.ProducerLag.By > 0 && near(l.ProducerLag.Until, from, Tolerance) {
		l.ProducerLag.Until = to
	}
	if n := len(l.SystemSlow); n > 0 {
		if last := l.SystemSlow[n-1]; near(last.To+last.By, from, Tolerance) {
			l.addSlow(clock.SlowSpan{From: last.To, To: to - last.By, By: last.By})
		}
	}
	return l
}
