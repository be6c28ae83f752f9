package health

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"cairn/engine/broker"
	"cairn/engine/broker/controller"
	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/platform/descriptors"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// StatusTimeout is how long a status report waits for the raft leader to describe the cluster's
// members. After that, the node reports only what it knows locally.
const StatusTimeout = 5 * time.Second

// Facts collects the input of `cairn doctor` from this node and from the rest of the cluster.
func (r *Reporter) Facts() *doctor.Facts {
	stalls := make(chan []doctor.Stall, 1)
	go func() { stalls <- r.deps.Disks.Stalls(r.cfg.NodeID) }()
	var f *doctor.Facts
	if !r.deps.Disks.Collect(func() { f = r.collectFacts() }) {
		return &doctor.Facts{Node: r.cfg.NodeID, Failed: r.deps.Failed(), Unready: r.CheckReady(), Stalls: <-stalls, Partial: true}
	}
	f.Stalls = <-stalls
	return f
}

// Diagnose returns the findings for a result of Facts. It remembers how long each note has lasted.
func (r *Reporter) Diagnose(f *doctor.Facts) []doctor.Finding {
	findings := r.grades.Diagnose(f, r.deps.Clock.Now().Mono)
	for _, watch := range r.watchers {
		watch(f, findings)
	}
	return findings
}

// Watch passes each result of Diagnose to a function, which must neither block nor modify it. Like
// Add, it must be called before the routes are served.
func (r *Reporter) Watch(f func(*doctor.Facts, []doctor.Finding)) { r.watchers = append(r.watchers, f) }

func (r *Reporter) collectFacts() *doctor.Facts {
	d := &r.deps
	now := d.SystemTime()
	f := &doctor.Facts{
		Node: r.cfg.NodeID, Failed: d.Failed(), Unready: r.CheckReady(), Ensemble: d.Ensemble.Status(), Listeners: d.Addresses(),
		Clock: now, Credible: d.ClockPlausible(now), GoodClock: d.ClockSynchronised(),
	}
	// Gather the additional facts concurrently, so that the timeouts for unreachable nodes do not
	// add up.
	results := make([]chan func(*doctor.Facts), len(d.Facts))
	for i, source := range d.Facts {
		results[i] = make(chan func(*doctor.Facts), 1)
		go func() { results[i] <- source() }()
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), StatusTimeout, fmt.Errorf("the node did not respond within %v", StatusTimeout))
	defer cancel()
	var err error
	if f.Cluster, err = d.Cluster.AwaitStatus(ctx); err != nil {
		f.Cluster.Problem = err.Error()
	}
	for name, at := range maps.Clone(f.Listeners) {
		if !strings.HasPrefix(name, doctor.KafkaLogin) && d.Own().RequiresLogin(strings.Fields(name)[0], at) {
			markAuthenticated(f.Listeners, name)
		}
	}
	lacking, _ := vfs.Shortages(d.FS)
	for _, resource := range lacking {
		if resource != vfs.Space { // the findings about full disks say more
			f.Shortages = append(f.Shortages, string(resource))
		}
	}
	f.Ignored, f.Limits = slices.Clone(r.cfg.Ignored), r.limits()
	if b := d.Broker; b != nil {
		f.Catalog, f.ClientState, f.KeyIndexes = b.Catalog(), b.ClientState(), keyIndexes(b)
		f.Ignored = append(f.Ignored, b.IgnoredSettings()...)
		held := b.HeldBack(doctor.LongTransaction)
		f.Late, f.Long = held.Late, held.Long
		f.Certificate, f.NeedsClock = b.CertificateEnds(), b.NeedsClock()
		f.ListenerFailures, f.ListenerWarnings = b.ListenerProblems()
		for _, c := range broker.ServerOf(b).RefusedClients() {
			f.Network.Refused = append(f.Network.Refused, doctor.RefusedClient{Address: c.Address, ClientID: c.ClientID, Request: c.Request, Count: c.Count})
		}
	}
	f.Witness = r.cfg.Witness
	if d.Broker == nil {
		f.Catalog = metastore.New(d.Ensemble).ReadCatalog(r.cfg.NodeID)
	}
	if d.ZooKeeper != nil {
		failures, warnings := d.ZooKeeper.KeyStoreProblems()
		f.ListenerFailures, f.ListenerWarnings = append(f.ListenerFailures, failures...), append(f.ListenerWarnings, warnings...)
		if expiry := d.ZooKeeper.CertificateExpiry(); f.Certificate.IsZero() || !expiry.IsZero() && expiry.Before(f.Certificate) {
			f.Certificate = expiry
		}
	}
	f.Incidents = metastore.New(d.Ensemble).Incidents()
	f.Machine, f.Devices = d.Host.Sample(), d.Host.DeviceProblems()
	f.InMemory = d.Host.InMemory()
	for _, p := range d.Host.Problems() {
		f.Appliance = append(f.Appliance, doctor.ApplianceProblem(p))
	}
	for _, result := range results {
		(<-result)(f)
	}
	// The error is ignored, because the findings from f.Machine already cover disk problems.
	f.Space, _ = d.Ensemble.Space()
	return f
}

// markAuthenticated adds a prefix to a listener's name, which tells `cairn doctor` that the
// listener requires a login.
func markAuthenticated(listeners map[string]net.Addr, name string) {
	if at := listeners[name]; at != nil {
		delete(listeners, name)
		listeners[doctor.KafkaLogin+" "+name] = at
	}
}

// limits returns the current usage and the maximum of each resource that clients can exhaust, such
// as partitions and connections. `cairn doctor` and the metrics report them.
func (r *Reporter) limits() (all []doctor.Limit) {
	add := func(name string, used, limit int) {
		all = append(all, doctor.Limit{Name: name, Used: int64(used), Max: int64(limit)})
	}
	d, bounds := &r.deps, &r.cfg.Limits
	status := d.Ensemble.Status()
	all = append(all, doctor.Limit{Name: doctor.LimitZnodeBytes, Used: status.TreeBytes, Max: status.TreeBytesMax})
	if open, _ := observe.OpenFiles(); open >= 0 {
		add(doctor.LimitOpenFiles, int(open), descriptors.Ordinary.Max(descriptors.Limit()))
	}
	add(doctor.LimitUsers, d.Users.Count(), bounds.ClientState.UsersMax)
	if d.Broker != nil {
		s := d.Broker.Catalog()
		add(doctor.LimitPartitions, s.PartitionCount(), bounds.Storage.PartitionsMax)
		add(doctor.LimitKafkaConnections, d.Broker.Connections(), bounds.Kafka.ConnectionsMax)
		add(doctor.LimitACLs, s.ACLs.Len(), controller.ACLsMax)
		add(doctor.LimitQuotas, s.Quotas.Len(), controller.QuotasMax)
	}
	if d.ZooKeeper != nil {
		stats := d.ZooKeeper.Server().Stats()
		add(doctor.LimitZooKeeperConnections, stats.Connections, d.ZooKeeper.ConnectionsMax())
		add(doctor.LimitZooKeeperSessions, stats.Sessions, bounds.ZooKeeper.SessionsMax)
		add(doctor.LimitZooKeeperWatches, stats.Watches(), bounds.ZooKeeper.WatchesMax)
	}
	return all
}
