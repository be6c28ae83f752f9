package ensemble

import (
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
)

// The leader freezes on a busy machine, while a client of a follower has writes in flight. The
// followers are a majority, so the client stays connected however far the timeouts were extended.
func TestAClientOutlivesAFrozenLeaderOnABusyMachine(t *testing.T) {
	for _, c := range []struct {
		doublings int
		flush     time.Duration
	}{{0, 0}, {1, 0}, {2, 0}, {0, 400 * time.Millisecond}, {1, 400 * time.Millisecond}, {2, 200 * time.Millisecond}} {
		for seed := uint64(1); seed <= seedCount(16); seed++ {
			t.Run(fmt.Sprintf("%d doublings, flush %v, seed %d", c.doublings, c.flush, seed), func(t *testing.T) {
				net := three(t, seed, limits.ZooKeeper{})
				leader, follower, other := net.followers(t)
				if seed%2 == 0 {
					follower, other = other, follower
				}
				for i := range c.doublings {
					net.stall(leader.cfg.NodeID, 400*time.Millisecond<<i)
					net.s.RunFor(time.Second)
				}
				p := &pipelined{t: t, net: net, b: follower, out: &outbox{}}
				p.grant = net.openSession(t, follower, p.out)
				net.slowDisk = map[uint64]time.Duration{follower.cfg.NodeID: c.flush, other.cfg.NodeID: c.flush}
				for n := range 10 {
					p.send()
					net.s.RunFor(time.Millisecond)
					net.processes[leader.cfg.NodeID].Pause(n >= 5)
				}
				defer net.processes[leader.cfg.NodeID].Pause(false)
				p.settled()
			})
		}
	}
}

// Only one follower has extended its timeouts. The other needs its vote, and waits with its client.
func TestFollowersWithDifferentTimeoutsOutliveAFrozenLeader(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(16); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		leader, fast, slow := net.followers(t)
		if seed%2 == 0 {
			fast, slow = slow, fast
		}
		for i := range 2 {
			net.stall(slow.cfg.NodeID, 400*time.Millisecond<<i)
			net.s.RunFor(time.Second)
		}
		if fast.TimeoutFactor() != 1 || slow.TimeoutFactor() != 4 {
			t.Fatalf("seed %d: the factors are %d and %d", seed, fast.TimeoutFactor(), slow.TimeoutFactor())
		}
		p := &pipelined{t: t, net: net, b: fast, out: &outbox{}}
		p.grant = net.openSession(t, fast, p.out)
		net.processes[leader.cfg.NodeID].Pause(true)
		p.send()
		p.settled()
		if net.s.RunFor(2 * time.Second); fast.TimeoutFactor() != 1 {
			t.Errorf("seed %d: the adopted factor %d outlasts the election", seed, fast.TimeoutFactor())
		}
		net.processes[leader.cfg.NodeID].Pause(false)
	}
}

// Each leader freezes during a flush, and resumes after it was replaced. Neither that flush nor its
// late vote shows that a node is slow, and longer elections would outlast the clients' own timeouts.
func TestAThawedLeaderDoesNotExtendTheTimeouts(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(16); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		net.slowDisk = map[uint64]time.Duration{1: 20 * time.Millisecond, 2: 20 * time.Millisecond, 3: 20 * time.Millisecond}
		for round := range 10 {
			leader, a, b := net.followers(t)
			leader.Propose(Write{Entry: op(0, create("/n", "", jute.PersistentSequential))}, func(Applied, error) {})
			net.s.RunFor(10 * time.Millisecond)
			net.processes[leader.cfg.NodeID].Pause(true)
			net.cut[leader.cfg.NodeID] = round%2 == 1 // it then resumes without news of the election
			net.s.RunUntil(time.Minute, func() bool { return a.Status().Role == "leader" || b.Status().Role == "leader" })
			net.s.RunFor(800 * time.Millisecond)
			net.processes[leader.cfg.NodeID].Pause(false)
			net.s.RunFor(50 * time.Millisecond)
			clear(net.cut)
			net.s.RunFor(2 * time.Second)
			if factor := max(leader.TimeoutFactor(), a.TimeoutFactor(), b.TimeoutFactor()); factor > 2 {
				t.Fatalf("seed %d, round %d: the timeouts are extended %d-fold", seed, round, factor)
			}
		}
	}
}

// The same two signs, each delivered directly.
func TestAPauseIsNoSlowFlushOrVote(t *testing.T) {
	for name, sign := range map[string]func(*elections){
		"a flush that spans this node's pause": func(v *elections) {
			v.raft.Leaderless, v.pace.resumedAt = v.now.Mono, v.now.Mono
			v.flushed(2 * time.Second)
			v.raft.Leaderless = 0
		},
		"a vote that the leader did not need": func(v *elections) {
			v.voted = v.now.Mono - 800*time.Millisecond
			v.onResponse(&pb.Message{Type: pb.MsgVoteResp.Enum(), Term: new(v.term)})
		},
	} {
		net := three(t, 1, limits.ZooKeeper{})
		leader := net.leader(t)
		net.s.RunFor(5 * time.Second)
		leader.inbox.Post(message{kind: msgCall, extras: &extras{call: func(o *owner) { sign(o.elections) }}})
		if net.s.RunFor(time.Second); leader.TimeoutFactor() != 1 {
			t.Errorf("%s extends the timeouts %d-fold", name, leader.TimeoutFactor())
		}
	}
}
