package cluster

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/control/bootstrap"
	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/datadir"
	"cairn/platform/vfs"
)

// A node that joins with the address of an offline member is that member's machine with a new disk,
// or its replacement. The member that admits the new node marks the old node as draining, so the
// controller re-creates its replicas at once. The old node stays a member until it has no replicas,
// so a partition whose only copy is on the old disk can still be recovered. Nothing on that disk is
// deleted, and the old node cancels the drain if it returns in time.
//
// Without link-advertise, DHCP may have given the address to an additional machine. The replacement
// is then provisional: the old node stays a member for provisionalTime after nothing depends on it.
const (
	provisionalTime = time.Hour
	// provisionalSuffix follows the new node's ID in the drain znode. Older releases then read no
	// ID, and never remove the old node.
	provisionalSuffix = " provisional"
)

// replaceHolder marks the offline member that has a joining node's address as replaced by that
// node.
func (m *Manager) replaceHolder(ctx context.Context, c quorum.Config, joining quorum.Server, provisional bool) error {
	old, ok := holderOf(c, joining)
	if !ok {
		return nil
	}
	successor := strconv.FormatInt(joining.ID, 10)
	if provisional {
		if online, err := m.isOnline(ctx, old); err != nil || online {
			return err
		}
		successor += provisionalSuffix
	}
	m.log.Info("a new node replaces an offline node that had the same address", "old", old, "new", joining.ID, "address", joining.PeerAddress())
	return m.store.WriteIdempotent(ctx, metastore.Upsert(drainPath(old), []byte(successor))...)
}

// replaced describes the members that have a replacement. It omits what it cannot read.
func (m *Manager) replaced() (list []doctor.Replacement) {
	drains, _ := m.drains()
	for _, old := range slices.Sorted(maps.Keys(drains)) {
		if h, err := m.holdingOf(old); err == nil && drains[old] != 0 {
			list = append(list, doctor.Replacement{Old: int32(old), New: int32(drains[old]), Replicas: h.replicas})
		}
	}
	return list
}

// checkAddressFree returns an error if another member is online at the given server's address.
func (m *Manager) checkAddressFree(ctx context.Context, c quorum.Config, s quorum.Server) error {
	holder, ok := holderOf(c, s)
	if !ok {
		return nil
	}
	online, err := m.isOnline(ctx, holder)
	if err == nil && online {
		err = fmt.Errorf("node %d is online and advertises %s: give each node its own link-advertise", holder, s.PeerAddress())
	}
	return err
}

// holderOf returns the other member that the configuration lists at a server's address.
func holderOf(c quorum.Config, s quorum.Server) (node int64, ok bool) {
	for _, o := range c.Servers {
		if o.ID != s.ID && o.Host == s.Host && o.PeerPort == s.PeerPort {
			return o.ID, true
		}
	}
	return 0, false
}

func (m *Manager) isOnline(ctx context.Context, node int64) (bool, error) {
	status, err := m.AwaitStatus(ctx)
	for _, member := range status.Members {
		if int64(member.Server) == node {
			return member.Alive, err
		}
	}
	return false, err
}

// Predecessor is an offline member whose place this node is taking.
type Predecessor struct {
	Node  int32
	Votes bool
}

// Predecessors returns the members that this node has replaced, and that have not been removed yet.
// It includes those whose replacement was replaced in turn.
func (m *Manager) Predecessors() (list []Predecessor, err error) {
	drains, err := m.drains()
	if err != nil || len(drains) == 0 {
		return nil, err
	}
	c, err := m.store.Servers()
	voters := m.ensemble.Status().Voters // raft's voters change after the configuration
	for _, old := range slices.Sorted(maps.Keys(drains)) {
		s, member := c.Server(old)
		votes := member && !s.Observer || slices.Contains(voters, uint64(old))
		// A replacement has a higher ID than the node that it replaces, so the chain ends.
		for node := old; drains[node] > node; node = drains[node] {
			if drains[node] == int64(m.cfg.NodeID) && (member || votes) {
				list = append(list, Predecessor{int32(old), votes})
			}
		}
	}
	return list, err
}

// tendDrains runs periodically while the cluster has a leader. The next run retries what fails.
func (m *Manager) tendDrains(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	err := m.cancelEarlierDrain(ctx)
	if s := m.ensemble.Status(); err == nil && s.Leader == s.NodeID {
		err = m.retireDrained(ctx)
	}
	if err != nil {
		m.log.Debug("cannot complete a drain yet", "error", err)
	}
}

// retireDrained runs on the raft leader. It takes one step for each draining node.
func (m *Manager) retireDrained(ctx context.Context) error {
	drains, err := m.drains()
	maps.DeleteFunc(m.dispensableSince, func(node int64, _ time.Duration) bool { return drains[node] == 0 })
	if err != nil || len(drains) == 0 {
		return err
	}
	c, err := m.store.Servers()
	if err != nil {
		return err
	}
	for _, node := range slices.Sorted(maps.Keys(drains)) {
		s, member := c.Server(node)
		switch {
		case !member:
			err = m.forgetNode(ctx, node)
		case drains[node] != 0:
			err = m.tendReplaced(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tendReplaced removes a replaced node from the ensemble once it is offline, does not vote and has
// no replicas. It cancels a provisional replacement if the node is online.
func (m *Manager) tendReplaced(ctx context.Context, s quorum.Server) error {
	node := s.ID
	mark, err := m.store.Read(drainPath(node))
	if err != nil {
		return err
	}
	provisional := strings.HasSuffix(string(mark), provisionalSuffix)
	online, err := m.isOnline(ctx, node)
	if err == nil && online && provisional {
		return m.unmarkDrain(ctx, node)
	}
	if err != nil || online || !s.Observer {
		return err
	}
	if h, err := m.holdingOf(node); err != nil || h.replicas > 0 {
		return err
	}
	now := m.deps.Clock.Now().Mono
	if _, ok := m.dispensableSince[node]; !ok {
		m.dispensableSince[node] = now
	}
	if provisional && now-m.dispensableSince[node] < provisionalTime {
		return nil
	}
	m.log.Info("removing a replaced node, because its replicas have been re-created", "node", node)
	return m.store.Reconfigure(jute.ReconfigRequest{Leaving: strconv.FormatInt(node, 10), CurConfigID: -1})
}

// forgetNode revokes the key of a drained node that has been removed. It deletes the node's drain
// znode only after the broker's registration has expired, or the broker could get new replicas.
func (m *Manager) forgetNode(ctx context.Context, node int64) error {
	id := strconv.FormatInt(node, 10)
	key, err := m.store.Read(keyPath(id))
	if err != nil {
		return err
	}
	if string(key) != keyRevoked {
		// Its published addresses are cleared too, because other nodes may get them.
		return m.store.WriteIdempotent(ctx, append(revokeKeyOps(id), metastore.Upsert(path.Join(addressesPath, id), nil)...)...)
	}
	if registration, err := m.store.Read(catalog.BrokerPath(int32(node))); err != nil || registration != nil {
		return err
	}
	return m.unmarkDrain(ctx, node)
}

// forgetCluster deletes the data and the key of a node that has left its cluster. It deletes
// cluster.json last, so that a start after a crash repeats the other steps.
func (m *Machine) forgetCluster() error {
	m.Log.Info("deleting the data of this node's former membership, because the node was drained and has left its cluster")
	for _, name := range append([]string{m.EnsembleDir, KeyFile.Name, bootstrap.File}, m.DataNames...) {
		if err := vfs.RemoveAll(m.FS, m.path(name)); err != nil {
			return err
		}
	}
	if err := m.FS.SyncDir(m.Dir); err != nil {
		return err
	}
	if err := m.FS.Remove(m.path(StateFile.Name)); err != nil {
		return err
	}
	m.Files.Verify(StateFile, KeyFile, bootstrap.Protected, datadir.Protected) // deletes their copies
	return m.FS.SyncDir(m.Dir)
}
