package ensemble

import (
	"fmt"
	"testing"
	"time"

	"cairn/engine/limits"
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
					net.stall(leader.cfg.Box, 400*time.Millisecond<<i)
					net.s.RunFor(time.Second)
				}
				p := &pipelined{t: t, net: net, b: follower, out: &outbox{}}
				p.grant = net.openSession(t, follower, p.out)
				net.slowDisk = map[uint64]time.Duration{follower.cfg.Box: c.flush, other.cfg.Box: c.flush}
				for n := range 10 {
					p.send()
					net.s.RunFor(time.Millisecond)
					net.processes[leader.cfg.Box].Pause(n >= 5)
				}
				defer net.processes[leader.cfg.Box].Pause(false)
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
			net.stall(slow.cfg.Box, 400*time.Millisecond<<i)
			net.s.RunFor(time.Second)
		}
		if fast.TimeoutFactor() != 1 || slow.TimeoutFactor() != 4 {
			t.Fatalf("seed %d: the factors are %d and %d", seed, fast.TimeoutFactor(), slow.TimeoutFactor())
		}
		p := &pipelined{t: t, net: net, b: fast, out: &outbox{}}
		p.grant = net.openSession(t, fast, p.out)
		net.processes[leader.cfg.Box].Pause(true)
		p.send()
		p.settled()
		if net.s.RunFor(2 * time.Second); fast.TimeoutFactor() != 1 {
			t.Errorf("seed %d: the adopted factor %d outlasts the election", seed, fast.TimeoutFactor())
		}
		net.processes[leader.cfg.Box].Pause(false)
	}
}
