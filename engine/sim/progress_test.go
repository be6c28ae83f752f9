package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// outageMax is the longest time for which a service may make no progress.
	outageMax = diskTimeout + 10*time.Second
	// lastingFault is long enough to show a second outage after the first.
	lastingFault = 2*outageMax + time.Second
	// progressSeeds is the default number of seeds: each fault, on the raft leader and elsewhere.
	progressSeeds = 6
)

// One disk stalls, one node is starved of CPU time, or all nodes are slow. While that lasts, every
// partition accepts records, consumers read, transactions end, and znodes are written.
func TestProgress(t *testing.T) {
	skipIfShort(t)
	eachSeed(t, config{brokers: true, calm: true, progress: true}, func(w *world, total map[string]int) {
		total["acknowledged"] += w.kafka.acks
		total["znodes written"] += w.znodeWrites
		total["longest outage, ms"] = max(total["longest outage, ms"], int(w.longestOutage.Milliseconds()))
	})
}

// The check of progress fails if a node with a stalled disk keeps its roles.
func TestAnOutageIsFound(t *testing.T) {
	skipIfShort(t)
	w := simulate(t, config{seed: 6, brokers: true, calm: true, progress: true, diskTimeout: time.Hour})
	if !strings.Contains(w.failure, "no progress") {
		t.Errorf("a node keeps its roles with a stalled disk, and the run ends with %q", w.failure)
	}
}

// service is something that clients need. Its count grows with each success.
type service struct {
	name  string
	count func() int
	// unused, if not nil, reports whether no client needs the service now. That is no outage.
	unused func() bool
	seen   int
	since  time.Duration
}

func (w *world) services() []*service {
	k := w.kafka
	all := []*service{
		{name: "ZooKeeper writes", count: func() int { return w.znodeWrites }},
		{ // A transactor aborts or dies by its own choice, which can happen several times in a row.
			name: "transactions", count: func() int { return k.commits + k.aborts },
			unused: func() bool { return !slices.ContainsFunc(k.transactors, func(x *transactor) bool { return !x.dead }) },
		},
		{name: "consumers", count: func() int { return k.reads }},
	}
	for _, p := range k.partitions {
		all = append(all, &service{name: fmt.Sprint("partition ", p), count: func() int { return len(k.truth[p].acked) }})
	}
	for _, s := range all {
		s.seen, s.since = s.count(), w.now()
	}
	return all
}

// checkProgress causes one lasting fault in a healthy cluster, and watches the services meanwhile.
func (w *world) checkProgress() {
	w.runUntil(time.Second, func() bool { return false })
	if !w.runUntil(wholeMax, func() bool { return w.kafka.commits > 0 && w.kafka.inSync() }) {
		w.failf("the cluster does not become healthy: %s", w.describe())
		return
	}
	w.beginLastingFault()
	services := w.services()
	w.runUntil(lastingFault, func() bool {
		w.checkOutages(services, outageMax)
		return false
	})
}

// checkOutages notes which services have made progress, and fails the run if one has stopped for too long.
func (w *world) checkOutages(services []*service, limit time.Duration) {
	for _, s := range services {
		outage := w.now() - s.since
		if w.longestOutage = max(w.longestOutage, outage); outage > limit {
			w.failf("no progress of %s for %v: %s", s.name, outage, w.describe())
		}
		if n := s.count(); n != s.seen || s.unused != nil && s.unused() {
			s.seen, s.since = n, w.now()
		}
	}
}

func (w *world) beginLastingFault() {
	f := &w.faults
	f.w, f.counts = w, map[string]int{}
	victim := w.nodes[w.ids[w.rand().IntN(len(w.ids))]]
	if leader := w.nodes[victim.proc.Ensemble.Status().Leader]; leader != nil && w.cfg.seed/3%2 == 0 {
		victim = leader
	}
	switch w.cfg.seed % 3 {
	case 0:
		f.stall(victim, lastingFault)
	case 1:
		f.starve(victim, 500*time.Millisecond+f.duration(2*time.Second), lastingFault)
	default:
		for _, id := range w.ids { // longer pauses would add up to more than the clients' own timeouts
			f.starve(w.nodes[id], 300*time.Millisecond, lastingFault)
		}
	}
}
