package node

import (
	"cairn/engine/control/builddate"
	"cairn/engine/control/zkconfig"
	"cairn/engine/control/zkservice"
	"cairn/engine/storage/datadir"
)

// checkZooKeeperData must precede openData, after which the node is no longer new.
func (n *Node) checkZooKeeperData() error {
	id, err := datadir.Read(n.deps.FS, n.cfg.Data) // openData reports an error
	isNew := err == nil && id.Number == 0
	return zkconfig.CheckZooKeeperData(n.deps.FS, n.cfg.zooCfg(), n.cfg.Data, isNew, n.deps.Observer.Log)
}

// checkZooCfg logs the zoo.cfg settings that cairn ignores. It fails instead if ignoring one would
// weaken durability or security, unless the data directory is not strict (datadir.Identity.Strict).
func (n *Node) checkZooCfg() error {
	return zkconfig.CheckIgnored(n.cfg.zooCfg(), n.id.Strict, n.deps.Observer.Log)
}

// listenZooKeeper opens the ZooKeeper ports. Clients are served after startZooKeeper.
func (n *Node) listenZooKeeper() (err error) {
	if n.cfg.ZooKeeper == nil {
		return nil
	}
	n.zookeeper, err = zkservice.Listen(n.zooKeeperConfig(), n.binder(), n.deps.Observer, func(address string, err error) error {
		return &ListenError{"zookeeper-listen", address, err}
	})
	if err == nil {
		n.onClose("zookeeper listeners", n.zookeeper.Close)
	}
	return err
}

func (n *Node) startZooKeeper() error {
	if n.zookeeper == nil {
		return nil
	}
	n.onClose("zookeeper server", n.zookeeper.Stop)
	return n.zookeeper.Start(zkservice.Deps{
		Ensemble: n.ensemble, Spool: n.spool, Accounts: n.accounts, Clock: n.deps.Clock, Random: n.deps.Random, EarliestTime: n.time.Earliest,
		ClockSynchronised: n.clockSynchronised, DirSizes: zkservice.DirSizes(n.deps.FS, n.ensembleConfig().Dir), Policy: &n.policy,
	})
}

func (n *Node) zooKeeperConfig() zkservice.Config {
	z := n.cfg.ZooKeeper
	return zkservice.Config{
		Listen: z.Listen, Login: z.Login, File: z.File, LinearizableReads: z.LinearizableReads, Strict: n.id.Strict,
		Limits: n.cfg.Limits.ZooKeeper, SlowRequests: n.cfg.SlowRequests, Logins: n.logins,
		NodeID: n.id.Number, DataDir: n.cfg.Data, Built: builddate.Time, Adjust: n.cfg.adjust.ZooKeeper,
	}
}
