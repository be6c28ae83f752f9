package cluster

import (
	"context"
	"errors"
	"path"
	"time"

	"cairn/engine/control/bootstrap/formation"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// A node that runs on a cloned disk has the same key as the original node. The other members accept
// whichever of the two connected first. The node that connected later is treated as the clone, and
// does the following:
//
//  1. It marks itself as a clone in cluster.json (formation.Membership.Copy) and restarts. From
//     then on it neither uses the duplicated key nor serves clients.
//  2. It generates a new key and joins the cluster as a new node.
//  3. It restarts again and moves its old data aside.
const (
	// duplicateGrace is how long other members must keep reporting that this node's key is already
	// in use, before this node concludes that it is a clone. The delay is needed because after a
	// restart, the members may briefly still see the connection of this node's previous process.
	duplicateGrace = 3 * time.Second
	// rejoinBackoff is the delay between the attempts of a node on a cloned disk to join as a new
	// node.
	rejoinBackoff = 30 * time.Second

	// cloneDataDir is the directory to which a node on a cloned disk moves its old data, for an
	// operator to inspect.
	cloneDataDir = "aside-copy"
	// nextKeyDir holds the new key of a node on a cloned disk until that node has joined with it.
	nextKeyDir = "next"
)

// ErrClone explains why a node that runs on a copy of another node's disk does not serve clients.
var ErrClone = errors.New("this node's disk is a copy of another running node's disk, and the node cannot rejoin automatically: " +
	"stop it, give it an empty data directory, and run `cairn join`")

// IsClone reports whether cluster.json, when this node started, marked the node as running on a
// copy of another node's disk.
func (m *Manager) IsClone() bool { return m.cfg.State.Membership.Copy }

// cloneTimers is the state of checkClone between calls. The times are on the monotonic clock.
type cloneTimers struct {
	duplicateSince time.Duration // 0 while no duplicate is reported
	nextRejoin     time.Duration
}

// checkClone detects that this node runs on a cloned disk, and then joins the cluster with a new
// key (steps 1 and 2 at the top of this file). trackAddresses calls it periodically.
func (m *Manager) checkClone(ctx context.Context, t *cloneTimers) {
	now := m.deps.Clock.Now().Mono
	switch {
	case m.IsClone():
		if m.RestartNeeded() || now < t.nextRejoin {
			return
		}
		t.nextRejoin = now + rejoinBackoff
		if err := m.rejoin(ctx); err != nil {
			m.log.Error(ErrClone.Error(), "error", err)
			return
		}
		m.restartNeeded.Store(true)
	case !m.deps.Link.Doubled():
		t.duplicateSince = 0
	case t.duplicateSince == 0:
		t.duplicateSince = now
	case now-t.duplicateSince >= duplicateGrace:
		t.duplicateSince = 0
		if err := m.updateMembership(func(p *formation.Membership) { p.Copy = true }); err != nil {
			m.log.Error("this node's disk is a copy of another node's disk, and recording that in cluster.json failed", "error", err)
			return
		}
		m.restartNeeded.Store(true)
	}
}

// rejoin makes a node on a cloned disk join the cluster as a new node, with a new key. It tries
// each known address of each member.
func (m *Manager) rejoin(ctx context.Context) error {
	secret, ok := m.LastSecret()
	if !ok {
		if m.cfg.Secret == nil {
			return errors.New("this node does not know the join secret")
		}
		secret = *m.cfg.Secret
	}
	machine := m.deps.Machine
	dir := machine.path(nextKeyDir)
	if err := machine.FS.MkdirAll(dir); err != nil {
		return err
	}
	key, err := identity.ReadOrMake(machine.FS, dir, machine.Random)
	if err != nil {
		return err
	}
	var errs []error
	for _, addresses := range m.addresses.peers() {
		for _, address := range addresses {
			err := machine.joinWithKey(ctx, key, Joining{Address: address, Port: m.ownServer().PeerPort, Listen: m.membership.Listen, advertise: m.cfg.Advertise}, secret)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// setCloneAside is the last step for a node on a cloned disk that has joined as a new node. It
// moves the named entries of the data directory to cloneDataDir and installs the node's new key. It
// reports whether the node was such a clone. It is safe to repeat after a crash.
func (m *Machine) setCloneAside(names []string) (clone bool, err error) {
	fs, aside := m.FS, m.path(cloneDataDir)
	nextKey := path.Join(m.Dir, nextKeyDir, identity.File)
	if _, err := fs.Stat(nextKey); err != nil {
		if errors.Is(err, vfs.ErrNotExist) {
			err = nil // not a clone, or this step is already complete
		}
		return false, err
	}
	// If the ensemble's directory is gone, an interrupted attempt has already moved it to
	// cloneDataDir, which must then not be cleared.
	if _, err := fs.Stat(m.path(m.EnsembleDir)); err == nil {
		if err := errors.Join(vfs.RemoveAll(fs, aside), fs.MkdirAll(aside)); err != nil {
			return false, err
		}
	}
	for _, name := range names {
		if err := fs.Rename(m.path(name), path.Join(aside, name)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false, err
		}
	}
	return true, errors.Join(fs.SyncDir(aside), fs.Rename(nextKey, m.path(identity.File)), fs.SyncDir(m.Dir))
}
