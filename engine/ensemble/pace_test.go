package ensemble

import (
	"testing"
	"time"

	"cairn/engine/base/limits"
)

// stall holds a node still, as a busy processor does.
func (n *network) stall(id uint64, during time.Duration) {
	n.processes[id].Pause(true)
	n.s.RunFor(during)
	n.processes[id].Pause(false)
	n.s.RunFor(50 * time.Millisecond)
}

// stalls holds a node still for up to a second again and again, and lets it run as long.
func (n *network) stalls(id uint64, holds bool) {
	n.processes[id].Pause(holds)
	n.s.After(time.Duration(n.s.Rand().Int64N(int64(time.Second))), "stall", func() { n.stalls(id, !holds) })
}

// Nodes on busy processors do not take each other for dead again and again.
func TestSlowNodesKeepTheirLeader(t *testing.T) {
	changes := 0
	for seed := uint64(1); seed <= seedCount(6); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		leader, _, _ := net.followers(t)
		for id := uint64(1); id <= 3; id++ {
			net.s.After(0, "stall", func() { net.stalls(id, false) })
		}
		for range 600 {
			net.s.RunFor(100 * time.Millisecond)
			for _, b := range net.nodes {
				if b != leader && b.Status().Role == "leader" && b.Status().Term > leader.Status().Term {
					leader = b
					changes++
				}
			}
		}
	}
	if changes > 6 { // 80 if nodes are never patient
		t.Errorf("in 6 minutes another box led %d times", changes)
	}
}

// Votes that come later than an election usually lasts still elect a leader.
func TestLateVotesCount(t *testing.T) {
	missing := 0
	for seed := uint64(1); seed <= seedCount(6); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		net.late = func() time.Duration { return time.Duration(net.s.Rand().IntN(800)) * time.Millisecond }
		net.cut[net.leader(t).cfg.NodeID] = true
		net.s.RunFor(5 * time.Second)
		clear(net.cut)
		for range 60 {
			net.s.RunFor(time.Second)
			if net.nodes[1].Status().Leader == 0 && net.nodes[2].Status().Leader == 0 {
				missing++
			}
		}
	}
	if missing > 90 {
		t.Errorf("for %d seconds of 360 there was no leader", missing)
	}
}

// A node that was slow is waited for; once none was for a while, a silent leader is replaced as
// soon as ever.
func TestTheTimeoutEnds(t *testing.T) {
	for _, c := range []struct{ calm, least, most time.Duration }{
		{0, 1000 * time.Millisecond, 1700 * time.Millisecond},
		{slowFor, 0, 850 * time.Millisecond},
	} {
		net := three(t, 5, limits.ZooKeeper{})
		leader, a, _ := net.followers(t)
		net.stall(leader.cfg.NodeID, 450*time.Millisecond)
		net.s.RunFor(c.calm)
		if now := leader.Status(); now.Role != "leader" {
			t.Fatalf("it does not lead any more: %+v", now)
		}
		net.cut[leader.cfg.NodeID] = true
		if took := net.resumed(t, a, "/after"); took < c.least || took > c.most {
			t.Errorf("%v after the leader was slow and silent: a write was acknowledged after %v, want %v to %v", c.calm, took, c.least, c.most)
		}
	}
}

// However patient, a node that is cut off sends its clients away before the others end its
// sessions.
func TestThePatientSendTheirClientsAwayInTime(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(20); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		leader, follower, _ := net.followers(t)
		net.stall(leader.cfg.NodeID, 450*time.Millisecond)
		net.s.RunFor(time.Duration(seed) * 37 * time.Millisecond)
		for _, b := range []*node{leader, follower} {
			if !b.Serving() {
				t.Fatalf("seed %d: box %d does not serve: %+v", seed, b.cfg.NodeID, b.Status())
			}
			net.cut[b.cfg.NodeID] = true
		}
		most := leader.cfg.silenceMax() + leader.cfg.LeaderlessMax + 2*leader.cfg.HeartbeatInterval
		if !net.s.RunUntil(most, func() bool { return !leader.Serving() && !follower.Serving() }) {
			t.Errorf("seed %d: after %v the leader serves (%v), or the follower (%v)", seed, most, leader.Serving(), follower.Serving())
		}
	}
}
