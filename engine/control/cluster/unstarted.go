package cluster

import (
	"context"
	"slices"
	"strconv"

	"cairn/engine/ensemble/jute"
	"cairn/platform/identity"
)

// revokeBatchMax limits the number of keys that one transaction revokes.
const revokeBatchMax = 100

// Unstarted returns the IDs of the nodes that have a valid key but are not members. Such a node has
// joined with the join secret and has not started since. It needs no secret to become a member.
func (m *Manager) Unstarted() ([]uint64, error) {
	if m.Standalone() {
		return nil, nil
	}
	a, err := m.LookUp(identity.Public{}) // only the keys and the members are needed
	if err != nil {
		return nil, err
	}
	var nodes []uint64
	for node, text := range a.Keys {
		var key identity.Public
		if _, member := a.Servers.Server(int64(node)); !member && key.UnmarshalText([]byte(text)) == nil {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes, nil
}

// revokeUnstarted revokes the keys of the nodes that Unstarted lists, and returns their IDs. Call it
// after replacing the join secret, so that no further node can join with the old secret.
func (m *Manager) revokeUnstarted(ctx context.Context) ([]uint64, error) {
	if err := m.store.Sync(ctx); err != nil {
		return nil, err
	}
	nodes, err := m.Unstarted()
	if err != nil {
		return nil, err
	}
	for batch := range slices.Chunk(nodes, revokeBatchMax) {
		var ops []jute.Op
		for _, node := range batch {
			ops = append(ops, revokeKeyOps(strconv.FormatUint(node, 10))...)
		}
		if err := m.store.WriteIdempotent(ctx, ops...); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}
