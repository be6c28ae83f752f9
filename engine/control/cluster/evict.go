package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"cairn/engine/control/accounts"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
)

// ErrEvictSelf is returned by Evict when asked to evict the local node. Eviction revokes the node's
// key first, and without a valid key this node could not ask the others to remove it from the
// ensemble.
var ErrEvictSelf = errors.New("a node cannot evict itself: run this command on another node")

// Evict removes a node that may be compromised. It revokes the node's key and rotates the join
// secret first, and then removes the node from the ensemble. If the node is the leader, the others
// elect a new leader between these steps. Finally, it requests a new key for session passwords.
//
// Evict also revokes the keys of the other nodes that Unstarted lists, and returns their IDs. A
// thief could have added those nodes with the old join secret.
func (m *Manager) Evict(ctx context.Context, node uint64) (unstarted []uint64, err error) {
	if node == uint64(m.cfg.NodeID) {
		return nil, ErrEvictSelf
	}
	if err := m.checkQuorumWithout(ctx, node); err != nil {
		return nil, err
	}
	id := strconv.FormatUint(node, 10)
	if _, err := m.RotateSecret(ctx, id); errors.Is(err, errNoSecret) && m.cfg.ZooCfg {
		return nil, fmt.Errorf("a cluster that zoo.cfg defines has no join secret to replace: run `cairn cluster remove %d`, which revokes the node's key", node)
	} else if err != nil {
		return nil, err
	}
	if unstarted, err = m.revokeUnstarted(ctx); err != nil {
		return nil, fmt.Errorf("the key of node %d is revoked and the join secret is replaced, but the eviction is incomplete; repeat the command: %w", node, err)
	}
	err = m.store.Retry(ctx, func() error { return m.store.Reconfigure(jute.ReconfigRequest{Leaving: id, CurConfigID: -1}) })
	if err != nil {
		return nil, fmt.Errorf("the key of node %d is revoked and the join secret is replaced, but the node may still be listed in the cluster; if so, repeat the command: %w", node, err)
	}
	if err := m.store.WriteIdempotent(ctx, accounts.RequestSessionKeyOps()...); err != nil {
		return nil, fmt.Errorf("node %d is evicted, but the key of ZooKeeper's session passwords may be unchanged; `cairn security rotate-ca` replaces it: %w", node, err)
	}
	return unstarted, nil
}

// Secrets describes the credentials that every node stores, and that an evicted node still has.
func (m *Manager) Secrets() accounts.Secrets { return m.accounts.Secrets() }

// Reconfigure changes the ensemble's membership, and then revokes the keys of the nodes that left and
// requests a new key for session passwords. If the second step fails, repeating the request completes it.
func (m *Manager) Reconfigure(ctx context.Context, request jute.ReconfigRequest) error {
	if err := m.store.ReconfigureOnce(ctx, request); err != nil {
		return err
	}
	var ops []jute.Op
	for _, node := range strings.FieldsFunc(request.Leaving, func(r rune) bool { return r == ',' || r == ' ' }) {
		if _, err := strconv.ParseUint(node, 10, 32); err == nil {
			ops = append(ops, revokeKeyOps(node)...)
		}
	}
	if len(ops) == 0 || m.deps.Link == nil {
		return nil
	}
	return m.store.WriteIdempotent(ctx, append(ops, accounts.RequestSessionKeyOps()...)...)
}

// checkQuorumWithout returns an error unless the online nodes form a quorum without the given node.
// Eviction revokes that node's key first. If the rest were not a quorum, the cluster could then
// commit nothing, not even the node's removal.
func (m *Manager) checkQuorumWithout(ctx context.Context, node uint64) error {
	if err := m.store.Sync(ctx); err != nil { // a new leader may not have applied the last removal yet
		return err
	}
	c, err := m.store.Servers()
	if err != nil {
		return err
	}
	majority := false
	Recheck(ctx, func() bool {
		var status ensemble.Cluster
		status, err = m.AwaitStatus(ctx)
		majority = err == nil && majorityWithout(c, status, node)
		return majority
	})
	if err == nil && !majority {
		err = fmt.Errorf("without node %d, too few voters would be online for a quorum: start the offline nodes first, or remove the node with `cairn cluster remove %d`", node, node)
	}
	return err
}

// majorityWithout reports whether a quorum would remain online without the given node. It checks
// both the configured voters and raft's current voters. The two sets differ briefly after a
// reconfiguration, and a new leader may not have applied the last reconfiguration yet.
func majorityWithout(c quorum.Config, status ensemble.Cluster, node uint64) bool {
	configuredOnline, votersOnline, voters := 0, 0, 0
	for _, m := range status.Members {
		online := m.Alive && m.Server != node
		if s, ok := c.Server(int64(m.Server)); ok && !s.Observer && online {
			configuredOnline++
		}
		if m.State == "leader" || m.State == "follower" {
			voters++
			if online {
				votersOnline++
			}
		}
	}
	return configuredOnline >= quorum.Majority(c.Participants()) && votersOnline >= quorum.Majority(voters)
}
