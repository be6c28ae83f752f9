package node

import (
	"fmt"
	"path"

	"cairn/engine/control/accounts"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/cluster"
	"cairn/engine/control/metastore"
	"cairn/engine/control/zkconfig"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/spool"
	"cairn/engine/kafka/catalog"
	"cairn/engine/services"
)

// openSpool sets up backup and restore. A backup holds the clients' znodes, and can also include
// the subtrees listed here: Kafka ACLs, quotas and users.
func (n *Node) openSpool() (err error) {
	hasUsers := func() bool { return n.accounts.Users.Any() }
	n.spool, err = spool.Open(spool.Config{
		FS: n.deps.FS, Dir: path.Join(n.cfg.Data, spoolDir), TreeBytesMax: n.cfg.Limits.ZooKeeper.TreeBytesMax,
		Ensemble: func() *ensemble.Ensemble { return n.ensemble },
		Subtrees: []spool.Subtree{
			{Path: catalog.ACLsPath, Guarded: hasUsers}, {Path: catalog.QuotasPath},
			{Path: accounts.UsersPath, Users: true, Guarded: hasUsers},
		},
	})
	if err == nil {
		n.onClose("backups and restores", n.spool.Close)
	}
	return err
}

// openEnsemble opens the replicated tree. It creates the cluster manager first, because the
// ensemble calls the manager while opening.
func (n *Node) openEnsemble() error {
	n.cluster = cluster.New(
		cluster.Config{
			NodeID: n.id.Number, Ensemble: n.cfg.Ensemble, State: n.membership, ZooCfg: n.cfg.zooCfg() != nil,
			Key: n.key, Secret: n.cfg.Secret, Advertise: n.cfg.LinkAdvertise, Expect: n.cfg.Expect,
		},
		cluster.Deps{
			Machine: n.machine(), Clock: n.deps.Clock, Link: n.link, Networks: n.deps.Networks,
			Find: n.deps.Find, FindMachines: n.deps.FindMachines, CheckUnused: n.checkUnused,
		})
	deps := n.ensembleDeps()
	deps.Rack, deps.Paused, deps.Duty = metastore.RackIn, metastore.PausedIn, metastore.DutyIn
	if n.link != nil {
		deps.Transport, deps.Request = n.raft, n.raft.RequestAsync
		deps.Peers, deps.Named = n.applyServers, n.cluster.SetEnsembleID
	}
	e, err := ensemble.Open(n.ensembleConfig(), deps)
	if err != nil {
		return fmt.Errorf("znodes: %w", err)
	}
	n.ensemble, n.store = e, metastore.New(e)
	n.onClose("ensemble repair", func() error { return n.cluster.Repair(n.ensembleConfig(), n.ensembleDeps()) })
	n.onClose("ensemble", e.Close)
	if n.link != nil {
		n.onClose("leadership", n.store.Resign)
		n.raft.SetEnsemble(e)
	}
	if err := n.cluster.Attach(e); err != nil {
		return fmt.Errorf("znodes: %w", err)
	}
	n.onClose("cluster manager", n.cluster.Close)
	return nil
}

func (n *Node) ensembleConfig() ensemble.Config {
	cfg := ensemble.Config{Dir: path.Join(n.cfg.Data, ensembleDir), NodeID: uint64(n.id.Number), Limits: n.cfg.Limits.ZooKeeper, Build: n.cfg.Version}
	if e := n.cfg.Ensemble; e != nil {
		cfg.Voters, cfg.Learners, cfg.Servers, cfg.Admit = e.Voters, e.Learners, e.Servers, e.Admit
		cfg.Origin = quorum.Origin{HTTPData: n.id.HTTPData, NetworkRule: n.id.NetworkRule}
	}
	cfg.NoBroker = n.cfg.Kafka == nil
	if n.cfg.ZooKeeper != nil {
		cfg.ClientAddress = n.cfg.ZooKeeper.Listen
	}
	if f := n.cfg.zooCfg(); f != nil {
		zkconfig.ApplyToEnsemble(&cfg, f)
	}
	if n.cfg.adjust.Ensemble != nil {
		n.cfg.adjust.Ensemble(&cfg)
	}
	return cfg
}

func (n *Node) ensembleDeps() ensemble.Deps {
	return ensemble.Deps{
		Runtime: n.deps.Runtime, FS: n.deps.FS, Syncer: n.syncer, Observer: n.deps.Observer, Random: n.deps.Random, UpdateKept: n.deps.UpdateKept,
		Advance: services.Advance,
	}
}

// applyServers passes the ensemble's configuration to the cluster manager, and moves this node's
// listeners if a reconfiguration has changed its addresses. It runs on the ensemble's goroutine and
// does not block.
func (n *Node) applyServers(c quorum.Config, changed bool) {
	n.cluster.SetServers(c, changed)
	e := n.cfg.Ensemble
	if !changed || e.Static {
		return
	}
	initial, _ := e.Servers.Server(int64(e.NodeID))
	current, ok := c.Server(int64(e.NodeID))
	if !ok {
		return // the node was removed; its listeners stay where they are
	}
	if n.linkListener != nil && n.cfg.LinkAdvertise == "" { // an advertised address need not be local
		n.linkListener.MoveTo(formation.Moved(e.Listen, initial.PeerAddress(), current.PeerAddress()))
	}
	if n.zookeeper != nil {
		n.zookeeper.MoveTo(formation.Moved(n.cfg.ZooKeeper.Listen, initial.ClientAddress, current.ClientAddress))
	}
}

func (n *Node) checkUnused() error {
	return cluster.CheckUnused(n.ensemble, n.spool, func() string { return services.UnusedTopic(n.ensemble, n.deps.FS, n.cfg.Data) })
}
