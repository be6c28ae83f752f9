// Package agreement decides the cluster's time from the clocks of the nodes. It is pure.
//
// The time advances with the node's monotonic clock. After each round of readings, the first of
// these rules that applies may move it:
//
//  1. If the clocks of a majority of the members agree, the time is theirs.
//  2. If the synchronised clocks agree, and no majority has contradicted them, the time is theirs.
//  3. Otherwise the time follows an ordinary step, such as a weekend without power, so that
//     timestamps stay right. The step is unconfirmed, and does not count as age (clock.Now.Grace).
//     Any other step is not followed until rule 1, rule 2 or an admin confirms it.
//
// All times are milliseconds. A clock is represented by its origin: the Unix time that it showed
// at monotonic time zero. An origin is constant until the clock steps, so readings that were taken
// at different moments can be compared.
package agreement

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"cairn/platform/clock"
)

const (
	second = int64(1000)
	minute = 60 * second
	day    = 24 * 60 * minute

	// Noise is the difference up to which two readings count as the same time.
	Noise = second
	// Tolerance is the difference up to which clocks agree. Clocks without NTP drift apart by about
	// a minute a month.
	Tolerance = 5 * minute
	// CorrectionMax is the largest unconfirmed step that a running node follows.
	CorrectionMax = 15 * minute
	// DowntimeMax is the largest unconfirmed step that a starting node takes for time spent offline.
	DowntimeMax = 21 * day
	// absentWait is how long NTP's word waits for absent members, which might outvote it.
	absentWait = 5 * minute
	// silentWait is how long a node that has a quorum waits for a majority to report their clocks.
	// The first releases do not report them.
	silentWait = 30 * second
)

// Source says what the cluster's time rests on. It is empty while a node does not know the time.
type Source string

// The sources.
const (
	Majority    Source = "majority"
	NTP         Source = "ntp"
	Admin       Source = "admin"
	RunningTime Source = "running-time"
)

// Reading is what one node reports.
type Reading struct {
	Node uint64
	// Clock is the origin of the machine's clock.
	Clock int64
	// Synchronised means that the node claims NTP or a trusted clock. Plausible means that it does,
	// or that the clock shows a possible date. Other clocks have no vote.
	Synchronised, Plausible bool
	// Time is the origin of the node's cluster time. It is valid if Source is not empty.
	Time   int64
	Source Source
}

// Round holds the readings that were requested together.
type Round struct {
	Mono int64
	// Members are all nodes of the cluster. It is empty while they are not known.
	Members []uint64
	Own     Reading
	Peers   []Reading
	// Complete means that no further responses are expected.
	Complete bool
	// Serving means that this node is in contact with a quorum of the ensemble.
	Serving bool
}

func (r *Round) majority() int { return len(r.Members)/2 + 1 }

func (r *Round) readings() []Reading { return append([]Reading{r.Own}, r.Peers...) }

// State is one node's knowledge of the cluster's time.
type State struct {
	saved  Saved // its Time stays as it was loaded
	origin int64
	source Source
	// settled is set by the first decision of this process, and settledAt is the time that it chose.
	settled   bool
	settledAt int64
	// verified means that a synchronised clock has agreed with the time since the process started.
	verified bool
	// last holds the latest reading of each other member, including members that are now offline.
	last map[uint64]Reading
	// servingSince and claimSince are the monotonic times since which the node has had a quorum, and
	// since which the synchronised clocks have shown the origin claim. They are 0 otherwise.
	servingSince, claimSince, claim int64
}

// New continues from a saved state. The time between saving and mono does not count yet.
func New(saved Saved, mono int64) *State {
	return &State{saved: saved, origin: saved.Time - mono, last: map[uint64]Reading{}}
}

// Observe applies the rules to a round. It may be called again as more responses arrive.
func (s *State) Observe(r Round) {
	s.remember(&r)
	switch low, high, agreed := majorityRange(r.readings(), r.majority()); {
	case len(r.Members) == 0:
		return
	case agreed && len(r.Members) > 1:
		s.claimSince = 0
		s.confirm(&r, min(max(s.origin, low), high), Majority)
	case !r.Complete || !s.mayDecide(&r):
		return
	default:
		if origin, ok := s.synchronised(&r); ok {
			s.confirm(&r, origin, NTP)
		} else {
			s.follow(&r)
		}
	}
	s.settle(r.Mono)
	s.recordLags(&r)
}

// Errors of Confirm.
var (
	ErrOutvoted = errors.New("the clocks of most nodes agree on another time")
	ErrNoClock  = errors.New("the clock of no reachable node shows that time")
)

// Confirm applies an admin's statement that the time is origin. The result is the nearest clock of
// a node, so that a typing error cannot expire data.
func (s *State) Confirm(r Round, origin int64) error {
	if low, high, agreed := majorityRange(r.readings(), r.majority()); agreed && len(r.Members) > 1 {
		if origin < low-Tolerance || origin > high+Tolerance {
			return ErrOutvoted
		}
		return nil
	}
	clocks := origins(r.readings(), isPlausible)
	clocks = slices.DeleteFunc(clocks, func(c int64) bool { return !near(c, origin, Tolerance) })
	if len(clocks) == 0 {
		return ErrNoClock
	}
	s.confirm(&r, slices.MinFunc(clocks, func(a, b int64) int { return cmp.Compare(abs(a-origin), abs(b-origin)) }), Admin)
	s.settle(r.Mono)
	return nil
}

// settle records the first decision of this process.
func (s *State) settle(mono int64) {
	if s.settled {
		return
	}
	s.settled, s.settledAt = true, s.origin+mono
	for _, lag := range []*clock.Lag{&s.saved.ProducerLag, &s.saved.SystemLag} {
		if lag.By > 0 && s.saved.Time-lag.Until <= Tolerance { // it may have lasted beyond the last save
			lag.Until = max(lag.Until, s.settledAt)
		}
	}
}

func (s *State) remember(r *Round) {
	for _, p := range r.Peers {
		s.last[p.Node] = p
	}
	maps.DeleteFunc(s.last, func(node uint64, _ Reading) bool { return !slices.Contains(r.Members, node) })
	if !r.Serving {
		s.servingSince = 0
	} else if s.servingSince == 0 {
		s.servingSince = max(r.Mono, 1)
	}
}

// mayDecide is false on an isolated node, whose time only advances with its running time.
func (s *State) mayDecide(r *Round) bool {
	if 1+len(r.Peers) >= r.majority() || (s.servingSince != 0 && r.Mono-s.servingSince >= silentWait) {
		return true
	}
	s.claimSince = 0
	return false
}

// majorityRange reports whether the clocks of a majority agree. If so, a majority shows at least
// low, and a majority shows at most high, so one wrong clock cannot move a correct time.
func majorityRange(readings []Reading, majority int) (low, high int64, agreed bool) {
	clocks := origins(readings, isPlausible)
	for i := 0; i+majority <= len(clocks); i++ {
		if clocks[i+majority-1]-clocks[i] <= Tolerance {
			low, high = clocks[len(clocks)-majority], clocks[majority-1]
			return min(low, high), max(low, high), true
		}
	}
	return 0, 0, false
}

// synchronised returns the time of the synchronised clocks, if it counts as confirmed.
func (s *State) synchronised(r *Round) (origin int64, ok bool) {
	clocks := origins(r.readings(), isSynchronised)
	if len(clocks) == 0 || clocks[len(clocks)-1]-clocks[0] > Tolerance || s.outvoted(r, clocks[0]) {
		s.claimSince = 0
		return 0, false
	}
	origin = min(max(s.origin, clocks[0]), clocks[len(clocks)-1])
	if s.claimSince == 0 || !near(origin, s.claim, Tolerance) {
		s.claimSince, s.claim = max(r.Mono, 1), origin
	}
	if r.Own.Synchronised && len(clocks) == 1 && len(r.Peers) > 0 {
		// Another node must accept the claim first. It may remember a majority against this clock.
		return origin, slices.ContainsFunc(r.Peers, func(p Reading) bool { return p.Source == NTP && near(p.Time, origin, Tolerance) })
	}
	return origin, 1+len(r.Peers) >= len(r.Members) || r.Mono-s.claimSince >= absentWait
}

// outvoted reports whether a majority agrees on another time, counting the last readings of the
// members that are offline.
func (s *State) outvoted(r *Round, origin int64) bool {
	low, high, agreed := majorityRange(append(slices.Collect(maps.Values(s.last)), r.Own), r.majority())
	return agreed && (origin < low-Tolerance || origin > high+Tolerance)
}

func isPlausible(r Reading) bool    { return r.Plausible }
func isSynchronised(r Reading) bool { return r.Synchronised }

// origins returns the selected clocks in ascending order.
func origins(readings []Reading, selected func(Reading) bool) (clocks []int64) {
	for _, r := range readings {
		if selected(r) {
			clocks = append(clocks, r.Clock)
		}
	}
	slices.Sort(clocks)
	return clocks
}

func abs(a int64) int64 { return max(a, -a) }

func near(a, b, limit int64) bool { return abs(a-b) <= limit }
