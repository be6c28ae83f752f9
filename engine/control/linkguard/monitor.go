package linkguard

import (
	"cmp"
	"slices"
	"time"
)

const (
	// reportInterval applies while any node is concerned. Otherwise, a report every quietInterval
	// tells the other nodes that this node responds to probes.
	reportInterval = time.Second
	quietInterval  = time.Minute
	// concernedFor is how long a node stays concerned after the reason has ended.
	concernedFor = 3 * time.Second
	// pauseMin is the delay of a step from which the process counts as having been paused.
	pauseMin = time.Second

	// The links of a faulty node are not all confirmed at once, and the first alone may blame the
	// wrong end. So a verdict waits until the faulty links have been the same for settleMin, or for
	// up to settleMax while further links are suspect.
	settleMin = time.Second
	settleMax = probeInterval + 2*reportInterval
	// trialTime is how long the other nodes may fail to serve without this node. It then takes part
	// for the same time, because they may need its log or its vote after all.
	trialTime = 15 * time.Second
	// abortInterval is how long a service's request may hang on a faulty link after the handover.
	// A shorter one would interrupt more of the requests that do pass, as for a partition without
	// another replica.
	abortInterval = 3 * time.Second
)

// sample is the state of this node's other components.
type sample struct {
	node            uint64
	voters, members []uint64
	factor          int // ensemble.Ensemble.TimeoutFactor
	applied         uint64

	serving, leads, broker bool
	impaired, withdrawn    bool
	exhausted              bool // the process has no free descriptor
	// uncommitted means that this node is the raft leader, and has entries that wait.
	uncommitted, sendsSnapshot bool
	// starved is for how long the followers of this node's partitions have replicated nothing.
	starved time.Duration
	needed  []uint64 // see report.Needed
}

// decision is the result of a step.
type decision struct {
	// faulty means that this node should give up its roles, and replaceable that others can take them.
	faulty, replaceable bool
	concerned           bool

	probes  []probeStart
	reports []outgoing
	aborts  []uint64 // the peers to which the services' connections must be reset
	wake    time.Duration
}

type probeStart struct {
	to      uint64
	timeout time.Duration
}

type outgoing struct {
	to     uint64
	report report
}

// monitor holds the rules of one node. It is pure. Times are monotonic, and greater than 0.
type monitor struct {
	peers    []*peer // sorted by ID
	factor   int
	progress progress

	steadySince, wakeAt     time.Duration
	concernedUntil          time.Duration
	requestedUntil          time.Duration // a concerned peer may be unable to send its report
	reportedAt, abortedAt   time.Duration
	unservedSince, trialEnd time.Duration

	// The result of the last step.
	cluster     cluster
	faults      []fault
	faultySince time.Duration // when the links in faults last changed
	excluded    []uint64
	unresolved  bool // the last verdict has left faulty links in use
}

func (m *monitor) peer(id uint64) *peer {
	if i := slices.IndexFunc(m.peers, func(p *peer) bool { return p.id == id }); i >= 0 {
		return m.peers[i]
	}
	return nil
}

// receive stores a report that a member has sent or relayed.
func (m *monitor) receive(now time.Duration, from uint64, r report) {
	p := m.peer(r.Node)
	if p == nil || m.peer(from) == nil {
		return
	}
	if from == r.Node {
		p.receivedAt = now
	}
	if at := now - r.Age; p.report.Node == 0 || at >= p.writtenAt {
		p.report, p.writtenAt = r, at
	}
}

// probed takes the outcome of a probe that a decision has asked for.
func (m *monitor) probed(now time.Duration, to uint64, result outcome) {
	if p := m.peer(to); p != nil && p.probing {
		p.endProbe(now, result, m.factor)
	}
	if result == passedConcerned {
		m.requestedUntil = now + probeInterval + concernedFor
	}
}

// step must be called after receive and probed, and at the time that the last decision names.
func (m *monitor) step(now time.Duration, in *sample) (d decision) {
	if m.steadySince == 0 || now-m.wakeAt >= pauseMin || in.exhausted {
		m.steadySince = now
	}
	m.factor = in.factor
	m.setMembers(now, in)
	own := m.observe(now, in)
	m.decide(now)
	if m.progress.step(now, in, m.cluster, m.unresolved) || m.progress.stall != noStall {
		m.concernedUntil = now + concernedFor
	}
	own.Stall, own.Concerned = m.progress.stall, now < m.concernedUntil

	d.faulty = slices.Contains(m.excluded, in.node) || own.Stall != noStall
	d.replaceable = m.replaceable(now, own)
	d.concerned = own.Concerned
	d.reports, d.wake = m.sendReports(now, own)
	d.aborts = m.abortPipes(now, in.node)
	for _, p := range m.peers {
		if p.report.Node == 0 && !p.suspect(now) {
			continue
		}
		if !p.probing && now >= p.probeAt {
			d.probes = append(d.probes, probeStart{p.id, p.startProbe(now, m.factor)})
		}
		if !p.probing {
			d.wake = min(d.wake, p.probeAt)
		} else if late := p.probedAt + lateAfter; late > now {
			d.wake = min(d.wake, late)
		}
	}
	// Waiting writes must be noticed even if no peer is probed.
	d.wake = min(d.wake, now-now%probeInterval+probeInterval)
	m.wakeAt = d.wake
	return d
}

func (m *monitor) setMembers(now time.Duration, in *sample) {
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool { return !slices.Contains(in.members, p.id) })
	for _, id := range in.members {
		if id != in.node && m.peer(id) == nil {
			m.peers = append(m.peers, &peer{id: id})
			m.concernedUntil = now + concernedFor // the nodes introduce themselves
		}
	}
	slices.SortFunc(m.peers, func(a, b *peer) int { return cmp.Compare(a.id, b.id) })
}

// observe updates the state of this node's links and m.cluster, and returns this node's report.
func (m *monitor) observe(now time.Duration, in *sample) *report {
	own := &report{
		Node: in.node, Steady: min(now-m.steadySince, steadyMax), Factor: in.factor, Applied: in.applied,
		Serving: in.serving, Leads: in.leads, Broker: in.broker, Impaired: in.impaired, Withdrawn: in.withdrawn,
	}
	if in.leads {
		own.Needed = in.needed
	}
	m.cluster = cluster{voters: in.voters, reports: map[uint64]*report{in.node: own}}
	sending := m.alert(now)
	for _, p := range m.peers {
		p.confirm(now, own, sending)
		own.Peers, own.Faults = append(own.Peers, p.id), append(own.Faults, p.faults(in.node)...)
		if p.reachable(now, m.factor) {
			own.Reachable = append(own.Reachable, p.id)
		}
		if p.suspect(now) || p.noReportSince != 0 {
			own.Suspects = append(own.Suspects, p.id)
		}
		if p.suspect(now) || p.losesAll {
			m.concernedUntil = now + concernedFor
		}
		if p.fresh(now, m.factor) {
			m.cluster.reports[p.id] = &p.report
		}
	}
	if !in.serving || in.withdrawn || in.impaired {
		m.concernedUntil = now + concernedFor
	}
	return own
}

// alert reports whether any node is concerned.
func (m *monitor) alert(now time.Duration) bool {
	return now < max(m.concernedUntil, m.requestedUntil) ||
		slices.ContainsFunc(m.peers, func(p *peer) bool { return p.fresh(now, m.factor) && p.report.Concerned })
}

// decide updates the faults and, once they have settled, the excluded nodes.
func (m *monitor) decide(now time.Duration) {
	before := linksOf(m.faults)
	m.faults = m.cluster.faults()
	faulty := linksOf(m.faults)
	if !slices.Equal(faulty, before) {
		m.faultySince = now
	}
	excluded, age := m.cluster.exclude(faulty), now-m.faultySince
	if age >= settleMax || (age >= settleMin && !m.cluster.undecided(faulty)) {
		m.excluded, m.unresolved = excluded, len(excluded) == 0 && len(faulty) > 0
		return
	}
	m.excluded = slices.DeleteFunc(m.excluded, func(node uint64) bool {
		return !slices.ContainsFunc(faulty, func(l link) bool { return l.has(node) })
	})
}

// replaceable reports whether the other voters can serve without this node. Of two nodes that have
// both withdrawn, the one with the lower ID returns if the majority needs one of them.
func (m *monitor) replaceable(now time.Duration, own *report) bool {
	c := m.cluster
	switch served := c.majority(func(r *report) bool { return r != own && r.Serving }); {
	case served || !own.Withdrawn || now < m.trialEnd:
		m.unservedSince = 0
	case m.unservedSince == 0:
		m.unservedSince = now
	case now-m.unservedSince >= extend(trialTime, m.factor):
		m.trialEnd = now + extend(trialTime, m.factor)
	}
	return now >= m.trialEnd && c.majority(func(r *report) bool {
		returns := own.Withdrawn && r.Node < own.Node
		return r != own && !r.Impaired && (!r.Withdrawn || returns)
	})
}

// abortPipes returns the peers that have withdrawn and are behind a faulty link, once in each
// abortInterval. A single reset would not do: a client with outdated metadata connects again, and a
// link that drops only large packets lets it.
func (m *monitor) abortPipes(now time.Duration, self uint64) (peers []uint64) {
	if now < m.abortedAt+abortInterval {
		return nil
	}
	faulty := linksOf(m.faults)
	for _, p := range m.peers {
		if p.report.Withdrawn && slices.Contains(faulty, linkOf(self, p.id)) {
			peers, m.abortedAt = append(peers, p.id), now
		}
	}
	return peers
}

// sendReports returns the reports that are due, and the time of the next.
func (m *monitor) sendReports(now time.Duration, own *report) (list []outgoing, next time.Duration) {
	interval := quietInterval
	if m.alert(now) {
		interval = reportInterval
	}
	if m.reportedAt != 0 && now < m.reportedAt+interval {
		return nil, m.reportedAt + interval
	}
	m.reportedAt = now
	for _, to := range m.peers {
		list = append(list, outgoing{to.id, *own})
		for _, p := range m.peers {
			direct := to.fresh(now, m.factor) && slices.Contains(to.report.Reachable, p.id)
			// A report that has waited for the end of this node's pause is older than it seems.
			current := p.reachable(now, m.factor) && p.receivedAt-m.steadySince >= pauseMin
			if p != to && current && !direct {
				relayed := p.report
				relayed.Age = now - p.writtenAt
				list = append(list, outgoing{to.id, relayed})
			}
		}
	}
	return list, now + interval
}
