package linkguard

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/control/diskguard"
	"cairn/engine/control/doctor"
	"cairn/engine/control/transport"
	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// reportsQueuedMax limits the reports that wait for the event loop. Further ones are dropped.
const reportsQueuedMax = 256

// Deps are the components that a Guard observes and controls.
type Deps struct {
	Runtime  mailbox.Runtime
	Log      *slog.Logger
	Ensemble *ensemble.Ensemble
	Probes   *transport.Probes
	// Roles carries out the handover.
	Roles *diskguard.Guard
	// Exhausted is descriptors.Exhausted, or nil if the link needs no descriptors.
	Exhausted func() bool
	// Starved is broker.Broker.Starved, or nil if Kafka is disabled.
	Starved func(now time.Duration) time.Duration
	// Catalog returns the cluster metadata. It is nil if Starved is.
	Catalog func() *catalog.Snapshot
}

// Guard watches the links of one node. Its methods may be called from any goroutine.
type Guard struct {
	deps      Deps
	observer  *observe.Observer
	inbox     *mailbox.Mailbox[input]
	status    atomic.Pointer[status]
	concerned atomic.Bool

	// Only the event loop uses the fields below.
	monitor   monitor
	needed    []uint64
	probers   map[uint64]*prober
	starved   time.Duration // the result of Deps.Starved at starvedAt
	starvedAt time.Duration
}

// input is a report that a peer has sent or, if prober is set, the outcome of a probe.
type input struct {
	peer    uint64
	report  report
	prober  *prober
	outcome outcome
}

// Open starts a Guard.
func Open(deps Deps) *Guard {
	g := &Guard{deps: deps, observer: observe.New(deps.Log), probers: map[uint64]*prober{}}
	g.status.Store(&status{})
	g.observer.Metrics.Gauge("cairn_links_faulty", func() float64 { return float64(len(g.status.Load().network.Links)) })
	g.observer.Metrics.Gauge("cairn_nodes_writes_stalled", func() float64 { return float64(len(g.status.Load().network.Stalls)) })
	g.observer.Metrics.Gauge("cairn_link_roles_withdrawn", func() float64 {
		if deps.Roles.State().Absent && deps.Roles.CheckReady() == nil {
			return 1
		}
		return 0
	})
	g.inbox = mailbox.New(deps.Runtime, "link guard", reportsQueuedMax, g)
	deps.Probes.Serve(func(c net.Conn) { serveProbes(c, g.concerned.Load) }, g.receive)
	deps.Roles.OnImpaired(g.inbox.Wake)
	g.inbox.Wake()
	return g
}

// Close stops the event loop, and ends the probes whose connections are open. Closing the link
// ends the others.
func (g *Guard) Close() error {
	g.inbox.Close()
	for _, p := range g.probers {
		p.cancel()
	}
	return nil
}

// CheckReady returns an error if the node cannot serve because of its links or of stalled writes.
func (g *Guard) CheckReady() error {
	switch {
	case g.deps.Roles.State().Absent:
		return errWithdrawn
	case g.status.Load().stalled:
		return errStalled
	}
	return nil
}

// Facts implements health.FactSource.
func (g *Guard) Facts() func(*doctor.Facts) {
	return func(f *doctor.Facts) {
		n := g.status.Load().network
		f.Network.Links, f.Network.Stalls = n.Links, n.Stalls
	}
}

// WriteMetrics writes the Guard's metrics.
func (g *Guard) WriteMetrics(w io.Writer) { g.observer.Metrics.Write(w) }

func (g *Guard) receive(from uint64, b []byte) {
	if r, ok := decodeReport(b); ok {
		_ = g.inbox.Send(input{peer: from, report: r}) // a dropped report is like a lost one
	}
}

// Step implements mailbox.Owner.
func (g *Guard) Step(at clock.Now, batch []input) time.Duration {
	now := max(at.Mono, 1)
	for _, in := range batch {
		if in.prober == nil {
			g.monitor.receive(now, in.peer, in.report)
		} else if in.prober == g.probers[in.peer] {
			g.monitor.probed(now, in.peer, in.outcome)
		}
	}
	s := g.sample(now)
	d := g.monitor.step(now, s)
	g.deps.Roles.SetNetwork(d.faulty, d.replaceable)
	g.concerned.Store(d.concerned)
	for _, out := range d.reports {
		g.deps.Probes.SendReport(out.to, out.report.encode())
	}
	for _, id := range d.aborts {
		g.deps.Probes.AbortPipes(id)
	}
	for id, p := range g.probers {
		if g.monitor.peer(id) == nil {
			p.cancel()
			delete(g.probers, id)
		}
	}
	for _, start := range d.probes {
		g.probe(start)
	}
	g.publish(g.monitor.status())
	return d.wake
}

func (g *Guard) sample(now time.Duration) *sample {
	if g.deps.Starved != nil && now-g.starvedAt >= reportInterval { // it visits every partition
		g.starved, g.starvedAt, g.needed = g.deps.Starved(now), now, nil
		if g.monitor.alert(now) {
			g.needed = soleInSync(g.deps.Catalog())
		}
	}
	e, roles := g.deps.Ensemble.Status(), g.deps.Roles.State()
	return &sample{
		node: e.NodeID, voters: e.Voters, members: slices.Concat(e.Voters, e.Learners), factor: e.TimeoutFactor, applied: e.Applied,
		serving: e.Serving, leads: e.Leader == e.NodeID && !roles.Withdrawn, broker: g.deps.Starved != nil,
		impaired: roles.Impaired, withdrawn: roles.Withdrawn, exhausted: g.deps.Exhausted != nil && g.monitor.alert(now) && g.deps.Exhausted(),
		uncommitted: e.Uncommitted, sendsSnapshot: g.deps.Probes.SendsSnapshot(), starved: g.starved, needed: g.needed,
	}
}

// soleInSync returns the nodes that are the only in-sync replica of a replicated partition, as after
// a shutdown of one node after another. No other replica leads such a partition without waiting.
func soleInSync(s *catalog.Snapshot) (nodes []uint64) {
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			if len(p.Replicas) > 1 && len(p.ISR) == 1 && !slices.Contains(nodes, uint64(p.ISR[0])) {
				nodes = append(nodes, uint64(p.ISR[0]))
			}
		}
	}
	return nodes
}

func (g *Guard) probe(start probeStart) {
	p := g.probers[start.to]
	if p == nil {
		p = &prober{dial: func() (net.Conn, error) { return g.deps.Probes.Dial(start.to) }}
		p.ctx, p.cancel = context.WithCancel(context.Background())
		g.probers[start.to] = p
	}
	g.deps.Probes.Go(func() { g.inbox.Post(input{peer: start.to, prober: p, outcome: p.probe(start.timeout)}) })
}

// publish replaces the status, and logs what has changed.
func (g *Guard) publish(s *status) {
	before := g.status.Swap(s).network
	for _, l := range s.network.Links {
		if !slices.ContainsFunc(before.Links, func(old doctor.Link) bool { return old.Problem() == l.Problem() }) {
			g.deps.Log.Error("a link between nodes is faulty", "problem", l.Problem())
		}
	}
	if len(before.Links) > 0 && len(s.network.Links) == 0 {
		g.deps.Log.Info("no link between running nodes is faulty any more")
	}
	for _, stall := range s.network.Stalls {
		if !slices.ContainsFunc(before.Stalls, func(old doctor.WriteStall) bool { return old.Node == stall.Node }) {
			g.deps.Log.Error("writes wait, and nothing commits", "node", stall.Node, "partitions", stall.Partitions)
		}
	}
}
