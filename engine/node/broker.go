package node

import (
	"errors"
	"time"

	"cairn/engine/broker"
	"cairn/engine/control/bind"
	"cairn/engine/control/endpoints"
	"cairn/engine/control/hostmon"
	"cairn/platform/clock"
)

func (n *Node) openBroker() error {
	if n.cfg.Kafka == nil {
		return nil
	}
	cfg := broker.Config{
		ID: n.id.Number, ClusterID: n.id.Cluster, Data: n.cfg.Data, Operator: *n.cfg.Kafka, Strict: n.id.Strict,
		Limits: n.cfg.Limits, CPUs: n.cfg.CPUs, PeerHost: n.cluster.PeerHost, Adjust: n.cfg.adjust.Broker, SlowRequests: n.cfg.SlowRequests,
	}
	// If the nodes' addresses may change at runtime, the host in the settings may be outdated, so
	// the broker is given that host only when addresses are fixed.
	if e := n.cfg.Ensemble; e != nil && !n.cluster.TracksAddresses() {
		own, _ := e.Servers.Server(int64(e.NodeID))
		cfg.Host = own.Host
	}
	if n.cfg.FloatingIP.IsValid() && n.deps.Networks != nil {
		cfg.FixedHost = endpoints.FixedHost(n.cfg.FloatingIP, n.deps.Networks)
	}
	if n.deps.Image {
		cfg.FlashLifeYears = hostmon.DefaultLifeYears(n.deps.Host, n.cfg.Data)
	}
	n.tree = n.store.CatalogTree()
	ca := n.accounts.CA
	b, err := broker.Open(cfg, broker.Deps{
		Runtime: n.deps.Runtime, Clock: n.deps.Clock, FS: n.deps.FS, Observer: n.deps.Observer, Random: n.deps.Random, Listen: bind.WithRareProbes(n.claims.Wrap(n.deps.Listen)),
		Dial: n.deps.Dial, Syncer: n.syncer, Tree: n.tree, Follows: n.tree.Start, Serving: n.ensemble.Serving, Quorum: n.store.DescribeQuorum(n.cluster.Status),
		GoodClock: clock.Now.Known, KeptClock: func(clock.Now) bool { return n.clockSynchronised() }, EarliestTime: n.time.Earliest,
		Peers: n.brokers, Removed: n.store.BrokerGone, ReadZnode: n.store.Read, Users: n.accounts.Users, Policy: &n.policy, IsOperator: n.isOperator, Tokens: n.accounts.Tokens, UpdateKept: n.deps.UpdateKept,
		Certificates: broker.Certificates{Own: ca.NodeCertificate, Authority: ca.Authority, Want: ca.Request}, Logins: n.logins, TimeoutFactor: n.ensemble.TimeoutFactor,
		Features: n.features.Nodes, Resign: n.ensemble.Resign, ReachedAt: func() time.Duration { return n.ensemble.Status().ReachedAt },
		RolledBack: func() bool { return n.ensemble.Status().RolledBack },
	})
	if listenErr := (*broker.ListenError)(nil); errors.As(err, &listenErr) {
		return &ListenError{"kafka-listen", listenErr.Address, listenErr.Err}
	}
	if err != nil {
		return err
	}
	n.broker = b
	n.recordOwner("")
	n.ensemble.OnLease(broker.ServerOf(b).SetLease)
	n.onClose("broker", b.Close)
	return nil
}
