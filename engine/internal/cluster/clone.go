package cluster

import (
	"context"
	"errors"
	"path"
	"time"

	"cairn/engine/formation"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// A node that runs on a cloned disk has the same key as the original. The other members accept
// whichever of the two connected first. The later one then does the following:
//
//  1. It marks itself as a clone in cluster.json (formation.Place.Copy) and restarts. From then on
//     it neither uses that key nor serves clients.
//  2. It generates a new key and joins the cluster as a new node.
//  3. It restarts again and moves its old data aside.
const (
	// duplicateGrace is how long other members must report a duplicate key before this node acts.
	// They may briefly still see the connection of a process that has just exited.
	duplicateGrace = 3 * time.Second
	// rejoinBackoff is the delay between a clone's attempts to join as a new node.
	rejoinBackoff = 30 * time.Second

	// cloneDataDir is the directory to which a clone moves its old data, for an operator to
	// inspect.
	cloneDataDir = "aside-copy"
	// nextKeyDir holds the clone's new key until the clone has joined.
	nextKeyDir = "next"
)

// ErrClone explains why a clone does not serve clients.
var ErrClone = errors.New("this node's disk is a copy of another running node's disk, and the node cannot rejoin automatically: " +
	"stop it, give it an empty data directory, and run `cairn join`")

// IsClone reports whether this node started as a known clone of another node.
func (m *Manager) IsClone() bool { return m.cfg.State.Place.Copy }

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
		if err := m.updatePlace(func(p *formation.Place) { p.Copy = true }); err != nil {
			m.log.Error("this node's disk is a copy of another node's disk, and recording that in cluster.json failed", "error", err)
			return
		}
		m.restartNeeded.Store(true)
	}
}

// rejoin joins the cluster with a new key, trying each known address of each member.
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
			err := machine.joinWithKey(ctx, key, Joining{Address: address, Port: m.ownServer().PeerPort, Listen: m.place.Listen}, secret)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// setCloneAside completes a clone's rejoin: it moves the named entries of the data directory to
// cloneDataDir and installs the new key. It reports whether the node was a clone. It is safe to
// repeat after a crash.
func (m *Machine) setCloneAside(names []string) (clone bool, err error) {
	fs, aside := m.FS, m.path(cloneDataDir)
	nextKey := path.Join(m.Dir, nextKeyDir, identity.File)
	if _, err := fs.Stat(nextKey); err != nil {
		if errors.Is(err, vfs.ErrNotExist) {
			err = nil // not a clone, or this step is already complete
		}
		return false, err
	}
	if _, err := fs.Stat(m.path(m.EnsembleDir)); err == nil { // otherwise an earlier attempt has moved it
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
