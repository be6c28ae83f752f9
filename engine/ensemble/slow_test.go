package ensemble

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/membership"
)

// slowDown extends the timeouts of all nodes to their maximum, by pausing the leader for just less than
// each election timeout.
func (n *network) slowDown(leader *node) {
	for i := range doublingsMax {
		n.stall(leader.cfg.NodeID, 400*time.Millisecond<<i)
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
		net.cut[net.leader(t).cfg.NodeID] = true
		net.s.RunFor(5 * time.Second)
		clear(net.cut)
		net.s.RunFor(40 * time.Second)
		missing := 0
		for range 180 {
			net.s.RunFor(time.Second)
			if !net.nodes[1].Serving() || !net.nodes[2].Serving() {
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
			net.processes[leader.cfg.NodeID].Pause(true)
			serving := func() bool { return a.Serving() && b.Serving() }
			net.s.RunUntil(5*time.Second, func() bool { return !serving() || a.Status().Role == "leader" || b.Status().Role == "leader" })
			if net.s.RunFor(100 * time.Millisecond); !serving() {
				t.Fatalf("seed %d: a follower disconnected its clients in round %d", seed, round)
			}
			net.processes[leader.cfg.NodeID].Pause(false)
			net.s.RunFor(200 * time.Millisecond)
		}
	}
}

// Session expiry and log repair rely on these limits, however long the election timeout is.
func TestVerySlowNodesDisconnectTheirClientsInTime(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(20); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		leader, follower, other := net.followers(t)
		net.slowDown(leader)
		atLeader, atFollower := &outbox{}, &outbox{}
		grant := net.openSession(t, leader, atLeader)
		net.openSession(t, follower, atFollower)
		net.s.RunFor(time.Duration(seed) * 11 * time.Millisecond)
		if !follower.Serving() || !net.claimsQuorum(t, leader, other) {
			t.Fatalf("seed %d: before the partition: %+v, %+v", seed, leader.Status(), follower.Status())
		}
		net.cut[leader.cfg.NodeID], net.cut[follower.cfg.NodeID] = true, true
		limit, grace := leader.cfg.partitionedMax(), time.Duration(grant.TimeoutMs)*time.Millisecond/3
		if net.s.RunFor(limit); net.claimsQuorum(t, leader, other) {
			t.Errorf("seed %d: the leader still claims a quorum", seed)
		}
		if net.s.RunFor(grace); !errors.Is(atLeader.death(), ErrNoQuorum) || !errors.Is(atFollower.death(), ErrNoQuorum) {
			t.Errorf("seed %d: the connections have ended with %v and %v", seed, atLeader.death(), atFollower.death())
		}
		resumed := false
		leader.Reattach(grant.Session, grant.Password[:], grant.TimeoutMs, &outbox{}, func(_ Grant, err error) { resumed = err == nil })
		net.s.RunFor(limit<<(doublingsMax-1) - limit - grace + time.Millisecond)
		if resumed || leader.Serving() || follower.Serving() || leader.Status().Role == "leader" {
			t.Errorf("seed %d: session resumed: %v; %+v, %+v", seed, resumed, leader.Status(), follower.Status())
		}
		clear(net.cut)
		if !net.s.RunUntil(5*time.Second, func() bool { return leader.Serving() && follower.Serving() }) {
			t.Errorf("seed %d: the nodes do not serve after the partition", seed)
		}
	}
}

// claimsQuorum reports whether b presents itself as the leader to a node that repairs its log.
func (n *network) claimsQuorum(t *testing.T, b, requester *node) bool {
	t.Helper()
	var response membership.Response
	done, id := false, requester.cfg.NodeID
	b.HandleRequest(Caller{Server: id}, fmt.Appendf(nil, `{"server": %d, "disk": "d", "raft": %d}`, id, requester.RaftID()), func(encoded []byte) {
		done = json.Unmarshal(encoded, &response) == nil
	})
	n.until(t, "a membership request", &done)
	return *response.Leads
}

// Each node runs for 100 ms at a time, as under a CPU quota. Odd seeds pause all nodes together.
func TestStarvedNodesKeepOneLeader(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(12); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		net.followers(t)
		starved := true
		for id := uint64(1); id <= 3; id++ {
			var pause func()
			pause = func() {
				length := 3 * time.Second
				if seed%2 == 0 {
					length -= time.Duration(net.s.Rand().IntN(2000)) * time.Millisecond
				}
				net.processes[id].Pause(starved)
				net.s.After(length, "resume", func() { net.processes[id].Pause(false) })
				net.s.After(length+100*time.Millisecond, "pause", pause)
			}
			pause()
		}
		net.s.RunFor(time.Minute)
		term := net.nodes[1].Status().Term
		check := func(seconds int) {
			for range seconds {
				net.s.RunFor(time.Second)
				for _, b := range net.nodes {
					if s := b.Status(); !s.Serving || s.Term != term {
						t.Fatalf("seed %d: starved: %v, factor %d, want term %d: %+v", seed, starved, b.TimeoutFactor(), term, s)
					}
				}
			}
		}
		check(180)
		starved = false
		check(int(slowFor/time.Second) + 5)
		for id, b := range net.nodes {
			if factor := b.TimeoutFactor(); factor != 1 {
				t.Errorf("seed %d: node %d keeps the factor %d", seed, id, factor)
			}
		}
	}
}

// A follower may have normal timeouts while the leader has the longest: it has just started, or runs
// an older release.
func TestASlowLeaderSendsFrequentHeartbeats(t *testing.T) {
	net := three(t, 5, limits.ZooKeeper{})
	leader, follower, _ := net.followers(t)
	net.slowDown(leader)
	heartbeats := 0
	net.loses = func(_, to uint64, message []byte) bool {
		if m := (&pb.Message{}); to == follower.cfg.NodeID && message[0] == frameRaft && proto.Unmarshal(message[1:], m) == nil && m.GetType() == pb.MsgHeartbeat {
			heartbeats++
		}
		return false
	}
	if net.s.RunFor(10 * time.Second); leader.TimeoutFactor() != 1<<doublingsMax || heartbeats < 49 || heartbeats > 51 {
		t.Errorf("%d heartbeats in 10 s at factor %d, want 50", heartbeats, leader.TimeoutFactor())
	}
}

func TestRegistrationsLastLongerWhileNodesAreSlow(t *testing.T) {
	for _, c := range []struct{ calm, want time.Duration }{{0, nodeLease << doublingsMax}, {slowFor, nodeLease}} {
		net := three(t, 5, limits.ZooKeeper{})
		net.registered(t)
		leader, follower, other := net.followers(t)
		net.slowDown(leader)
		net.s.RunFor(c.calm + time.Second)
		net.cut[follower.cfg.NodeID] = true
		early := c.want * 3 / 4
		net.s.RunFor(early)
		if took := early + net.goes(t, other, follower.cfg.NodeID); (took - c.want).Abs() > c.want/8 {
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
		net.cut[down.cfg.NodeID] = true
		net.goes(t, follower, down.cfg.NodeID)
		net.s.RunFor(time.Duration(seed) * 37 * time.Millisecond)
		net.processes[follower.cfg.NodeID].Pause(true)
		net.stall(leader.cfg.NodeID, 2*nodeLease)
		net.processes[follower.cfg.NodeID].Pause(false)
		net.s.RunFor(2 * nodeLease)
		if _, _, ok := leader.get(nodePath(follower.cfg.NodeID)); !ok {
			t.Errorf("seed %d: the follower's registration has expired", seed)
		}
	}
}

// A follower that resumes responds to all heartbeats of its pause. The leader must not send it the
// missing entries once for each response.
func TestAResumedFollowerIsNotFlooded(t *testing.T) {
	net := three(t, 5, limits.ZooKeeper{})
	leader, follower, _ := net.followers(t)
	id := follower.cfg.NodeID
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
