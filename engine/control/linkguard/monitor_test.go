package linkguard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/control/doctor"
)

// detectionMax leaves ten of the 30 seconds in which service must resume to the handover and the clients.
const detectionMax = 20 * time.Second

func forSeeds(t *testing.T, test func(w *world)) {
	seeds := uint64(200)
	if testing.Short() {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, 3+2*int(seed%4/3))
			for _, n := range w.nodes { // the nodes' probes are not aligned
				n.pausedUntil = w.now + w.between(0, time.Second)
			}
			w.run(w.between(10*time.Second, 20*time.Second), w.checkQuiet)
			test(w)
		})
	}
}

// breakLink makes one or both directions of a link lose packets.
func (w *world) breakLink(a, b uint64, out, in doctor.Loss) {
	w.loss[[2]uint64{a, b}], w.loss[[2]uint64{b, a}] = out, in
}

// checkHandover checks that exactly one of the suspects loses its roles, once and until the repair.
func (w *world) checkHandover(suspects ...uint64) {
	w.dialsOnly = w.random.IntN(2) == 0
	w.run(detectionMax, func() {
		if away := w.away(); len(away) > 1 || (len(away) == 1 && !slices.Contains(suspects, away[0])) {
			w.t.Fatalf("at %v, nodes %v are away instead of one of %v", w.now, away, suspects)
		}
	})
	away := w.away()
	if len(away) != 1 {
		w.t.Fatalf("no handover with the losses %v", w.loss)
	}
	w.run(time.Minute, func() {
		if !slices.Equal(w.away(), away) {
			w.t.Fatalf("at %v, nodes %v are away instead of %v", w.now, w.away(), away)
		}
	})
	for _, n := range w.nodes {
		links := n.status().network.Links
		blamesOther := func(l doctor.Link) bool { return uint64(l.Node) != away[0] || !l.Withdrawn }
		mute := !slices.ContainsFunc(n.peers, func(p *peer) bool { return p.id == away[0] && p.fresh(w.now, 1) })
		if n.in.node != away[0] && !mute && (len(links) == 0 || slices.ContainsFunc(links, blamesOther)) {
			w.t.Fatalf("node %d reports %+v while node %d is away", n.in.node, links, away[0])
		}
	}
	clear(w.loss)
	w.run(10*time.Second, nil)
	w.run(10*time.Second, w.checkQuiet)
}

func TestANodeWithFaultyLinksLosesItsRoles(t *testing.T) {
	const fine, large, all = doctor.LosesNothing, doctor.LosesLarge, doctor.LosesAll
	forSeeds(t, func(w *world) {
		kinds := [][2]doctor.Loss{{large, fine}, {fine, large}, {large, large}, {all, fine}, {fine, all}}
		faulty, kind := w.pick().in.node, kinds[w.random.IntN(len(kinds))]
		for _, n := range w.nodes {
			w.breakLink(faulty, n.in.node, kind[0], kind[1])
		}
		w.checkHandover(faulty)
	})
}

func TestServicesLoseOnlyTheirConnectionsOverAFaultyLink(t *testing.T) {
	forSeeds(t, func(w *world) {
		w.breakLink(1, 2, doctor.LosesLarge, doctor.LosesNothing)
		w.run(detectionMax, nil)
		for _, n := range w.nodes {
			clear(n.aborts)
		}
		w.run(time.Minute, nil)
		for _, n := range w.nodes {
			for _, peer := range w.nodes {
				var least, most int
				if linkOf(n.in.node, peer.in.node) == (link{1, 2}) && peer.in.withdrawn {
					least, most = int(time.Minute/(abortInterval+reportInterval)), int(time.Minute/abortInterval)
				}
				if got := n.aborts[peer.in.node]; got < least || got > most {
					w.t.Fatalf("node %d has reset its connections to node %d %d times, want %d to %d", n.in.node, peer.in.node, got, least, most)
				}
			}
		}
		if len(w.away()) != 1 {
			w.t.Fatalf("nodes %v are away, want one", w.away())
		}
	})
}

func TestOneEndOfAFaultyLinkLosesItsRoles(t *testing.T) {
	forSeeds(t, func(w *world) {
		order := w.random.Perm(len(w.nodes))
		a, b := uint64(order[0]+1), uint64(order[1]+1)
		w.breakLink(a, b, doctor.Loss(1+w.random.IntN(2)), doctor.Loss(w.random.IntN(3)))
		w.checkHandover(slices.DeleteFunc([]uint64{a, b}, func(id uint64) bool { return id == w.leader })...)
	})
}

func TestTheLeaderYieldsToTheOnlyInSyncReplica(t *testing.T) {
	forSeeds(t, func(w *world) {
		leader, needed := w.leader, w.leader%uint64(len(w.nodes))+1
		for _, n := range w.nodes {
			n.in.needed = []uint64{needed}
		}
		w.breakLink(leader, needed, doctor.Loss(1+w.random.IntN(2)), doctor.Loss(w.random.IntN(3)))
		w.checkHandover(leader)
	})
}

func TestALinkThatNoWriteNeedsIsOnlyReported(t *testing.T) {
	w := newWorld(t, 1, 3)
	w.leader, w.nodes[2].in.broker = 1, false
	w.run(10*time.Second, nil)
	w.breakLink(2, 3, doctor.LosesAll, doctor.LosesAll)
	w.run(time.Minute, nil)
	want := []doctor.Link{{Node: 3, Peer: 2, Out: doctor.LosesAll, In: doctor.LosesAll, Unused: true}}
	if got := w.nodes[0].status().network.Links; len(w.away()) > 0 || !slices.Equal(got, want) {
		t.Fatalf("nodes %v are away, and node 1 reports %+v", w.away(), got)
	}
}

func TestAWithdrawnNodeReturnsWhenTheMajorityNeedsIt(t *testing.T) {
	w := newWorld(t, 1, 3)
	w.run(10*time.Second, nil)
	w.breakLink(3, 1, doctor.LosesLarge, doctor.LosesNothing)
	w.breakLink(3, 2, doctor.LosesLarge, doctor.LosesNothing)
	w.run(detectionMax, nil)
	before := w.away()
	w.nodes[0].down = true
	w.run(freshFor+2*reportInterval, nil)
	if !slices.Equal(before, []uint64{3}) || len(w.away()) > 0 {
		t.Fatalf("nodes %v were away, and nodes %v are", before, w.away())
	}
}

func TestSlowPausedAndRestartedNodesAreNoFault(t *testing.T) {
	forSeeds(t, func(w *world) {
		w.delayMax = w.between(worldTick, 2*time.Second)
		for range 8 {
			switch n := w.pick(); w.random.IntN(4) {
			case 0:
				n.pausedUntil = w.now + w.between(0, 20*time.Second)
			case 1: // a short outage of a link
				w.breakLink(n.in.node, w.pick().in.node, doctor.LosesAll, doctor.LosesAll)
				w.run(w.between(0, 3*time.Second), w.checkQuiet)
				clear(w.loss)
			default: // a restart
				n.down = true
				w.run(w.between(6*time.Second, 20*time.Second), w.checkQuiet)
				n.monitor, n.down = monitor{}, false
			}
			w.run(w.between(5*time.Second, 15*time.Second), w.checkQuiet)
		}
	})
}

func TestAStalledDiskNeedsAHealthyMajority(t *testing.T) {
	for others, want := range map[string]bool{
		"": false, "healthy": false, "healthy healthy": true, "healthy impaired": false, "healthy down": false,
		"healthy impaired healthy healthy": true, "healthy impaired down healthy": false,
	} {
		states := strings.Fields(others)
		w := newWorld(t, 1, 1+len(states))
		w.run(30*time.Second, nil)
		for i, state := range states {
			w.nodes[i+1].in.impaired, w.nodes[i+1].down = state == "impaired", state == "down"
		}
		n := w.nodes[0]
		n.in.impaired, n.stalled, n.woken = true, true, true
		w.run(time.Second, nil)
		w.run(time.Minute, func() {
			if n.in.withdrawn != want {
				t.Fatalf("beside %q at %v: withdrawn is %t", others, w.now, !want)
			}
		})
		w.nodes[len(states)].down = true
		w.run(probeInterval+probeTimeout+time.Second, nil)
		if n.in.withdrawn {
			t.Errorf("beside %q, the node stays away although the majority needs it", others)
		}
	}
}

func TestAHealthyClusterSendsOneReportAMinute(t *testing.T) {
	w := newWorld(t, 1, 3)
	w.run(20*time.Second, nil)
	w.reports = 0
	w.run(5*quietInterval, w.checkQuiet)
	// Each report goes to two peers. If theirs have just arrived, they are relayed too.
	if w.reports > 5*3*2*2 {
		t.Fatalf("%d reports", w.reports)
	}
}

func TestALeaderThatCommitsNothingLosesItsRoles(t *testing.T) {
	for name, c := range map[string]struct {
		change func(w *world, leader *sample)
		after  time.Duration // 0 means never
	}{
		"raft":       {func(_ *world, in *sample) { in.uncommitted = true }, stalledMin},
		"partitions": {func(_ *world, in *sample) { in.starved += worldTick }, stalledMin},
		"all links faulty": {func(w *world, in *sample) {
			in.uncommitted = true
			for _, l := range []link{{1, 2}, {1, 3}, {2, 3}} {
				w.breakLink(l[0], l[1], doctor.LosesLarge, doctor.LosesNothing)
			}
		}, lostMin},
		"slow commits": {func(w *world, in *sample) { in.uncommitted, in.applied = true, uint64(w.now/(15*time.Second)) }, 0},
		"a snapshot":   {func(_ *world, in *sample) { in.uncommitted, in.sendsSnapshot = true, true }, 0},
		"a slow disk":  {func(w *world, in *sample) { in.uncommitted, w.nodes[1].in.impaired = true, true }, 0},
		"a slow CPU":   {func(w *world, in *sample) { in.uncommitted, w.nodes[1].in.factor = true, 16 }, 0},
	} {
		w := newWorld(t, 1, 3)
		w.leader = 1
		w.run(30*time.Second, nil)
		began, leader := w.now, w.nodes[0]
		for leader.withdrawals == 0 && w.now-began < time.Minute {
			c.change(w, &leader.in)
			w.run(worldTick, nil)
		}
		if took := w.now - began; (c.after == 0) != (leader.withdrawals == 0) || (c.after > 0 && (took < c.after || took > c.after+6*time.Second)) {
			t.Errorf("%s: %d withdrawals after %v", name, leader.withdrawals, took)
		}
		w.run(reportInterval*3/2, nil)
		if stalls := w.nodes[1].status().network.Stalls; c.after == stalledMin && (len(stalls) != 1 || stalls[0].Node != 1) {
			t.Errorf("%s: node 2 reports %+v", name, stalls)
		}
		if len(w.loss) == 0 {
			w.run(stalledFor, nil)
		}
		clear(w.loss)
		w.run(8*time.Second, nil)
		if c.after > 0 && leader.in.withdrawn {
			t.Errorf("%s: the node has not returned", name)
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add(report{Node: 2, Factor: 1, Leads: true, Concerned: true, Peers: []uint64{1, 3}, Faults: []fault{{From: 2, To: 1}}}.encode())
	f.Add([]byte(`{"node":3,"factor":16,"stall":9,"suspects":[3,7],"faults":[{"from":9,"to":3,"large":true}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		w := newWorld(t, 1, 3)
		w.run(time.Second, nil)
		if r, ok := decodeReport(b); ok {
			for range 8 {
				w.nodes[0].receive(w.now, 2, r)
				w.step(w.nodes[0])
				w.nodes[0].status()
				w.now += 900 * time.Millisecond
			}
		}
	})
}
