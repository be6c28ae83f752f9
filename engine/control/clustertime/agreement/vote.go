package agreement

import "slices"

// verdict is the result of a vote.
type verdict struct {
	origin int64
	trust  Trust
	source Source
}

// vote chooses the time by the first rule that applies:
//
//  1. A majority of the voting clocks agree.
//  2. No clock has a vote, so the time is a guess.
//  3. The synchronised clocks agree, and no absent member could outvote them.
//  4. The median of the voting clocks, which on a single node is its own.
//
// Absent members count as voters. Without them, only a majority moves a time that a clock shows.
func (s *State) vote(r *Round) (v verdict, decided bool) {
	h, readings := &s.history, r.readings()
	clocks := origins(readings, h.hasVote)
	synchronised := origins(readings, func(c Reading) bool { return c.Synchronised && h.hasVote(c) })
	absent := h.absentVoters(r)
	majority := (len(clocks)+absent)/2 + 1
	switch {
	case majority > 1 && agree(clocks, majority):
		v = verdict{s.median(clocks, majority), Agreed, Majority}
		if shown(synchronised, v.origin) {
			v.trust = Verified
		}
	case !r.Complete:
		return v, false
	case len(clocks) == 0:
		v = verdict{s.guess(r), Guessed, RunningTime}
	case absent == 0 && agree(synchronised, len(synchronised)):
		v = verdict{s.median(synchronised, len(synchronised)), Unconfirmed, NTP}
		if s.alone {
			v.trust = Verified
		}
	case absent == 0 || h.Paused || !shown(clocks, s.origin):
		v = verdict{s.median(clocks, majority), Unconfirmed, RunningTime}
	default:
		v = verdict{s.origin, Unconfirmed, RunningTime}
	}
	return v, true
}

// agree reports whether n of the sorted clocks agree.
func agree(clocks []int64, n int) bool {
	for i := 0; n > 0 && i+n <= len(clocks); i++ {
		if clocks[i+n-1]-clocks[i] <= Tolerance {
			return true
		}
	}
	return false
}

func shown(clocks []int64, origin int64) bool {
	return slices.ContainsFunc(clocks, func(c int64) bool { return near(c, origin, Tolerance) })
}

// median returns a time such that a majority shows at least that time, and a majority at most. If
// absent voters leave a choice, it stays closest to the current time, so one wrong clock cannot move
// a right time. Between clocks that disagree it goes forward, as downtime does.
func (s *State) median(clocks []int64, majority int) int64 {
	majority = min(majority, len(clocks))
	a, b := clocks[len(clocks)-majority], clocks[majority-1]
	if s.history.isNew() {
		return min(a, b)
	}
	origin := min(max(s.origin, min(a, b)), max(a, b))
	if shown(clocks, origin) {
		return origin
	}
	next, _ := slices.BinarySearch(clocks, origin)
	return clocks[next]
}

// guess continues from the last known time. Stopped clocks may know a later one.
func (s *State) guess(r *Round) int64 {
	clocks := origins(r.readings(), func(c Reading) bool { return c.Plausible && !s.history.IsOverruled(c.Node) })
	if !s.history.Paused || len(clocks) == 0 {
		return s.origin
	}
	return max(s.origin, clocks[(len(clocks)-1)/2])
}

// Overruled is a clock that did not show the time that an admin confirmed.
type Overruled struct {
	Node         uint64 `json:"node"`
	Synchronised bool   `json:"synchronised,omitempty"`
}

// IsOverruled reports whether an admin has taken the vote from a node's clock.
func (h *History) IsOverruled(node uint64) bool {
	return slices.ContainsFunc(h.Overruled, func(o Overruled) bool { return o.Node == node })
}

func (h *History) hasVote(c Reading) bool {
	return c.Plausible && (c.Synchronised || !c.Stopped) && !h.IsOverruled(c.Node)
}

func (h *History) absentVoters(r *Round) (n int) {
	for _, node := range r.Members {
		if _, present := r.find(node); !present && !h.IsOverruled(node) {
			n++
		}
	}
	return n
}

func (r *Round) find(node uint64) (Reading, bool) {
	if r.Own.Node == node {
		return r.Own, true
	}
	for _, c := range r.Peers {
		if c.Node == node {
			return c, true
		}
	}
	return Reading{}, false
}

// overrule takes the vote from every clock that is not known to show the time origin.
func (h *History) overrule(r *Round, origin int64) {
	h.Overruled = nil
	for _, node := range r.Members {
		if c, present := r.find(node); !present || !near(c.Clock, origin, Tolerance) {
			h.Overruled = append(h.Overruled, Overruled{node, c.Synchronised})
		}
	}
	h.Version++
}

// restoreVotes returns the vote to each overruled clock that has been corrected or synchronised, and
// to all of them if no other member is left.
func (h *History) restoreVotes(r *Round, origin int64) {
	kept := slices.DeleteFunc(slices.Clone(h.Overruled), func(o Overruled) bool {
		c, present := r.find(o.Node)
		corrected := present && (shown(origins(r.readings(), h.hasVote), c.Clock) || (!h.Paused && near(c.Clock, origin, Tolerance)))
		return corrected || (c.Synchronised && !o.Synchronised) || !slices.Contains(r.Members, o.Node)
	})
	if len(kept) == len(r.Members) {
		kept = nil
	}
	if len(kept) < len(h.Overruled) {
		h.Overruled = kept
		h.Version++
	}
}
