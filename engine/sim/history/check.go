package history

import (
	"slices"
	"time"
)

// Options holds the time limit and the tolerance of Check.
type Options struct {
	// Timeout is the time limit for the linearizability check of one znode, or of one group of
	// znodes that multis connect. 0 means 20 s. A check that times out is reported as a Violation
	// too, because the test would otherwise prove nothing.
	Timeout time.Duration
	// ExpirySlack is how much too early a session may expire without counting as a violation. A
	// session is expected to last for its timeout after its last completed request. However, the
	// leader, which expires sessions, may never learn of that request. The slack must cover the
	// time for which a node keeps responding after it has lost its leader, plus the interval at
	// which nodes report session activity to the leader.
	ExpirySlack time.Duration
}

// Violation reports that a history breaks one of ZooKeeper's consistency guarantees.
type Violation struct {
	// Rule names the broken guarantee: linearizability, zxids, reads, fifo, sequence, lock, watch,
	// session or final.
	Rule string
	// Text describes the violation, followed by the operations and events involved, one per line.
	Text string
}

// String returns the rule's name and the text.
func (v Violation) String() string { return v.Rule + ": " + v.Text }

// Check verifies a history against ZooKeeper's consistency guarantees. The final content of the
// tree is checked separately, by Final.
func Check(h *History, o Options) []Violation {
	if o.Timeout <= 0 {
		o.Timeout = 20 * time.Second
	}
	x := newIndex(h)
	return slices.Concat(
		checkLinearizable(x, o.Timeout), checkZxids(h), checkReads(x), checkFIFO(x), checkSequences(h), checkLocks(x),
		checkWatches(x), checkSessions(x, o.ExpirySlack),
	)
}
