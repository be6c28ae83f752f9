package ensemble

import (
	"math/rand/v2"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"cairn/engine/limits"
)

// slowDown extends the timeouts of all nodes to their maximum, by pausing the leader for just less than
// each election timeout.
func (n *network) slowDown(leader *box) {
	for i := range doublingsMax {
		n.stall(leader.cfg.Box, 400*time.Millisecond<<i)
		n.s.RunFor(time.Second)
	}
}

func TestPaceProperties(t *testing.T) {
	const heartbeat = 50 * time.Millisecond
	for seed := range seedCount(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		p, now := pace{heartbeat: heartbeat}, time.Second
		for range 200 {
			now += time.Duration(random.Int64N(int64(slowFor / 4)))
			gap, before := time.Duration(random.Int64N(int64(100*time.Millisecond<<random.IntN(8)))), p.doublings(now)
			p.waited(now, gap)
			tick, want := heartbeat<<before, before
			if gap >= slowTicks*tick && gap < (slowMax+1)*tick {
				want = min(before+1, doublingsMax)
			}
			if got := p.doublings(now); got != want {
				t.Fatalf("seed %d: a gap of %v turns %d doublings into %d, want %d", seed, gap, before, got, want)
			}
			if p.doublings(now+slowFor) != 0 {
				t.Fatalf("seed %d: a doubling outlasts slowFor: %+v", seed, p)
			}
		}
	}
}

// If every round trip takes longer than a doubled election timeout, the nodes still elect a leader that
// lasts.
func TestVerySlowNodesElectALeader(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(6); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		net.late = func() time.Duration { return time.Duration(700+net.s.Rand().IntN(200)) * time.Millisecond }
		net.cut[net.leader(t).cfg.Box] = true
		net.s.RunFor(5 * time.Second)
		clear(net.cut)
		net.s.RunFor(40 * time.Second)
		missing := 0
		for range 180 {
			net.s.RunFor(time.Second)
			if !net.boxes[1].Serving() || !net.boxes[2].Serving() {
				missing++
			}
		}
		if missing > 30 {
			t.Errorf("seed %d: the nodes did not serve for %d of 180 seconds", seed, missing)
		}
	}
}

// Leaders that stop until they are replaced do not show that the other nodes are slow. The election
// timeout must stay short enough for those nodes to keep their clients.
func TestFollowersServeWhileEachLeaderFreezes(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(6); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		for round := range 10 {
			leader, a, b := net.followers(t)
			net.processes[leader.cfg.Box].Pause(true)
			serving := func() bool { return a.Serving() && b.Serving() }
			net.s.RunUntil(5*time.Second, func() bool { return !serving() || a.Status().Role == "leader" || b.Status().Role == "leader" })
			if net.s.RunFor(100 * time.Millisecond); !serving() {
				t.Fatalf("seed %d: a follower disconnected its clients in round %d", seed, round)
			}
			net.processes[leader.cfg.Box].Pause(false)
			net.s.RunFor(200 * time.Millisecond)
		}
	}
}

// Session expiry and log repair rely on this limit, however long the election timeout is.
func TestVerySlowNodesDisconnectTheirClientsInTime(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(20); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		leader, follower, _ := net.followers(t)
		net.slowDown(leader)
		net.s.RunFor(time.Duration(seed) * 37 * time.Millisecond)
		if !leader.Serving() || !follower.Serving() || leader.Status().Role != "leader" {
			t.Fatalf("seed %d: before the partition: %+v, %+v", seed, leader.Status(), follower.Status())
		}
		net.cut[leader.cfg.Box], net.cut[follower.cfg.Box] = true, true
		net.s.RunFor(leader.cfg.silenceMax() + leader.cfg.LeaderlessMax + time.Millisecond)
		if leader.Serving() || follower.Serving() {
			t.Errorf("seed %d: the leader serves (%v), or the follower (%v)", seed, leader.Serving(), follower.Serving())
		}
		if leader.Status().Role == "leader" {
			t.Errorf("seed %d: the leader has not stepped down", seed)
		}
		clear(net.cut)
		if !net.s.RunUntil(5*time.Second, func() bool { return leader.Serving() && follower.Serving() }) {
			t.Errorf("seed %d: the nodes do not serve after the partition", seed)
		}
	}
}

func TestRegistrationsLastLongerWhileNodesAreSlow(t *testing.T) {
	for _, c := range []struct{ calm, want time.Duration }{{0, nodeLease << doublingsMax}, {slowFor, nodeLease}} {
		net := three(t, 5, limits.ZooKeeper{})
		net.registered(t)
		leader, follower, other := net.followers(t)
		net.slowDown(leader)
		net.s.RunFor(c.calm + time.Second)
		net.cut[follower.cfg.Box] = true
		if took := net.goes(t, other, follower.cfg.Box); (took - c.want).Abs() > c.want/8 {
			t.Errorf("%v after the slowness, a silent node stayed registered for %v, want %v", c.calm, took, c.want)
		}
	}
}

// With one of three nodes down, a paused leader stays the leader. It must not blame the remaining
// follower for the silence.
func TestAPausedLeaderKeepsRegistrations(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(20); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		net.registered(t)
		leader, down, follower := net.followers(t)
		net.cut[down.cfg.Box] = true
		net.goes(t, follower, down.cfg.Box)
		net.s.RunFor(time.Duration(seed) * 37 * time.Millisecond)
		net.processes[follower.cfg.Box].Pause(true)
		net.stall(leader.cfg.Box, 2*nodeLease)
		net.processes[follower.cfg.Box].Pause(false)
		net.s.RunFor(2 * nodeLease)
		if _, _, ok := leader.get(boxPath(follower.cfg.Box)); !ok {
			t.Errorf("seed %d: the follower's registration has expired", seed)
		}
	}
}

// A follower that resumes responds to all heartbeats of its pause. The leader must not send it the
// missing entries once for each response.
func TestAResumedFollowerIsNotFlooded(t *testing.T) {
	net := three(t, 5, limits.ZooKeeper{})
	leader, follower, _ := net.followers(t)
	id := follower.cfg.Box
	var responses [][]byte
	net.loses = func(from, to uint64, message []byte) bool {
		m := &pb.Message{}
		if from == id && message[0] == frameRaft && proto.Unmarshal(message[1:], m) == nil && m.GetType() == pb.MsgHeartbeatResp {
			responses = append(responses, message)
		}
		return from == id || to == id && len(responses) >= 40
	}
	net.s.RunFor(5 * time.Second)
	net.resumed(t, leader, "/missed")
	appends := 0
	net.loses = func(_, to uint64, message []byte) bool {
		if m := (&pb.Message{}); to == id && message[0] == frameRaft && proto.Unmarshal(message[1:], m) == nil && len(m.GetEntries()) > 0 {
			appends++
		}
		return to == id
	}
	for _, message := range responses {
		if err := leader.Receive(id, message); err != nil {
			t.Fatal(err)
		}
	}
	net.s.RunFor(10 * time.Millisecond)
	if len(responses) < 40 || appends < 1 || appends > 4 {
		t.Errorf("%d heartbeat responses caused %d appends", len(responses), appends)
	}
}
