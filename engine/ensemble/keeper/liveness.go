package keeper

import "time"

// liveness tracks when a message last arrived from each node. A partitioned node keeps responding
// to its clients for a while, but cannot report their activity. The timeouts of its sessions
// therefore count from the time by which it must have stopped serving, not from its last report.
type liveness struct {
	began   time.Duration // when this node became the leader; no node counts as silent before then
	silence time.Duration
	answers time.Duration
	self    uint64
	heard   map[uint64]time.Duration
}

func newLiveness(cfg Config, now time.Duration) liveness {
	return liveness{began: now, silence: cfg.BoxSilence, answers: cfg.BoxAnswers, self: cfg.SelfBox, heard: map[uint64]time.Duration{}}
}

// last returns the time of the last message from a node.
func (v *liveness) last(nodeID uint64) time.Duration { return max(v.heard[nodeID], v.began) }

// hear records a message from a node, and reports whether the node was silent for so long that
// activity reports were lost.
func (v *liveness) hear(nodeID uint64, now time.Duration) (back bool) {
	back = now-v.last(nodeID) > v.silence
	v.heard[nodeID] = now
	return back
}

// until returns the time until which an unreachable node may have kept serving its clients. It
// returns 0 for a reachable node, for this node, and for node id 0.
func (v *liveness) until(nodeID uint64, now time.Duration) time.Duration {
	if nodeID == 0 || nodeID == v.self || now-v.last(nodeID) <= v.silence {
		return 0
	}
	return v.last(nodeID) + v.answers
}
