package node

import (
	"context"
	"io"
	"slices"
	"time"

	"cairn/engine/base/pressure"
	"cairn/engine/broker"
	"cairn/engine/broker/scrub"
	"cairn/engine/control/accounts"
	"cairn/engine/control/builddate"
	"cairn/engine/control/cluster"
	"cairn/engine/control/diskguard"
	"cairn/engine/control/doctor"
	"cairn/engine/control/endpoints"
	"cairn/engine/control/health"
	"cairn/engine/control/hostmon"
	"cairn/engine/control/metastore"
	"cairn/engine/control/restart"
	"cairn/engine/control/zkconfig"
	"cairn/engine/kafka/settings"
	"cairn/platform/appliance/status"
	"cairn/platform/discovery"
)

func (n *Node) openAccounts() (err error) {
	cfg := accounts.Config{UsersMax: n.cfg.Limits.ClientState.UsersMax, ClusterID: n.id.Cluster}
	if n.cfg.Kafka != nil {
		cfg.AdvertisedHosts = append(settings.AdvertisedHosts(n.cfg.Kafka.Settings), n.cfg.Kafka.AdvertisedHost)
	}
	n.accounts, err = accounts.Open(cfg, accounts.Deps{
		Ensemble: n.ensemble, Log: n.deps.Observer.Log, Logins: n.logins, EnsembleHosts: n.cluster.AdvertisedHosts,
	})
	if err == nil {
		n.onClose("accounts", n.accounts.Close)
	}
	return err
}

func (n *Node) openScrub() error {
	deps := scrub.Deps{
		Node: n.id.Number, Data: n.cfg.Data, FS: n.deps.FS, Clock: n.deps.Clock, Observer: n.deps.Observer, Ready: n.ready,
		VerifyOwn: n.verifyOwnFiles, OwnDamage: n.ownDamage, AcceptIncidents: n.store.AcceptIncidents,
	}
	if n.broker != nil {
		n.scrub = n.broker.OpenScrub(deps)
	} else {
		n.scrub = scrub.Open(deps)
	}
	n.onClose("scrub", n.scrub.Close)
	return nil
}

func (n *Node) openHostMonitor() error {
	n.host = hostmon.New(n.hostDeps())
	n.host.Start()
	n.onClose("host monitor", n.host.Close)
	return nil
}

func (n *Node) hostDeps() hostmon.Deps {
	return hostmon.Deps{
		Host: n.deps.Host, FS: n.deps.FS, Clock: n.deps.Clock, Observer: n.deps.Observer, DataInMemory: n.cfg.DataInMemory,
		Dirs: func() []string {
			if n.broker == nil {
				return []string{n.cfg.Data}
			}
			return append([]string{n.cfg.Data}, n.broker.LogDirs()...)
		},
		DataFlushTime:   n.syncer.FlushTime,
		LogFlushTime:    func(device uint64) time.Duration { return n.broker.FlushTime(device) },
		JournalStats:    func(dir string) hostmon.JournalStats { return broker.JournalStats(n.broker, dir) },
		LifeTarget:      func() pressure.Target { return broker.LifeTarget(n.broker) },
		SetWearInterval: func(dir string, interval time.Duration) { broker.SetWearInterval(n.broker, dir, interval) },
		Throttle: func(p hostmon.Pressure) {
			if n.deps.Tight != nil {
				n.deps.Tight(p.Memory)
			}
			if n.broker != nil {
				n.broker.Care().Cool.Store(p.Temperature)
				n.broker.Care().Spare.Store(p.Endurance)
			}
		},
	}
}

// openReports creates the components that report the node's health and its client endpoints.
func (n *Node) openReports() error {
	n.security.Attach(n.broker, n.zookeeper)
	scrubFacts := func() func(*doctor.Facts) {
		nodes := n.scrub.ClusterStatus().Nodes
		return func(f *doctor.Facts) { f.Scrubs = nodes }
	}
	deps := health.Deps{
		Clock: n.deps.Clock, Observer: n.deps.Observer, Ensemble: n.ensemble, Cluster: n.cluster, Users: n.accounts.Users,
		FS: n.deps.FS, Host: n.host, Disks: n.disks, Broker: n.broker, ZooKeeper: n.zookeeper, Own: n.security.Own,
		Started: n.started.Load, Failed: n.Failed, Addresses: n.Addresses, ClockSynchronised: n.clockSynchronised, ClockPlausible: builddate.Plausible, SystemTime: n.time.System,
		Metrics: []func(io.Writer){n.time.WriteMetrics, n.scrub.WriteMetrics},
		Facts:   []health.FactSource{scrubFacts, n.time.Facts, n.security.Facts, n.accounts.OverlapFacts, n.accounts.LoginFacts, n.claims.Facts, n.cluster.Facts},
	}
	deps.Facts = append(deps.Facts, n.monitorAdvertised()...)
	unique := n.id.Cluster
	if n.link != nil {
		deps.Request, unique = n.raft.Request, n.key.Public().String()
		n.disks.Attach(diskguard.Member{Ensemble: n.ensemble, Broker: n.broker, Request: n.raft.RequestAsync, Registrations: n.serviceRegistrations})
		if n.floor != nil {
			deps.Facts = append(deps.Facts, n.floor.Facts)
		}
		links := n.openLinkGuard()
		deps.CheckLinks, deps.Metrics, deps.Facts = links.CheckReady, append(deps.Metrics, links.WriteMetrics), append(deps.Facts, links.Facts)
	}
	if n.deps.NotApplied != nil {
		deps.Facts = append(deps.Facts, func() func(*doctor.Facts) {
			return func(f *doctor.Facts) { f.Ignored = append(f.Ignored, n.deps.NotApplied()...) }
		})
	}
	n.health = health.New(health.Config{
		NodeID: n.id.Number, Limits: n.cfg.Limits, PublicMetrics: n.cfg.PublicMetrics, Witness: n.cfg.Witness != nil,
		Ignored: slices.Concat(n.cfg.Ignored, zkconfig.Ignored(n.cfg.zooCfg(), n.id.Strict)),
	}, deps)

	// A node configured by zoo.cfg behaves like ZooKeeper, and sends no mDNS announcements.
	cfg := endpoints.Config{NodeID: n.id.Number, Name: cluster.NodeName(unique), Silent: n.cfg.zooCfg() != nil}
	if n.cfg.Kafka != nil {
		cfg.KafkaSettings = n.cfg.Kafka.Settings
	}
	n.endpoints = endpoints.New(cfg, endpoints.Deps{
		Cluster: n.cluster, Broker: n.broker, ZooKeeper: n.zookeeper, Link: n.linkListener, Policy: &n.policy,
		Addresses: n.Addresses, Conditions: n.health.Conditions, Networks: n.deps.Networks, Services: n.listeners,
	})
	n.guardReset()
	return nil
}

// guardReset keeps a machine with the image from erasing a node that its cluster needs.
func (n *Node) guardReset() {
	machine := n.deps.Appliance
	if machine == nil || machine.OnReset == nil {
		return
	}
	machine.OnReset(func() status.Membership {
		ctx, cancel := context.WithTimeout(context.Background(), metastore.RequestTimeout)
		defer cancel()
		m := status.Membership{Needed: n.restartLock().CheckErasable(ctx), Secured: n.policy.Get().Active()}
		if c, err := n.store.Servers(); err == nil {
			if _, member := c.Server(int64(n.id.Number)); member {
				m.Members = len(c.Servers)
			}
		}
		if m.Members == 1 {
			m.Needed = nil // removed members stay in the status for a while
		}
		if secret, ok := n.cluster.LastSecret(); ok && m.Members > 0 {
			m.Secret = secret.Text()
		}
		return m
	})
	n.onClose("reset check", func() error { machine.OnReset(nil); return nil })
}

func (n *Node) restartLock() *restart.Lock {
	l := &restart.Lock{NodeID: n.id.Number, Standalone: n.link == nil, Store: n.store, Status: n.cluster.AwaitStatus, CheckReady: n.health.CheckReady}
	if n.broker != nil {
		l.Catalog = n.broker.Catalog
	}
	return l
}

// AcquireRestartLock blocks until this node may restart, by acquiring the cluster-wide lock that
// makes nodes restart one at a time. If the context ends first, it returns the context's cause. The
// report callback is called whenever the reason for waiting changes.
func (n *Node) AcquireRestartLock(ctx context.Context, report func(why string)) error {
	return n.restartLock().Acquire(ctx, report)
}

// ReleaseRestartLock releases the lock of a rolling restart once this node is ready and all its
// replicas are in sync. It returns early if this node does not hold the lock, if the lock expires,
// or if the context ends.
func (n *Node) ReleaseRestartLock(ctx context.Context) { n.restartLock().Release(ctx) }

// Presence returns the node's name on the LAN and its mDNS announcements. Listeners that are bound
// to loopback are left out, and a node that is configured by a zoo.cfg announces nothing.
func (n *Node) Presence() (name string, services []discovery.Service) {
	return n.endpoints.Announcements()
}
