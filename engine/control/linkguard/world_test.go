package linkguard

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/control/doctor"
)

const worldTick = 100 * time.Millisecond

// world runs the monitors of a cluster on a network with faults. Raft is reduced to a leader, which
// the nodes that have not withdrawn replace after a second.
type world struct {
	t      *testing.T
	random *rand.Rand
	now    time.Duration
	nodes  []*node
	loss   map[[2]uint64]doctor.Loss
	// dialsOnly means that a loss of all packets spares the connections that the receiver has opened.
	dialsOnly bool
	// delayMax is the longest time that a report or a successful probe takes.
	delayMax time.Duration
	events   []event
	leader   uint64
	reports  int
}

type node struct {
	monitor
	in       sample
	decision decision
	// A node that is down sends and receives nothing.
	down        bool
	stalled     bool // its disk
	pausedUntil time.Duration
	woken       bool
	withdrawals int
	aborts      map[uint64]int // how often it has reset its services' connections, by peer
}

type event struct {
	at  time.Duration
	to  *node
	run func()
}

func newWorld(t *testing.T, seed uint64, size int) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), now: time.Second, loss: map[[2]uint64]doctor.Loss{}, delayMax: worldTick}
	var ids []uint64
	for id := range uint64(size) {
		ids = append(ids, id+1)
	}
	for _, id := range ids {
		w.nodes = append(w.nodes, &node{
			in: sample{node: id, voters: ids, members: ids, factor: 1, serving: true, broker: true}, aborts: map[uint64]int{},
		})
	}
	w.leader = w.pick().in.node
	return w
}

func (w *world) pick() *node { return w.nodes[w.random.IntN(len(w.nodes))] }

func (w *world) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.random.Int64N(int64(high-low)))
}

func (w *world) after(wait time.Duration, to *node, run func()) {
	w.events = append(w.events, event{w.now + wait, to, run})
}

// run advances the time, and calls check, if not nil, after each tick.
func (w *world) run(duration time.Duration, check func()) {
	for end := w.now + duration; w.now < end; w.now += worldTick {
		w.events = slices.DeleteFunc(w.events, func(e event) bool {
			due := e.at <= w.now && e.to.pausedUntil <= w.now
			if due && !e.to.down {
				e.run()
				e.to.woken = true
			}
			return due
		})
		for _, n := range w.nodes {
			if !n.down && n.pausedUntil <= w.now && (n.woken || n.decision.wake <= w.now) {
				w.step(n)
			}
		}
		if check != nil {
			check()
		}
	}
}

func (w *world) step(n *node) {
	n.in.leads, n.woken = w.leader == n.in.node && !n.in.withdrawn, false
	n.decision = n.monitor.step(w.now, &n.in)
	if n.decision.wake <= w.now {
		w.t.Fatalf("node %d asks for a step at %v, at %v", n.in.node, n.decision.wake, w.now)
	}
	withdrawn := (n.decision.faulty || n.stalled) && n.decision.replaceable
	if withdrawn && !n.in.withdrawn {
		n.withdrawals++
		w.after(time.Second, n, w.elect)
	}
	n.in.withdrawn = withdrawn
	n.in.serving = !slices.Contains(w.away(), n.in.node)
	if withdrawn { // the node's broker keeps its outdated leaderships until it has rejoined
		n.in.uncommitted, n.in.starved = false, time.Hour
	} else if n.in.starved == time.Hour {
		n.in.starved = 0
	}
	for _, out := range n.decision.reports {
		w.send(n, w.nodes[out.to-1], out.report.encode())
	}
	for _, id := range n.decision.aborts {
		n.aborts[id]++
	}
	for _, start := range n.decision.probes {
		result, took := w.probe(n, w.nodes[start.to-1], start.timeout)
		w.after(took, n, func() { n.probed(w.now, start.to, result) })
	}
}

func (w *world) elect() {
	for w.nodes[w.leader-1].in.withdrawn {
		w.leader = w.pick().in.node
	}
}

func (w *world) send(from, to *node, b []byte) {
	r, ok := decodeReport(b)
	if !ok || len(b) > 500 {
		w.t.Fatalf("an invalid or large report: %s", b)
	}
	w.reports++
	if w.loss[[2]uint64{from.in.node, to.in.node}] != doctor.LosesAll {
		w.after(w.between(0, w.delayMax), to, func() { to.receive(w.now, from.in.node, r) })
	}
}

func (w *world) probe(from, to *node, timeout time.Duration) (outcome, time.Duration) {
	out, back := w.loss[[2]uint64{from.in.node, to.in.node}], w.loss[[2]uint64{to.in.node, from.in.node}]
	took := max(w.between(0, w.delayMax), to.pausedUntil-w.now)
	switch {
	case to.down || out == doctor.LosesAll || (back == doctor.LosesAll && !w.dialsOnly):
		return unreachable, timeout
	case took > timeout: // the peer may stop at any stage
		return []outcome{unreachable, lostTo, lostFrom}[w.random.IntN(3)], timeout
	case out == doctor.LosesLarge:
		return lostTo, timeout
	case back == doctor.LosesLarge:
		return lostFrom, timeout
	case to.decision.concerned:
		return passedConcerned, took
	}
	return passed, took
}

// away returns the nodes that have withdrawn, or that have no lease because nothing reaches them.
func (w *world) away() (ids []uint64) {
	for _, n := range w.nodes {
		reaches := func(other *node) bool {
			return other != n && w.loss[[2]uint64{other.in.node, n.in.node}] != doctor.LosesAll
		}
		if n.in.withdrawn || !slices.ContainsFunc(w.nodes, reaches) {
			ids = append(ids, n.in.node)
		}
	}
	return ids
}

// checkQuiet fails the test if a running node reports or does anything.
func (w *world) checkQuiet() {
	for _, n := range w.nodes {
		if !n.down && (n.decision.faulty || len(n.faults) > 0 || len(n.decision.aborts) > 0) {
			w.t.Fatalf("at %v, node %d has decided %+v because of %v", w.now, n.in.node, n.decision, n.faults)
		}
	}
}
