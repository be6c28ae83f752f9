package agreement

import (
	"math"
	"slices"

	"cairn/platform/clock"
)

// View is the result of the rules.
type View struct {
	// Origin is the origin of the cluster's time.
	Origin int64
	Source Source
	Basis  clock.Basis
	// Unconfirmed is the sum of the steps that the time has followed, but that do not count as age.
	Unconfirmed int64
}

// View returns the current result, given this machine's clock.
func (s *State) View(own Reading) View {
	v := View{Origin: s.origin, Unconfirmed: s.unconfirmed()}
	if !s.settled && own.Plausible && s.isOrdinaryStep(own.Clock) {
		v.Origin = own.Clock
	}
	known := s.settled && s.saved.Dated
	if known {
		v.Source = s.source
	}
	backed := near(own.Clock, v.Origin, Tolerance)
	var ahead int64 // of the other nodes' cluster time
	for _, p := range s.last {
		backed = backed || (p.Synchronised && near(p.Clock, v.Origin, Tolerance))
		if p.Source != "" {
			ahead = max(ahead, v.Origin-p.Time)
		}
	}
	confirmed := known && s.source != RunningTime
	v.Basis = clock.Basis{
		Provisional: !s.settled, Known: known, Disputed: !known || !backed || v.Unconfirmed > Tolerance,
		PreferSystem: own.Plausible && (!confirmed || (own.Synchronised && !backed)),
		Steps:        s.saved.Steps, ProducerLag: s.saved.ProducerLag, SystemLag: s.saved.SystemLag,
	}
	if !near(own.Clock, v.Origin, Noise) {
		v.Basis.SystemAhead = clock.Millis(own.Clock - v.Origin)
	}
	if !confirmed && ahead > 10*Noise { // while the nodes have different times, the earliest decides
		v.Basis.Steps = append(slices.Clone(s.saved.Steps), clock.Step{From: clock.Always, End: math.MaxInt64, By: ahead})
	}
	return v
}
