package node

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"cairn/engine/broker"
	"cairn/engine/control/bootstrap"
	"cairn/engine/control/cluster"
	"cairn/engine/control/clustertime"
	"cairn/engine/control/floor"
	"cairn/engine/control/security"
	"cairn/engine/control/zkconfig"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/datadir"
	"cairn/engine/storage/smallfile"
	"cairn/platform/identity"
	"cairn/platform/probe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// Subdirectories of the data directory.
const (
	ensembleDir = "ensemble" // the raft log and snapshots
	spoolDir    = "spool"    // temporary files of backups and restores
)

// smallFiles are the small metadata files in the data directory that have a checksummed copy. These
// files and ensembleDir are called the node's own files, as opposed to the files in Kafka log
// directories.
var smallFiles = []smallfile.File{
	datadir.Protected, cluster.KeyFile, cluster.StateFile, bootstrap.Protected, security.File,
	{Name: probe.Kept, BytesMax: 1 << 20, Validate: probe.ValidateKept, Remedy: "delete the file and run `cairn probe` again"},
}

// checkDataDir fails if the data directory is missing and zoo.cfg forbids creating it.
func (n *Node) checkDataDir() error {
	dir := zkconfig.RequiredDir(n.cfg.zooCfg())
	if dir == "" {
		return nil
	}
	if _, err := n.deps.FS.Stat(dir); err != nil {
		return fmt.Errorf("data directory %s: %w; cairn does not create it, because datadir.autocreate is false", dir, err)
	}
	return nil
}

// openData locks the data directory, and loads the node's membership, identity and key from it.
func (n *Node) openData() error {
	if err := datadir.Make(n.deps.FS, n.cfg.Data); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	lock, err := n.deps.FS.Lock(path.Join(n.cfg.Data, "lock"))
	if err != nil {
		if errors.Is(err, vfs.ErrLocked) {
			return fmt.Errorf("data directory %s is in use by another cairn process: stop that process, or give another directory with --data: %w", n.cfg.Data, err)
		}
		return fmt.Errorf("lock the data directory: %w", err)
	}
	n.onClose("data lock", lock.Close)
	n.files = smallfile.NewDir(n.deps.FS, n.cfg.Data, n.deps.Observer.Log)
	// Verify repairs corrupt files where it can. If it cannot, reading the file fails below.
	n.files.Verify(smallFiles...)
	if err := n.loadMembership(); err != nil {
		return err
	}
	id := int32(1)
	if n.cfg.Ensemble != nil {
		id = int32(n.cfg.Ensemble.NodeID)
	}
	n.id, err = datadir.ReadOrMake(n.deps.FS, n.cfg.Data, id)
	if n.id.Strict = n.id.Strict || n.cfg.EnforceSettings; err != nil {
		return err
	}
	if n.cfg.Ensemble != nil {
		if n.id.Number != id {
			return wrongDirError(n.cfg.Data, n.id.Number, id)
		}
		if n.key, err = identity.ReadOrMake(n.deps.FS, n.cfg.Data, n.deps.Random); err != nil {
			return err
		}
	}
	n.files.Verify(smallFiles...) // creates the checksummed copies of new files
	return n.openSyncer()
}

func wrongDirError(dir string, owner, configured int32) error {
	return fmt.Errorf("data directory %s belongs to node %d, but this node is configured as node %d: give each node its own directory", dir, owner, configured)
}

// loadMembership applies cluster.json, unless the settings already name the members.
func (n *Node) loadMembership() (err error) {
	if n.cfg.Ensemble != nil || n.cfg.zooCfg() != nil {
		return nil
	}
	if n.membership, err = n.machine().Load(n.isUsed); err != nil {
		return err
	}
	n.cfg.Ensemble = n.membership.Ensemble
	if n.membership.Membership.Copy { // a node on a cloned disk serves no clients
		n.cfg.Kafka, n.cfg.ZooKeeper = nil, nil
	}
	return nil
}

// machine returns the data directory and dependencies that package cluster needs to join a cluster.
func (n *Node) machine() *cluster.Machine {
	m := &cluster.Machine{
		Dir: n.cfg.Data, Files: n.files, EnsembleDir: ensembleDir, DataNames: []string{broker.TopicsDir, spoolDir, datadir.File, clustertime.FileName, clustertime.ProgressName, floor.FileName},
		Version: n.cfg.Version, Security: n.securitySettings(), FS: n.deps.FS, Random: n.deps.Random, Dial: n.deps.Dial, Log: n.deps.Observer.Log,
	}
	if n.deps.Link == nil {
		m.CheckPeers = floor.CheckPeers
	}
	return m
}

func (n *Node) openSyncer() error {
	n.syncer = syncer.New(n.deps.Runtime, syncer.Config{Name: "data", Observer: n.deps.Observer})
	n.onClose("syncer", func() error { n.syncer.Close(); return nil })
	return nil
}

// verifyOwnFiles reads the files outside the Kafka log directories from disk, and starts repairing
// any that are corrupt. It does not block. The done callback is called once, on any goroutine, and
// must not block.
func (n *Node) verifyOwnFiles(done func(damage.Result)) {
	n.ensemble.Verify(func() damage.Result { return n.files.Verify(smallFiles...) }, done)
}

// ownDamage lists current and recently repaired corruption outside the Kafka log directories.
func (n *Node) ownDamage() []damage.Report {
	return slices.Concat(n.files.Reports(), n.ensemble.Damage())
}
