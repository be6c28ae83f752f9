package agreement

import (
	"cmp"
	"math"
	"slices"

	"cairn/platform/clock"
)

const (
	// StepsMax limits History.Steps. Beyond it, steps are merged, which can only delay expiry.
	StepsMax = 64
	// GuessesMax limits History.Guesses. Beyond it, the shortest period is forgotten.
	GuessesMax = 8
)

// Trust says how sure a time is. The values are stored on disk.
type Trust int

// The levels of trust.
const (
	// Guessed means that the time continues from the last known one, because no clock has kept it.
	Guessed Trust = 1 + iota
	// Unconfirmed means that one clock shows the time.
	Unconfirmed
	// Agreed means that a majority shows the time. It may be wrong, but it measures downtime.
	Agreed
	// Verified means that an admin, or a synchronised clock that is not disputed, confirms the time.
	Verified
)

// History is how the cluster's time came to its present value. Its slices are never modified in place.
type History struct {
	// Version counts the changes, and is 0 without a saved time. Only a node that has heard from a
	// majority increases it, so every majority includes the newest history.
	Version uint64 `json:"version"`
	// Paused means that the time has not yet caught up with a downtime.
	Paused bool `json:"paused,omitempty"`
	// Trust is the highest trust in the time since its last step. It is 0 on a new node.
	Trust     Trust       `json:"trust"`
	Steps     []Step      `json:"steps,omitempty"`
	Overruled []Overruled `json:"overruled,omitempty"`
	// Since is the first timestamp that is wrong if the time now turns out to be wrong.
	Since   int64   `json:"since"`
	Guesses []Guess `json:"guesses,omitempty"`
}

// Step is a step that does not count as age.
type Step struct {
	clock.Step
	// Before is the trust in the start of a downtime, or Guessed for a correction. It is 0 once no
	// confirmation can change the step.
	Before Trust `json:"before,omitempty"`
}

// Guess is a period of timestamps, after which the time was corrected by By.
type Guess struct {
	From  int64 `json:"from"`
	Until int64 `json:"until"`
	By    int64 `json:"by"`
}

// Valid reports whether a history from a file or a peer is within the limits.
func (h *History) Valid() bool {
	const limit = 20_000 * 365 * day // far from an overflow
	within := func(ms int64) bool { return -limit < ms && ms < limit }
	return len(h.Steps) <= StepsMax && len(h.Guesses) <= GuessesMax && h.Version < math.MaxInt64 &&
		!slices.ContainsFunc(h.Steps, func(s Step) bool { return !within(s.End) || !within(s.By) })
}

// isNew reports whether the time rests on nothing but this machine's clock.
func (h *History) isNew() bool { return h.Version == 0 && h.Paused }

// newerThan reports whether h replaces another history, whose time is behind by ahead.
func (h *History) newerThan(other *History, ahead int64) bool {
	switch {
	case h.Version != other.Version:
		return h.Version > other.Version
	case h.Paused != other.Paused:
		return other.Paused
	case h.Paused:
		return ahead > Noise && !h.isNew()
	}
	return ahead > peerNoise
}

// move records that the time goes from one Unix millisecond to another. measured limits the trust in
// the length of a downtime.
func (h *History) move(from, to int64, v verdict, measured Trust) {
	trust, byAdmin := v.trust, v.source == Admin
	switch {
	case h.Trust == 0: // nothing has been stamped
		*h = History{Version: 1, Trust: trust, Since: to}
		return
	case h.Paused || !near(from, to, Noise):
		h.noteGuess(from, to, trust)
		h.step(from, to, trust, measured)
	case trust <= h.Trust && !byAdmin:
		return
	}
	if byAdmin || (trust >= Agreed && trust > h.Trust) {
		h.prove(byAdmin)
	}
	h.Trust = max(h.Trust, trust)
	if h.Trust >= Agreed {
		h.close()
	}
	if len(h.Steps) > StepsMax {
		h.Steps = merge(h.Steps, to)
	}
	h.Version++
}

func (h *History) step(from, to int64, trust, measured Trust) {
	step := Step{clock.Step{From: clock.Always, End: to, By: to - from}, Guessed}
	if h.Paused {
		step.Before, h.Trust, h.Paused = min(h.Trust, measured), Guessed, false
	}
	h.Steps, h.Trust = append(slices.Clone(h.Steps), step), min(h.Trust, trust)
}

// prove counts downtime as age. If the time was verified before a downtime and is right now, all
// steps since then add up to time that has passed. That sum is credited to the downtime, so it ages
// only the records from before it, and never those that were stamped while the time was wrong.
//
// After an unverified time, only the downtime itself can count: if two clocks have measured it, or one
// clock and an admin confirms it.
func (h *History) prove(byAdmin bool) {
	h.Steps = slices.Clone(h.Steps)
	var sum int64
	for i, s := range slices.Backward(h.Steps) {
		sum += s.By
		var proven int64
		if s.Before == Verified {
			proven = max(sum, 0)
		} else if s.Before == Agreed || (byAdmin && s.Before == Unconfirmed) {
			proven = max(min(sum, s.By), 0)
		}
		h.Steps[i].By -= proven
		sum -= proven
	}
}

// close ends the wait for a proof, except where more trust could still prove more.
func (h *History) close() {
	var kept []Step
	for _, s := range h.Steps {
		if s.Before <= h.Trust {
			s.Before = 0
		}
		if s.By != 0 || s.Before != 0 {
			kept = append(kept, s)
		}
	}
	h.Steps = kept
}

// unconfirmed returns how far the time has stepped forward since it was last confirmed.
func (h *History) unconfirmed() (sum int64) {
	first := slices.IndexFunc(h.Steps, func(s Step) bool { return s.Before != 0 })
	if first < 0 || h.Trust >= Agreed {
		return 0
	}
	for _, s := range h.Steps[first:] {
		sum += s.By
	}
	return max(sum, 0)
}

// LastVerified returns the latest Unix millisecond that a verified time is known to have reached,
// or 0. Downtime counts once it is proven. now is the cluster's time.
func (h *History) LastVerified(now int64) int64 {
	if h.Trust == Verified && !h.Paused {
		return now
	}
	for _, s := range slices.Backward(h.Steps) {
		if s.Before == Verified {
			return min(s.End-s.By, now)
		}
	}
	return 0
}

// noteGuess updates Since and Guesses for a step.
func (h *History) noteGuess(from, to int64, trust Trust) {
	downtime := h.Paused && h.Trust > Guessed
	switch {
	case h.Trust == Verified, downtime && trust == Guessed:
		h.Since = to
	case !downtime && trust > Guessed && !near(from, to, Tolerance):
		kept := slices.Clone(h.Guesses)
		if last := len(kept) - 1; last >= 0 && near(kept[last].By, from-to, Tolerance) {
			kept = kept[:last] // this step undoes that one, which was no correction
		}
		if len(kept) == GuessesMax {
			shortest := slices.Index(kept, slices.MinFunc(kept, func(a, b Guess) int { return cmp.Compare(a.Until-a.From, b.Until-b.From) }))
			kept = slices.Delete(kept, shortest, shortest+1)
		}
		kept = append(kept, Guess{min(h.Since, from), from, to - from})
		h.Guesses, h.Since = kept, to
	}
}

// merge joins the two steps that are smallest for their age, so that the delay of expiry stays a
// small part of any retention time. The period between them then seems to have had lower timestamps,
// which is safe. That is impossible after a step back and before a step forward.
func merge(steps []Step, now int64) []Step {
	best, lowest, age := 0, math.Inf(1), hour
	for i := len(steps) - 2; i >= 0; i-- {
		a, b := steps[i], steps[i+1]
		age, now = age+max(now-b.End, 0), b.End-b.By
		if cost := float64(abs(a.By)+abs(b.By)) / float64(age); cost < lowest && (a.By >= 0 || b.By <= 0) {
			best, lowest = i, cost
		}
	}
	a, b := steps[best], steps[best+1]
	joined := Step{clock.Step{From: min(a.From, b.From), End: b.End, By: a.By + b.By}, min(a.Before, b.Before, Unconfirmed)}
	if b.By <= 0 && (a.By < 0 || -b.By < a.By) {
		joined.End = a.End + b.By
	}
	return slices.Replace(slices.Clone(steps), best, best+2, joined)
}
