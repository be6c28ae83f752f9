package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"cairn/engine/broker"
	"cairn/engine/control/cluster"
	"cairn/engine/control/metastore"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/datadir"
	"cairn/engine/storage/ownership"
	"cairn/platform/vfs"
)

// clusterIDWait is how long a new member waits for a quorum, to learn whether it owns a log directory.
const clusterIDWait = 2 * time.Minute

// logDirs returns the log directories. The broker reports an invalid list.
func (c *Config) logDirs() []string {
	if c.Kafka == nil {
		return nil
	}
	if dirs, err := settings.LogDirsOf(c.Kafka.Settings); len(dirs) > 0 || err != nil {
		return dirs
	}
	return []string{path.Join(c.Data, broker.TopicsDir)}
}

// checkSystem must precede the first write.
func (n *Node) checkSystem() error {
	err := ownership.CheckSystem(n.deps.FS, n.cfg.Data, n.cfg.logDirs())
	if err == nil && !n.mayBeMember() && !n.hasFile(ensembleDir) && !n.hasFile(datadir.File) {
		return n.checkOtherLogDirs(ownership.CheckUnused)
	}
	return err
}

func (n *Node) hasFile(name string) bool {
	_, err := n.deps.FS.Stat(path.Join(n.cfg.Data, name))
	return !errors.Is(err, fs.ErrNotExist)
}

func (n *Node) mayBeMember() bool {
	return n.cfg.Ensemble != nil || n.cfg.Secret != nil || n.hasFile(cluster.StateFile.Name)
}

func (n *Node) checkOwner(clusterID string) error {
	return n.checkOtherLogDirs(ownership.Owner{Node: n.id.Cluster, Cluster: clusterID}.Check)
}

// checkOtherLogDirs skips the default log directory, which belongs to the data directory around it.
func (n *Node) checkOtherLogDirs(check func(vfs.FS, string) error) (err error) {
	for _, dir := range n.cfg.logDirs() {
		if dir != path.Join(n.cfg.Data, broker.TopicsDir) {
			err = errors.Join(err, check(n.deps.FS, dir))
		}
	}
	return err
}

// claimLogDirs runs before the broker opens. It waits for the ensemble only if another data directory
// has used a log directory, as after the replacement of the system disk.
func (n *Node) claimLogDirs() error {
	if err := n.checkOwner(""); err != nil {
		n.deps.Observer.Log.Info("waiting for a quorum, to check that the log directories belong to this cluster")
		synced := make(chan error, 1)
		n.ensemble.ReadIndex(func(_ uint64, err error) { synced <- err })
		select {
		case err := <-synced:
			if err != nil {
				return err
			}
		case <-time.After(clusterIDWait):
			return fmt.Errorf("start the other nodes first; without a quorum, this node must assume that %w", err)
		}
		s := cmp.Or(metastore.New(n.ensemble).ReadCatalog(n.id.Number), &catalog.Snapshot{})
		if err := n.checkOwner(s.ClusterID); err != nil {
			return err
		}
	}
	for _, dir := range n.cfg.logDirs() {
		if err := (ownership.Owner{Node: n.id.Cluster}).Reset(n.deps.FS, dir); err != nil {
			return err
		}
	}
	return nil
}

// recordOwner tolerates a full or failed disk. The next start tries again.
func (n *Node) recordOwner(clusterID string) {
	for _, dir := range n.cfg.logDirs() {
		if err := (ownership.Owner{Node: n.id.Cluster, Cluster: clusterID}).Record(n.deps.FS, dir); err != nil {
			n.deps.Observer.Log.Warn("cannot record the owner of a log directory", "error", err)
		}
	}
}
