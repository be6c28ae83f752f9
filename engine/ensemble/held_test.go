package ensemble

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// pipelined is a client on a node that sends one write after the other and waits for none.
type pipelined struct {
	t       *testing.T
	net     *network
	b       *node
	out     *outbox
	grant   Grant
	sent    int
	numbers []string // that its sequential nodes got, in the order of the answers
}

func (p *pipelined) send() {
	p.sent++
	p.b.Touch(p.grant.Session)
	e := op(p.grant.Session, create("/s-", "", jute.PersistentSequential))
	p.b.Propose(Write{Entry: e, From: p.out}, func(out Applied, err error) {
		if err != nil || out.Err != jute.OK {
			p.t.Errorf("a write of a client that was there all the time: %v, %v", err, out.Err)
			return
		}
		p.numbers = append(p.numbers, out.Results[0].Path)
	})
}

// settled waits for all answers, and checks that each write came to pass once, in its order.
func (p *pipelined) settled() {
	p.t.Helper()
	if !p.net.s.RunUntil(30*time.Second, func() bool { return len(p.numbers) == p.sent || p.t.Failed() }) {
		p.t.Fatalf("%d of %d writes are answered", len(p.numbers), p.sent)
	}
	if err := p.out.death(); err != nil {
		p.t.Fatalf("its connection was closed: %v", err)
	}
	for n, got := range p.numbers {
		if want := fmt.Sprintf("/s-%010d", n); got != want {
			p.t.Fatalf("write %d made %s, not %s: one was lost, doubled or overtaken", n, got, want)
		}
	}
	p.net.s.RunFor(3 * time.Second) // what is late comes now
	_ = p.b.View(func(tr *znode.Tree, _ *Watches) {
		if _, _, ok := tr.Peek(fmt.Sprintf("/s-%010d", p.sent)); ok {
			p.t.Fatal("a write came to pass twice")
		}
	})
}

// The leader falls silent while a client of another node has writes in flight: another leads soon,
// and the client notices nothing but the pause. The old leader comes back at any time.
func TestWritesInFlightOutliveTheirLeader(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(60); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			net := three(t, seed, limits.ZooKeeper{})
			leader, follower, _ := net.followers(t)
			p := &pipelined{t: t, net: net, b: follower, out: &outbox{}}
			p.grant = net.openSession(t, follower, p.out)
			cutAt, back := net.s.Rand().IntN(30), net.s.Rand().IntN(90)
			heal := func() {
				delete(net.cut, leader.cfg.NodeID)
				follower.Unreachable(leader.cfg.NodeID) // the link tells that something was lost
			}
			for n := range 100 {
				p.send()
				if n == cutAt {
					net.cut[leader.cfg.NodeID] = true
					follower.Unreachable(leader.cfg.NodeID)
					follower.Gone(leader.cfg.NodeID)
				}
				if n == cutAt+back {
					heal()
				}
				net.s.RunFor(time.Duration(net.s.Rand().IntN(8)) * time.Millisecond)
			}
			heal()
			p.settled()
		})
	}
}

// Messages to a leader that stays are lost, and so are its answers: what became of the writes is
// found out.
func TestWritesInFlightOutliveTheirConnection(t *testing.T) {
	lost := 0
	for seed := uint64(1); seed <= seedCount(40); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			net := three(t, seed, limits.ZooKeeper{})
			leader, follower, _ := net.followers(t)
			p := &pipelined{t: t, net: net, b: follower, out: &outbox{}}
			p.grant = net.openSession(t, follower, p.out)
			net.loses = func(from, _ uint64, message []byte) bool {
				if from != follower.cfg.NodeID || message[0] != frameForward || net.s.Rand().IntN(10) > 0 {
					return false
				}
				lost++
				return true
			}
			for range 100 {
				p.send()
				if net.s.Rand().IntN(10) == 0 {
					follower.Unreachable(leader.cfg.NodeID) // though what is on its way arrives
				}
				net.s.RunFor(time.Duration(net.s.Rand().IntN(3)) * time.Millisecond)
			}
			net.loses = nil
			p.settled()
		})
	}
	if lost == 0 {
		t.Fatal("nothing was lost: the test shows nothing")
	}
}

// The leader hands over, or loses the others for a moment, while a client of its own has writes in
// flight.
func TestWritesInFlightOutliveTheLeadership(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(60); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			net := three(t, seed, limits.ZooKeeper{})
			leader, _, _ := net.followers(t)
			p := &pipelined{t: t, net: net, b: leader, out: &outbox{}}
			p.grant = net.openSession(t, leader, p.out)
			at := net.s.Rand().IntN(30)
			for n := range 100 {
				p.send()
				switch {
				case n == at && seed%2 == 0:
					leader.Resign(func() {})
				case n == at:
					net.cut[leader.cfg.NodeID] = true
					for _, b := range net.nodes {
						if b != leader {
							b.Gone(leader.cfg.NodeID)
						}
					}
				case n == at+60:
					clear(net.cut)
				}
				net.s.RunFor(time.Duration(net.s.Rand().IntN(8)) * time.Millisecond)
			}
			p.settled()
			if leader.Status().Role == "leader" && seed%2 == 0 {
				t.Error("it leads on: the test shows nothing")
			}
		})
	}
}

// Flushes that take longer than the pause between two questions about what is held keep nobody from
// an answer.
func TestHeldWritesOutliveSlowDisks(t *testing.T) {
	net := three(t, 4, limits.ZooKeeper{})
	leader, follower, other := net.followers(t)
	p := &pipelined{t: t, net: net, b: follower, out: &outbox{}}
	p.grant = net.openSession(t, follower, p.out)
	const flush = 2 * barrierPause
	net.slowDisk = map[uint64]time.Duration{leader.cfg.NodeID: flush, follower.cfg.NodeID: flush, other.cfg.NodeID: flush}
	net.loses = func(from, _ uint64, message []byte) bool {
		return from == follower.cfg.NodeID && message[0] == frameForward
	}
	for range 10 {
		p.send()
	}
	net.s.RunFor(20 * time.Millisecond)
	net.loses = nil
	p.settled()
}

// The leader hands over to a node in the moment at which that one's first client writes: it does
// not wait for itself.
func TestAWriteMeetsTheHandOver(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(20); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			net := three(t, seed, limits.ZooKeeper{})
			leader, follower, _ := net.followers(t)
			p := &pipelined{t: t, net: net, b: follower, out: &outbox{}}
			p.grant = net.openSession(t, follower, p.out)
			net.s.RunFor(time.Second)
			follower.Unreachable(leader.cfg.NodeID) // its stream ends, and the next write begins another
			net.s.RunFor(100 * time.Millisecond)
			met := false
			net.received = func(_, to uint64, message []byte) {
				if to != follower.cfg.NodeID || message[0] != frameRaft || met {
					return
				}
				if m, err := follower.decodeRaft(leader.cfg.NodeID, message[1:]); err == nil && m.GetType() == pb.MsgTimeoutNow {
					met = true
					_ = follower.Receive(leader.cfg.NodeID, message)
					p.send()
				}
			}
			leader.Transfer(follower.cfg.NodeID, func(error) {})
			if !net.s.RunUntil(2*time.Second, func() bool { return met && len(p.numbers) == 1 }) {
				t.Fatalf("met %v, and %d writes are answered", met, len(p.numbers))
			}
			p.settled()
		})
	}
}

// While nothing reaches a leader that is heard, it is asked now and then, and not as fast as the
// processor can.
func TestHeldWritesAskWithPauses(t *testing.T) {
	net := three(t, 5, limits.ZooKeeper{})
	_, follower, _ := net.followers(t)
	p := &pipelined{t: t, net: net, b: follower, out: &outbox{}}
	p.grant = net.openSession(t, follower, p.out)
	requested := 0
	net.loses = func(from, _ uint64, message []byte) bool {
		lost := from == follower.cfg.NodeID && message[0] == frameForward
		if lost {
			requested++
		}
		return lost
	}
	p.send()
	net.s.RunFor(2 * time.Second)
	if most := int(2*time.Second/barrierPause) + 2; requested > most {
		t.Errorf("%d messages in 2 s, at most %d are of use", requested, most)
	}
	net.loses = nil
	p.settled()
}

// A node is brought a snapshot that holds what it has handed over: nobody can tell it from what was
// lost, and it is not proposed again. A local session is still there afterwards.
func TestASnapshotEndsWhatIsHeld(t *testing.T) {
	l := smallLimits()
	l.CatchUpEntries, l.SnapshotEntries, l.SnapshotLogBytes = 20, 200, 16<<10
	for seed := uint64(1); seed <= seedCount(5); seed++ {
		net := three(t, seed, l)
		leader, follower, _ := net.followers(t)
		out := &outbox{}
		follower.mu.Lock()
		g, err := follower.createLocal(30000, out)
		follower.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		way := [2]uint64{leader.cfg.NodeID, follower.cfg.NodeID}
		net.deaf[way] = true
		e := op(0, create("/s-", "", jute.PersistentSequential))
		e.Flags = znode.FlagLocal
		responded := false
		follower.Propose(Write{Entry: e, From: out, Local: g.Session}, func(Applied, error) { responded = true })
		brought := net.snapshots
		write := net.writer(t, leader)
		write(1, "")
		follower.Unreachable(leader.cfg.NodeID)
		for range 20 {
			write(100, "0123456789")
		}
		delete(net.deaf, way)
		if !net.s.RunUntil(10*time.Second, func() bool { return responded }) {
			t.Fatal("no answer")
		}
		net.s.RunFor(10 * time.Second)
		if net.snapshots == brought {
			t.Fatal("no snapshot was brought: the test shows nothing")
		}
		found := 0
		_ = leader.View(func(tr *znode.Tree, _ *Watches) {
			tr.Walk("/", func(path string, _ []byte, _ jute.Stat) bool {
				if strings.HasPrefix(path, "/s-") {
					found++
				}
				return true
			})
		})
		if found != 1 {
			t.Errorf("seed %d: the write came to pass %d times", seed, found)
		}
	}
}

// A client gives its connection up while a write of it is held, and comes back to the same node,
// which has not noticed the end of the old connection yet. What the client finds then stays true:
// the write came to pass before, or never does.
func TestAHeldWriteDoesNotComeAfterItsClientIsBack(t *testing.T) {
	outcomes := map[bool]int{}
	for seed := uint64(1); seed <= seedCount(200); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		leader, follower, _ := net.followers(t)
		old := &outbox{}
		g := net.openSession(t, follower, old)
		net.cut[leader.cfg.NodeID] = true
		follower.Propose(Write{Entry: op(g.Session, create("/w", "", jute.Persistent)), From: old}, func(Applied, error) {})
		net.s.RunFor(time.Millisecond)
		for _, b := range net.nodes {
			b.Unreachable(leader.cfg.NodeID)
			b.Gone(leader.cfg.NodeID)
		}
		net.s.RunFor(time.Duration(net.s.Rand().IntN(200_000)) * time.Microsecond)
		back, found := false, false
		var fault error
		follower.Reattach(g.Session, g.Password[:], 4000, &outbox{}, func(_ Grant, err error) {
			_, _, found = follower.tree.Peek("/w")
			fault, back = err, true
		})
		net.until(t, "the client is back", &back)
		if fault != nil {
			continue // no leader for long: it tries again
		}
		net.s.RunFor(3 * time.Second)
		if _, _, there := follower.get("/w"); there != found {
			t.Errorf("seed %d: the client found the write: %v, and later: %v", seed, found, there)
		}
		outcomes[found]++
	}
	if outcomes[true] == 0 || outcomes[false] == 0 {
		t.Errorf("the write was found or not: %v", outcomes)
	}
}
