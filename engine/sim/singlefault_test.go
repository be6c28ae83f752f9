package sim

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/broker/topics"
	"cairn/engine/ensemble/raftlog/powercut"
	"cairn/engine/node"
)

var forcedFault = flag.String("sim.fault", "", "the fault of TestSingleFault: older, clock, disk, mtu, oneway or none; or an event of TestOrdinaryLife; by default the seed chooses")

// faultKind is what is wrong with the faulty node.
type faultKind string

const (
	noFault     faultKind = "none"
	olderFiles  faultKind = "older"
	wrongClock  faultKind = "clock"
	noSpace     faultKind = "disk"
	smallMTU    faultKind = "mtu"
	oneWayLinks faultKind = "oneway"
)

// faultCycle assigns faults to seeds. The seeds 1 to singleFaultSeeds include each kind.
var faultCycle = []faultKind{olderFiles, olderFiles, wrongClock, noSpace, smallMTU, oneWayLinks, noFault, olderFiles, wrongClock, noSpace, smallMTU, oneWayLinks}

const (
	singleFaultSeeds = 6
	// singleFaultPace stretches the clients' pauses.
	singleFaultPace = 6
	// resumeMax is the longest time for which a service may stop while all nodes have power.
	resumeMax = 30 * time.Second
	// watchMin is the least time for which the services are watched after a fault.
	watchMin = 8 * time.Second
	// returnDelayMax is the longest time by which a node gets power later than the one before it.
	returnDelayMax = 10 * time.Second
	// earlyCutMax is the longest time by which one node loses power before the others.
	earlyCutMax = 3 * time.Second
)

// One node of three is faulty, and the whole site loses power. No acknowledged write is lost,
// timestamps follow the healthy clocks, service resumes, and doctor names the faulty node.
func TestSingleFault(t *testing.T) {
	kind := faultKind(*forcedFault)
	if kind != "" && !slices.Contains(faultCycle, kind) {
		t.Fatalf("-sim.fault=%s: use older, clock, disk, mtu, oneway or none", kind)
	}
	eachSeed(t, singleFaultConfig(kind), func(w *world, total map[string]int) {
		total["acknowledged"] += w.kafka.acks
		total["znodes written"] += w.znodeWrites
		total["transactions committed"] += w.kafka.commits
		total["virtual seconds"] += int(w.now().Seconds())
		total["longest outage, ms"] = max(total["longest outage, ms"], int(w.longestOutage.Milliseconds()))
	})
}

// singleFaultConfig starts the clocks at a date that the nodes believe, so that retention runs.
func singleFaultConfig(kind faultKind) config {
	return config{brokers: true, calm: true, single: true, fault: kind, began: time.Date(2027, time.March, 1, 0, 0, 0, 0, time.UTC)}
}

// singleFault is the script of a run of TestSingleFault. The hooks that other files call do nothing
// on nil.
type singleFault struct {
	w      *world
	kind   faultKind
	faulty *nodeID // nil until the cluster is healthy
	// dead means that the faulty node does not start with the others.
	dead bool
	// active is true from the start of the fault until it is repaired.
	active bool
	// noticeable means that the fault has an effect that doctor must report.
	noticeable bool
	// unreported says what doctor has missed. That fails the run only at its end, so that it does not
	// hide a loss.
	unreported string
	// synchronised is what the healthy nodes' kernels say about their clocks.
	synchronised bool
	// purges means that tombstones expire within the run. Otherwise none may disappear.
	purges bool
	mqtt   bool

	disks    diskFault
	deletion deletionRules
}

func newSingleFault(w *world) *singleFault {
	if !w.cfg.single {
		return nil
	}
	r := w.rand()
	w.faults.w, w.faults.counts, w.faults.partitions = w, map[string]int{}, true
	cycle := faultCycle
	if w.cfg.life {
		cycle = lifeCycle
	}
	return &singleFault{
		w: w, kind: cmp.Or(w.cfg.fault, cycle[w.cfg.seed%uint64(len(cycle))]),
		synchronised: r.IntN(2) == 0, purges: r.IntN(2) == 0, mqtt: r.IntN(4) == 0,
		deletion: deletionRules{batches: map[partitionName]map[int64]appendedBatch{}, ledAlone: map[partitionName]int32{}},
	}
}

func (s *singleFault) replayFlag() string {
	if s == nil || s.w.cfg.fault == "" {
		return ""
	}
	return " -sim.fault=" + string(s.kind)
}

// configure makes everything that expires be checked often. The retention times keep their defaults.
func (s *singleFault) configure(cfg *node.Config, adjust *node.Adjust, b *nodeID) {
	if s == nil {
		return
	}
	if b != s.faulty {
		b.wall.synchronised = s.synchronised
	}
	maps.Copy(cfg.Kafka.Settings, map[string]string{
		"log.roll.ms": "4000", "log.cleaner.backoff.ms": "2000", "log.cleaner.min.cleanable.ratio": "0.01",
	})
	if s.purges {
		cfg.Kafka.Settings["log.cleaner.delete.retention.ms"] = "2000"
	}
	adjust.Broker.Topics = func(c *topics.Config) { c.RetentionInterval = 2 * time.Second }
	adjust.Broker.ExpireInterval = 2 * time.Second
	if s.mqtt {
		kafka := cfg.Kafka
		configureMQTT(cfg, adjust, b.id)
		cfg.Kafka = kafka
	}
}

// padding makes some values larger than a packet.
func (s *singleFault) padding() string {
	if s == nil || s.w.rand().IntN(5) > 0 {
		return ""
	}
	return " " + strings.Repeat("x", 2*packetBytesMax)
}

// run is the script:
//
//  1. The cluster becomes healthy, and doctor finds nothing.
//  2. In most runs the fault begins while all nodes run.
//  3. The site loses power, and the nodes return in any order. Otherwise the fault begins now.
//  4. The fault is repaired. The caller then waits until all replicas are complete.
func (s *singleFault) run() {
	w := s.w
	if !s.warmUp() {
		return
	}
	s.chooseFaulty()
	if w.cfg.life {
		s.live()
		return
	}
	begin := s.prepareFault()
	if w.rand().IntN(3) > 0 && w.failure == "" {
		s.beginWhileRunning(begin)
		s.watch()
		begin = s.prepareAgain()
	}
	if w.failure == "" {
		s.cutSite(begin)
		s.watch()
	}
	s.repair()
}

func (s *singleFault) warmUp() bool {
	w := s.w
	if s.mqtt {
		w.mqtt = startDevices(w)
	}
	s.deletion.leaveIdleState(w)
	s.wait(4 * time.Second)
	if s.kind == growth {
		s.grow()
	}
	if !s.awaitHealthy() {
		return false
	}
	s.expectNoFinding()
	return w.failure == ""
}

func (s *singleFault) awaitHealthy() bool {
	w := s.w
	healthy := func() bool {
		return w.kafka.commits > 0 && s.deletion.idleReady() && w.kafka.inSync() && (w.mqtt == nil || w.mqtt.ready())
	}
	if !s.poll(wholeMax, healthy) {
		w.failf("the cluster does not become healthy: %s", w.describe())
	}
	return w.failure == ""
}

func (s *singleFault) wait(d time.Duration) { s.w.runUntil(d, func() bool { return false }) }

// poll is like world.runUntil, for a condition that is too costly to evaluate after each step.
func (s *singleFault) poll(limit time.Duration, cond func() bool) bool {
	for end := s.w.now() + limit; s.w.failure == "" && s.w.now() < end; s.wait(100 * time.Millisecond) {
		if cond() {
			return true
		}
	}
	return false
}

// chooseFaulty picks the raft leader in half of the runs, and otherwise a partition's leader.
func (s *singleFault) chooseFaulty() {
	w, some := s.w, s.w.nodes[s.w.ids[0]].proc
	p := w.kafka.partitions[w.rand().IntN(len(w.kafka.partitions))]
	id := uint64(some.Catalog().Topic(p.topic).Partitions[p.partition].Leader)
	if leader := some.Ensemble.Status().Leader; leader != 0 && w.rand().IntN(2) == 0 {
		id = leader
	}
	s.faulty = w.nodes[id]
}

func (s *singleFault) healthy() []*nodeID {
	var all []*nodeID
	for _, id := range s.w.ids {
		if b := s.w.nodes[id]; b != s.faulty {
			all = append(all, b)
		}
	}
	return all
}

// prepareFault returns the function that begins the fault.
func (s *singleFault) prepareFault() (begin func()) {
	switch s.kind {
	case olderFiles:
		return s.copyFiles()
	case wrongClock:
		return s.stepClock
	case noSpace:
		if s.disks.small = s.w.rand().IntN(3) == 0; s.disks.small {
			return s.shrinkDisk
		}
		return s.fillDisk
	case smallMTU, oneWayLinks:
		return s.impairLinks
	}
	return func() {}
}

// prepareAgain returns what happens to the node during the power cut, if its fault has begun before.
func (s *singleFault) prepareAgain() (begin func()) {
	if s.kind == olderFiles && s.awaitHealthy() {
		return s.copyFiles()
	}
	if s.kind == wrongClock && s.w.rand().IntN(2) == 0 {
		return s.stepClock
	}
	return func() {}
}

func (s *singleFault) beginWhileRunning(begin func()) {
	if s.kind != olderFiles && !s.disks.small {
		begin()
		return
	}
	s.switchOff(s.faulty, s.w.rand().IntN(2) == 0)
	begin()
	s.wait(s.delay())
	s.switchOn(s.faulty)
}

// stepClock sets the faulty node's clock, and in some runs keeps stepping it.
func (s *singleFault) stepClock() {
	const day = 24 * time.Hour
	w, r, now := s.w, s.w.rand(), s.w.clock.Now().Wall
	offsets := []time.Duration{
		2 * time.Minute, 3 * time.Hour, 30 * day, 30 * day, 3650 * day, time.Date(2090, 1, 1, 0, 0, 0, 0, time.UTC).Sub(now),
		-2 * time.Minute, -3 * time.Hour, -30 * day, time.Unix(0, 0).Sub(now),
	}
	s.active, s.noticeable = true, true
	s.faulty.wall.off, s.faulty.wall.synchronised = offsets[r.IntN(len(offsets))], r.IntN(2) == 0
	w.faults.count("wrong clock", s.faulty.id, s.faulty.wall.off, "synchronised", s.faulty.wall.synchronised)
	if r.IntN(2) == 0 {
		w.sched.After(w.faults.duration(10*time.Second), "clock step", func() {
			if s.active {
				s.stepClock()
			}
		})
	}
}

// impairLinks breaks the paths to or from the faulty node, on one of its links or on both.
func (s *singleFault) impairLinks() {
	w, r, peers := s.w, s.w.rand(), s.healthy()
	if r.IntN(3) == 0 {
		peers = peers[r.IntN(2):][:1]
	}
	outgoing := r.IntN(2) == 0
	incoming, d, name := !outgoing, noPackets, "no packets"
	switch {
	case s.kind == smallMTU:
		incoming, d, name = incoming || r.IntN(2) == 0, noLargePackets, "no large packets"
	case r.IntN(2) == 0:
		d, name = noDial, "no connections"
	}
	s.active, s.noticeable = true, true
	for _, peer := range peers {
		if outgoing {
			w.faults.count(name, "from", s.faulty.id, "to", peer.id)
			w.net.impair(s.faulty.id, peer.id, d)
		}
		if incoming {
			w.faults.count(name, "from", peer.id, "to", s.faulty.id)
			w.net.impair(peer.id, s.faulty.id, d)
		}
	}
}

// cutSite switches all nodes off, calls whileOff, and switches them on in any order. Usually the
// power fails right after an acknowledgement. In some runs one node goes first, so that it lags.
func (s *singleFault) cutSite(whileOff func()) {
	w, r := s.w, s.w.rand()
	clean := r.IntN(5) == 0 || (w.cfg.life && r.IntN(2) == 0)
	s.deletion.beginOutage(w.now())
	for i, n := range r.Perm(len(w.ids)) {
		if i == 1 && r.IntN(3) == 0 {
			s.wait(w.faults.duration(earlyCutMax))
		}
		if acks := w.kafka.acks; i == 0 {
			w.runUntil(2*time.Second, func() bool { return w.kafka.acks > acks })
		}
		s.switchOff(w.nodes[w.ids[n]], clean)
	}
	whileOff()
	order := append(s.healthy(), s.faulty)
	r.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	if i := slices.Index(order, s.faulty); r.IntN(3) == 0 {
		order[0], order[i] = order[i], order[0]
	}
	for _, b := range order {
		if !s.dead || b != s.faulty {
			s.wait(s.delay())
			s.switchOn(b)
		}
	}
	s.deletion.endOutage(w.now())
}

func (s *singleFault) delay() time.Duration {
	most := []time.Duration{50 * time.Millisecond, 2 * time.Second, returnDelayMax}[s.w.rand().IntN(3)]
	return s.w.faults.duration(most)
}

// switchOff stops a node cleanly or cuts its power. The node stays off until switchOn.
func (s *singleFault) switchOff(b *nodeID, clean bool) {
	b.off = true
	if b.proc == nil || s.w.failure != "" {
		return
	}
	if !clean {
		s.w.faults.count("power cut", b.id)
		b.crash(powercut.Tail{}, powercut.Damage{}, false)
		return
	}
	s.w.faults.count("clean stop", b.id)
	b.stop(func() {})
	if !s.w.runUntil(closeMax, func() bool { return b.proc == nil }) {
		s.w.failf("node %d has not stopped after %v", b.id, closeMax)
	}
}

func (s *singleFault) switchOn(b *nodeID) {
	b.off = false
	if b.canOpen() && s.w.failure == "" {
		s.w.faults.count("start", b.id)
		b.open()
	}
}

// watch runs until every service has made progress late in the fault, and doctor has reported the
// fault. One run in eight watches long enough to see a second outage.
func (s *singleFault) watch() {
	w, services, began := s.w, s.w.services(), s.w.now()
	until := began + max(watchMin, time.Duration(w.cfg.seconds)*time.Second)
	if w.rand().IntN(8) == 0 {
		until += resumeMax
	}
	if w.mqtt != nil {
		services = append(services, &service{name: "MQTT", count: func() int { return w.mqtt.Acknowledged }, seen: w.mqtt.Acknowledged, since: began})
	}
	resumed := func() bool {
		w.checkOutages(services, resumeMax)
		return !slices.ContainsFunc(services, func(s *service) bool { return s.since < until })
	}
	if !s.poll(until-began+2*resumeMax, resumed) {
		return // checkOutages has failed the run
	}
	switch {
	case s.kind == noFault && s.awaitHealthy():
		s.expectNoFinding()
	case s.noticeable:
		s.expectFinding(began)
	}
}

func (s *singleFault) repair() {
	s.w.faults.count("repair", fmt.Sprint("node ", s.faulty.id))
	s.active = false
	s.faulty.wall.off, s.faulty.wall.synchronised = 0, s.synchronised
	s.w.net.repair()
	s.returnSpace()
	for _, b := range s.w.nodes {
		b.off = false
	}
}
