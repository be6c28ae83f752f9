package history

import (
	"slices"
	"time"
)

// Options holds the time limit and the tolerance of Check.
type Options struct {
	// Patience is the time limit for the linearizability check of one register; 0 means 20 s. A
	// check that times out is reported as a Violation too, because the test would otherwise prove
	// nothing.
	Patience time.Duration
	// ExpirySlack is how much earlier than its timeout a session may expire, counted from its last
	// completed request. It covers the time for which a node keeps responding after it has lost its
	// leader, plus the interval at which nodes report session activity.
	ExpirySlack time.Duration
}

// Violation is a rule that was broken.
type Violation struct {
	// Rule is its name: linearizability, zxids, reads, fifo, sequence, lock, watch, session, final.
	Rule string
	// Text describes the violation, followed by the operations and events involved, one per line.
	Text string
}

// String returns the rule's name and the text.
func (v Violation) String() string { return v.Rule + ": " + v.Text }

// Check verifies a history against every rule except the one that Final checks.
func Check(h *History, o Options) []Violation {
	if o.Patience <= 0 {
		o.Patience = 20 * time.Second
	}
	x := newIndex(h)
	return slices.Concat(
		checkLinearizable(x, o.Patience), checkZxids(h), checkReads(x), checkFIFO(x), checkSequences(h), checkLocks(x),
		checkWatches(x), checkSessions(x, o.ExpirySlack),
	)
}
