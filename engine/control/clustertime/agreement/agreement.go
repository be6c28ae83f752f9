// Package agreement decides the cluster's time, and how much of it is proven to be age. It is pure.
//
//   - Timestamps follow the best available clock (vote.go).
//   - The time advances with the monotonic clock, and that always counts as age. Every other change
//     is a step, which does not count. Only downtime can later be proven (history.go).
//   - A node holds records that other nodes have stamped, so all nodes share one history.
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
)

const (
	second = int64(1000)
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour

	// Noise is the difference up to which two readings of one clock count as the same time.
	Noise = second
	// peerNoise is the same for readings that have crossed the network.
	peerNoise = 10 * second
	// Tolerance is the difference up to which clocks agree. Clocks without NTP drift apart by about
	// a minute a month.
	Tolerance = 5 * minute
	// silentWait is how long a node that has a quorum waits for a majority to report their clocks.
	silentWait = 30 * second
)

// Source says what confirms the cluster's time. It is empty while a node does not know the time.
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
	// Evidence is filled in by the State for the node's own clock.
	Evidence
	// Time is the origin of the node's cluster time, and History leads up to it. Older releases have
	// no History.
	Time    int64
	History *History
}

// Round holds the readings that were requested together.
type Round struct {
	Mono int64
	// Suspended is how long the machine has been suspended since it booted.
	Suspended int64
	// Members are all nodes of the cluster. It is empty while they are not known.
	Members []uint64
	Own     Reading
	Peers   []Reading
	// Complete means that no further responses are expected.
	Complete bool
	// Serving means that this node is in contact with a quorum of the ensemble.
	Serving bool
}

func (r *Round) readings() []Reading { return slices.Concat([]Reading{r.Own}, r.Peers) }

// State is one node's knowledge of the cluster's time.
type State struct {
	origin  int64
	history History
	source  Source // empty until the first decision of this process
	own     ownClock
	lags    Lags
	alone   bool // the cluster has no other member
	// last holds the latest reading of each other member, including members that are now offline.
	last map[uint64]Reading
	// servingSince is the monotonic time since which the node has had a quorum, or 0.
	servingSince int64
}

// Saved is the part of a State that survives a restart. With an older copy, the time since then
// becomes downtime.
type Saved struct {
	// Time is the cluster's time, in Unix milliseconds.
	Time    int64   `json:"time"`
	History History `json:"history"`
	Clock   Clock   `json:"clock"`
	Lags
}

// After returns the state after the given running time, in which no clock has stepped.
func (s Saved) After(running int64) Saved {
	s.Lags = s.extended(s.Time, s.Time+running)
	s.Time += running
	s.Clock.Last += running
	return s
}

// New continues from a saved state. The time between saving and start does not count yet.
func New(saved Saved, start Start) *State {
	s := &State{origin: saved.Time - start.Mono, history: saved.History, own: newOwnClock(saved.Clock, start), lags: saved.Lags, last: map[uint64]Reading{}}
	s.history.Paused = true
	return s
}

// Saved returns the state to store. booted is the current value of Start.Booted.
func (s *State) Saved(mono, booted int64) Saved {
	saved := Saved{Time: s.origin + mono, History: s.history, Clock: s.own.Clock, Lags: s.lags}
	saved.Clock.Booted, saved.Clock.Last = booted, s.own.origin+mono
	return saved
}

// Observe applies the rules to a round. It may be called again as more responses arrive.
func (s *State) Observe(r Round) {
	defer s.recordLags(&r)
	if !s.prepare(&r) {
		return
	}
	s.history.restoreVotes(&r, s.origin)
	if v, ok := s.vote(&r); ok {
		s.apply(&r, v)
	}
}

// ErrNoClock is the error of Confirm.
var ErrNoClock = errors.New("the clock of no reachable node shows that time")

// Confirm applies an admin's statement that the time is origin. The result is the nearest clock of
// a node, so that a typing error cannot expire data. All clocks that differ lose their vote.
func (s *State) Confirm(r Round, origin int64) error {
	clocks := origins(r.readings(), func(c Reading) bool { return c.Plausible && near(c.Clock, origin, Tolerance) })
	if len(clocks) == 0 {
		return ErrNoClock
	}
	current := s.prepare(&r)
	version := s.history.Version
	origin = slices.MinFunc(clocks, func(a, b int64) int { return cmp.Compare(abs(a-origin), abs(b-origin)) })
	s.apply(&r, verdict{origin, Verified, Admin})
	s.history.overrule(&r, origin)
	s.recordLags(&r)
	if !current { // this history must not replace a newer one
		s.history.Version = version
	}
	return nil
}

// prepare records a round, and adopts the newest history. It reports whether that history is current,
// which needs a majority. The time of an isolated node only advances with its running time.
func (s *State) prepare(r *Round) (current bool) {
	s.alone = len(r.Members) == 1
	if resumed := s.own.observe(r); resumed && s.alone {
		s.history.Paused = true
	} else if resumed { // until the next decision, records are stamped too early
		s.history.Trust = min(s.history.Trust, Guessed)
	}
	r.Own.Evidence = s.own.Evidence
	for _, p := range r.Peers {
		s.last[p.Node] = p
		if p.History != nil && p.History.newerThan(&s.history, p.Time-s.origin) {
			s.history, s.origin = *p.History, p.Time
		}
	}
	maps.DeleteFunc(s.last, func(node uint64, _ Reading) bool { return !slices.Contains(r.Members, node) })
	if !r.Serving {
		s.servingSince = 0
	} else if s.servingSince == 0 {
		s.servingSince = max(r.Mono, 1)
	}
	waited := s.servingSince != 0 && r.Mono-s.servingSince >= silentWait
	return len(r.Members) > 0 && (1+len(r.Peers) > len(r.Members)/2 || waited)
}

func (s *State) apply(r *Round, v verdict) {
	s.history.move(s.origin+r.Mono, v.origin+r.Mono, v, s.measured(r, v.origin))
	if v.source != RunningTime || s.source != Admin || s.history.Trust != Verified {
		s.source = v.source
	}
	s.origin, s.own.Set = v.origin, false
	s.own.Measures = near(r.Own.Clock, s.origin, Tolerance)
	if s.history.Trust > Guessed && near(r.Own.Clock, s.origin, peerNoise) {
		s.own.Stopped = false
	}
}

// measured returns how sure it is that a step to origin is downtime, and no correction.
func (s *State) measured(r *Round, origin int64) Trust {
	showing := slices.DeleteFunc(r.readings(), func(c Reading) bool { return !near(c.Clock, origin, Tolerance) })
	if s.history.Trust == Verified && !slices.ContainsFunc(showing, func(c Reading) bool { return c.Set }) {
		return Verified
	}
	measuring := origins(showing, func(c Reading) bool { return c.Measures && !c.Set && !c.Stopped })
	return min(Guessed+Trust(len(measuring)), Agreed)
}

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
