package sim

import (
	"os"
	"slices"
	"testing"
	"time"

	"cairn/engine/doctor"
)

// The events of TestOrdinaryLife.
const (
	neverReturns faultKind = "missing"
	replaced     faultKind = "replaced"
	closedPort   faultKind = "port"
	wornCard     faultKind = "card"
	lossyCable   faultKind = "cable"
	equallySlow  faultKind = "slow"
)

var lifeCycle = []faultKind{neverReturns, replaced, closedPort, wornCard, lossyCable, equallySlow}

const (
	// suspendedMax is the time within which a slow node must be suspended.
	suspendedMax = 90 * time.Second
	// returnedMax exceeds a trial, and the first backoffs of a suspension.
	returnedMax = 3 * time.Minute
	// A lossy cable loses lossPercent of its packets. TCP's retransmission timeout starts at timeoutMin.
	lossPercent = 15
	timeoutMin  = 200 * time.Millisecond
)

// A site meets one event of its ordinary life. The rules of TestSingleFault hold, running clients
// continue within resumeMax, and exactly a slow node is suspended.
func TestOrdinaryLife(t *testing.T) {
	skipIfShort(t)
	cfg := singleFaultConfig(faultKind(*forcedFault))
	cfg.life, cfg.diskTimeout = true, 20*time.Second
	eachSeed(t, cfg, func(w *world, total map[string]int) {
		total["acknowledged"] += w.kafka.acks
		total["longest outage, ms"] = max(total["longest outage, ms"], int(w.longestOutage.Milliseconds()))
	})
}

// live is the script, for a healthy cluster.
func (s *singleFault) live() {
	w := s.w
	switch s.kind {
	case neverReturns, replaced:
		s.cutSite(func() { s.dead, s.noticeable = true, true })
		s.watch()
		s.replaceIfDue()
	case closedPort:
		for _, peer := range s.healthy() {
			w.net.impair(peer.id, s.faulty.id, noDial)
		}
		s.noticeable = true
		s.watch()
		if s.faulty.proc.Ensemble.HasLease() && !s.poll(resumeMax, func() bool { return !s.faulty.proc.Ensemble.HasLease() }) {
			w.failf("node %d keeps its lease behind a closed port", s.faulty.id)
		}
	case wornCard:
		s.slowDown(s.faulty, 600*time.Millisecond)
		s.watchSuspension(true)
	case lossyCable:
		w.net.lossyNode, w.net.resendUntil = s.faulty.id, map[any]time.Duration{}
		s.watchSuspension(true)
	case equallySlow:
		for _, id := range w.ids {
			s.slowDown(w.boxes[id], 200*time.Millisecond)
		}
		s.watchSuspension(false)
	default:
		w.failf("-sim.fault=%s: use one of %v", s.kind, lifeCycle)
	}
	s.repair()
}

func (s *singleFault) replaceIfDue() {
	if s.kind != replaced || s.w.failure != "" {
		return
	}
	s.w.faults.count("lost disk", s.faulty.id)
	for _, err := range []error{removeAll(s.faulty.mem, dataDir), os.RemoveAll(s.faulty.dir)} {
		if err != nil {
			s.w.failf("%v", err)
		}
	}
}

func (s *singleFault) slowDown(b *box, least time.Duration) {
	s.w.faults.count("slow disk", b.id, least)
	b.proc.group.Delay = func(string) time.Duration { return least + s.w.faults.duration(least) }
}

// watchSuspension watches the services until the faulty node is suspended, or for as long as that may
// take. It then repairs the node, and waits for its return.
func (s *singleFault) watchSuspension(want bool) {
	w, observer, services := s.w, s.healthy()[0], s.w.services()
	suspended := func() bool {
		w.checkOutages(services, resumeMax)
		c := observer.proc.Catalog()
		return c.Suspended(c.Suspension.Broker) && !c.Suspension.Trial
	}
	got := s.poll(suspendedMax, suspended)
	if x := observer.proc.Catalog().Suspension; got != want || (got && uint64(x.Broker) != s.faulty.id) {
		w.failf("node %d has the fault %q, and the suspension is %+v", s.faulty.id, s.kind, x)
	}
	if got && !slices.ContainsFunc(w.diagnose(observer), func(f doctor.Finding) bool { return f.Code == "node-suspended" }) {
		w.failf("doctor does not report the suspension")
	}
	w.net.lossyNode = 0
	for _, b := range w.boxes {
		b.proc.group.Delay = nil
	}
	if !s.poll(returnedMax, func() bool { return !suspended() }) {
		w.failf("node %d is still suspended %v after its repair", s.faulty.id, returnedMax)
	}
}

// resendDelay returns how long a write to a stream between two nodes waits for retransmissions, its own
// and those of earlier writes.
func (n *network) resendDelay(stream any, from, to uint64) time.Duration {
	if from != n.lossyNode && to != n.lossyNode {
		return 0
	}
	var delay time.Duration
	for timeout := timeoutMin; n.w.rand().IntN(100) < lossPercent; timeout *= 2 {
		delay += timeout
	}
	n.resendUntil[stream] = max(n.resendUntil[stream], n.w.now()+delay)
	return n.resendUntil[stream] - n.w.now()
}
