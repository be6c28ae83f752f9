package agreement

import (
	"slices"

	"cairn/platform/clock"
)

const (
	// StepsMax limits Saved.Steps. Beyond it, steps are merged, which can only delay expiry.
	StepsMax = 64
	// lagMemory is how long the size of a lag is remembered when a smaller one is seen.
	lagMemory = 30 * day
)

// Saved is the part of a State that survives a restart. An older copy is safe: the time since then
// becomes an unconfirmed step.
type Saved struct {
	// Time is the cluster's time, in Unix milliseconds.
	Time int64 `json:"time"`
	// Dated means that Time derives from a plausible clock.
	Dated bool `json:"dated"`
	// Steps with From equal to clock.Always are unconfirmed. The others are confirmed, and spare the
	// timestamps that were assigned while the time was behind. The slice is never modified in place.
	Steps []clock.Step `json:"steps,omitempty"`
	// DoubtSince is the time since which a clock has contradicted the unconfirmed time, or 0.
	DoubtSince  int64     `json:"doubt_since,omitempty"`
	ProducerLag clock.Lag `json:"producer_lag,omitzero"`
	SystemLag   clock.Lag `json:"system_lag,omitzero"`
}

// Saved returns the state to store.
func (s *State) Saved(mono int64) Saved {
	saved := s.saved
	saved.Time = s.origin + mono
	return saved
}

func isUnconfirmed(step clock.Step) bool { return step.From == clock.Always }

// confirm moves to a time that is confirmed, and thereby confirms all earlier steps.
func (s *State) confirm(r *Round, origin int64, source Source) {
	if near(origin, r.Own.Clock, Noise) {
		origin = r.Own.Clock
	}
	verified := slices.ContainsFunc(r.readings(), func(c Reading) bool { return c.Synchronised && near(c.Clock, origin, Tolerance) })
	behindSince := s.saved.DoubtSince
	if verified && !s.verified && s.settled && (behindSince == 0 || s.settledAt < behindSince) {
		behindSince = s.settledAt // a board without a hardware clock, which has now reached NTP
	}
	if slices.ContainsFunc(s.saved.Steps, isUnconfirmed) {
		s.saved.Steps = slices.DeleteFunc(slices.Clone(s.saved.Steps), isUnconfirmed)
	}
	if by := origin - s.origin; behindSince != 0 && by > Noise {
		s.addStep(clock.Step{From: behindSince, End: origin + r.Mono, By: by})
	}
	s.move(r, origin)
	s.source, s.verified, s.saved.Dated, s.saved.DoubtSince = source, s.verified || verified, true, 0
}

// follow applies rule 3.
func (s *State) follow(r *Round) {
	origin, found := s.unconfirmedTarget(r)
	now := s.origin + r.Mono
	switch behind := s.origin - r.Own.Clock; {
	case found && origin-s.origin > Noise:
		s.addStep(clock.Step{From: clock.Always, End: origin + r.Mono, By: origin - s.origin})
	case !found && !s.settled && r.Own.Plausible && behind > 0 && s.saved.DoubtSince == 0:
		// Either the clock is slow, or the saved time is wrong and must not age the stored data.
		s.addStep(clock.Step{From: clock.Always, End: now, By: behind})
	}
	moved := found && !near(origin, s.origin, Noise)
	if found {
		s.move(r, origin)
		s.saved.Dated = true
	}
	if moved || s.source != Admin {
		s.source = RunningTime
	}
	if !slices.ContainsFunc(r.readings(), func(c Reading) bool { return !c.Plausible || !near(c.Clock, s.origin, Tolerance) }) {
		s.saved.DoubtSince = 0
	} else if s.saved.DoubtSince == 0 {
		s.saved.DoubtSince = s.origin + r.Mono
	}
}

// unconfirmedTarget returns the time to use while nothing confirms one. If several clocks qualify,
// it chooses the earliest, so that all nodes choose the same.
func (s *State) unconfirmedTarget(r *Round) (origin int64, found bool) {
	var others []int64 // the cluster time of the other nodes
	for _, p := range r.Peers {
		if p.Source != "" {
			others = append(others, p.Time)
		}
	}
	starting := !s.settled || !s.saved.Dated
	clocks := origins(r.readings(), isPlausible)
	shown := func(origin, limit int64) bool {
		return slices.ContainsFunc(clocks, func(c int64) bool { return near(c, origin, limit) })
	}
	if starting && len(others) > 0 {
		// An earlier time that no clock shows may come from an older copy of the other node's file.
		if earliest := slices.Min(others); !s.saved.Dated || earliest >= s.origin || shown(earliest, Tolerance) {
			return earliest, true
		}
	}
	if !starting && shown(s.origin, Noise) {
		return s.origin, true
	}
	if i := slices.IndexFunc(clocks, s.isOrdinaryStep); i >= 0 {
		return clocks[i], true
	}
	// No clock is usable. The nodes have saved their times at different moments, and the latest wins.
	if len(others) > 0 {
		latest := slices.Max(others)
		return latest, latest-s.origin > 10*Noise
	}
	return 0, false
}

// isOrdinaryStep reports whether the time may follow a plausible clock without confirmation.
func (s *State) isOrdinaryStep(origin int64) bool {
	by := origin - s.origin
	if !s.saved.Dated || abs(by) <= CorrectionMax || (!s.settled && by > 0 && by <= DowntimeMax) {
		return true
	}
	n := len(s.saved.Steps) // a step back may undo the last step
	return n > 0 && isUnconfirmed(s.saved.Steps[n-1]) && near(-by, s.saved.Steps[n-1].By, CorrectionMax)
}

// move sets the time. The parts of steps that then lie in the future are undone.
func (s *State) move(r *Round, origin int64) {
	s.origin = origin
	now := origin + r.Mono
	if !slices.ContainsFunc(s.saved.Steps, func(step clock.Step) bool { return step.End > now }) {
		return
	}
	var kept []clock.Step
	for _, step := range s.saved.Steps {
		undone := max(step.End-now, 0)
		step.End, step.By = step.End-undone, step.By-undone
		if step.By > 0 {
			kept = append(kept, step)
		}
	}
	s.saved.Steps = kept
}

// addStep appends a step. If there are too many, it merges the two that span the shortest time
// relative to their age, so that the delay of expiry stays a small part of any retention time.
func (s *State) addStep(step clock.Step) {
	steps := append(slices.Clone(s.saved.Steps), step)
	if len(steps) > StepsMax {
		span := func(i int) float64 {
			began := steps[i].End - steps[i].By
			return float64(steps[i+1].End-began) / float64(max(step.End-began, 1))
		}
		best := 0
		for i := range len(steps) - 1 {
			if span(i) < span(best) {
				best = i
			}
		}
		a, b := steps[best], steps[best+1]
		steps = slices.Replace(steps, best, best+2, clock.Step{From: min(a.From, b.From), End: max(a.End, b.End), By: a.By + b.By})
	}
	s.saved.Steps = steps
}

// recordLags notes the clocks that are behind, because clients on those machines stamp records too.
func (s *State) recordLags(r *Round) {
	if !s.saved.Dated {
		return
	}
	now := s.origin + r.Mono
	record := func(lag *clock.Lag, by int64) {
		if by <= minute {
			return
		}
		if now-lag.Until > lagMemory || by > lag.By+10*Noise {
			lag.By = by
		}
		lag.Until = now
	}
	record(&s.saved.SystemLag, s.origin-r.Own.Clock)
	// If the unconfirmed steps were wrong, correct clocks are behind by that much.
	slowest := max(s.origin-r.Own.Clock, s.unconfirmed())
	for _, p := range s.last { // a machine may run clients while its node is offline
		slowest = max(slowest, s.origin-p.Clock)
	}
	record(&s.saved.ProducerLag, slowest)
}

// unconfirmed returns the sum of the unconfirmed steps.
func (s *State) unconfirmed() (sum int64) {
	for _, step := range s.saved.Steps {
		if isUnconfirmed(step) {
			sum += step.By
		}
	}
	return sum
}
