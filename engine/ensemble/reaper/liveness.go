package reaper

import "time"

// liveness tracks when a message last arrived from each node. A partitioned node keeps responding
// to its clients for a while, but cannot report their activity to the leader. The timeouts of its
// clients' sessions therefore count from the time by which the node must have stopped serving, not
// from its last report.
type liveness struct {
	began       time.Duration // when this node became the leader; no node counts as silent before then
	silence     time.Duration
	responsive  time.Duration
	self        uint64
	lastContact map[uint64]time.Duration
}

func newLiveness(cfg Config, now time.Duration) liveness {
	return liveness{began: now, silence: cfg.NodeSilence, responsive: cfg.NodeResponsive, self: cfg.SelfID, lastContact: map[uint64]time.Duration{}}
}

// last returns the time of the last message from a node.
func (v *liveness) last(nodeID uint64) time.Duration { return max(v.lastContact[nodeID], v.began) }

// noteContact notes that a message arrived from a node. It returns true if the node had been silent
// for so long that its reports of active sessions must have been lost.
func (v *liveness) noteContact(nodeID uint64, now time.Duration) (back bool) {
	back = now-v.last(nodeID) > v.silence
	v.lastContact[nodeID] = now
	return back
}

// until returns the latest time at which a node that the leader cannot reach may still have been
// serving its clients. The timeouts of those clients' sessions count from that time.
//
// It returns 0 if the sessions need no extra time: the node is reachable, it is the leader itself,
// or nodeID is 0, which identifies no node.
func (v *liveness) until(nodeID uint64, now time.Duration) time.Duration {
	if nodeID == 0 || nodeID == v.self || now-v.last(nodeID) <= v.silence {
		return 0
	}
	return v.last(nodeID) + v.responsive
}
