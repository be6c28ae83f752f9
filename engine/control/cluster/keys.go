package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"strconv"

	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/link"
	"cairn/platform/identity"
)

const (
	// keysPath has one child znode per node, named by node ID, with the node's public key as text.
	keysPath = "/cairn/keys"
	// tlsOnly is stored as the data of the znode keysPath to mark that the nodes accept only TLS
	// connections from each other.
	tlsOnly = "only"
	// tlsByAddress is stored there instead if the cluster has no secret for new nodes; see
	// link.Keys.ByAddress. Release 6 takes it for no mark, and uses TLS with nodes that demand it.
	tlsByAddress = "address"
	// keyRevoked replaces the key of a node that has left, so that its ID is never reused.
	keyRevoked = "gone"
)

// keyring passes the nodes' public keys from the replicated tree to the link between nodes. After
// the subscription starts, only the ensemble's goroutine uses it.
type keyring struct {
	link    Link
	current link.Keys
	// initial holds the members' public keys that this node received when it joined or bootstrapped
	// its cluster. They stay valid until the replicated tree marks TLS as required. Without them, a
	// node whose tree is still empty would accept plaintext connections from other nodes.
	initial link.Keys
	mark    string // the data of keysPath
}

// apply updates the link's keys when the znodes under keysPath change.
func (k *keyring) apply(b ensemble.Batch) {
	if len(b.Changes) == 0 {
		k.link.SetKeys(k.current) // an empty batch means that the node has not received the tree yet
		return
	}
	next := link.Keys{Of: maps.Clone(k.current.Of)}
	if b.Initial || next.Of == nil {
		next.Of, k.mark = map[uint64]identity.Public{}, ""
	}
	for _, c := range b.Changes {
		deleted := c.Kind == jute.EventNodeDeleted
		if c.Path == keysPath {
			k.mark = string(c.Data)
			if deleted {
				k.mark = ""
			}
			continue
		}
		node, err := strconv.ParseUint(path.Base(c.Path), 10, 32)
		if err != nil {
			continue // a znode written by a newer version
		}
		delete(next.Of, node)
		var key identity.Public
		if !deleted && key.UnmarshalText(c.Data) == nil {
			next.Of[node] = key
		}
	}
	next.Only = k.mark == tlsOnly || k.initial.Only
	next.ByAddress = k.mark == tlsByAddress || k.initial.ByAddress
	if k.mark != tlsOnly {
		for node, key := range k.initial.Of {
			if _, ok := next.Of[node]; !ok {
				next.Of[node] = key
			}
		}
	}
	k.current = next
	k.link.SetKeys(next)
}

// keysOf parses the keys in cluster.json.
func keysOf(p formation.Membership) link.Keys {
	k := link.Keys{Of: map[uint64]identity.Public{}, Only: len(p.Keys) > 0}
	for node, text := range p.Keys {
		var key identity.Public
		if key.UnmarshalText([]byte(text)) == nil {
			k.Of[node] = key
		}
	}
	return k
}

// persistKeys makes the ensemble keep a copy of the nodes' public keys next to its raft log. The
// copy is loaded if corruption has destroyed this node's znodes, because the node must still
// authenticate the nodes that repair it.
func (m *Manager) persistKeys() error {
	var saved *link.Keys
	if b := m.ensemble.KeptKeys(); b != nil {
		if err := json.Unmarshal(b, &saved); err != nil {
			return fmt.Errorf("read the copy of the nodes' keys: %w", err)
		}
	}
	// This subscription is notified after the earlier one that runs keyring.apply.
	_, err := m.ensemble.Subscribe(keysPath, func(batch ensemble.Batch) {
		if saved != nil {
			m.keys.initial, m.keys.current, saved = *saved, *saved, nil
			m.keys.apply(batch)
		}
		if b, err := json.Marshal(m.keys.current); err == nil {
			m.ensemble.KeepKeys(b)
		}
	})
	return err
}

// PublishKey writes this node's public key to the tree, unless it is already there. It does not
// block, and it retries until the ensemble has a leader.
func (m *Manager) PublishKey() {
	at, key := m.ownKey()
	m.ensemble.ReadIndex(func(_ uint64, err error) {
		if err != nil {
			return // the ensemble has stopped
		}
		if stored, _ := m.store.Read(at); bytes.Equal(stored, key) {
			return
		}
		m.store.Propose(metastore.Upsert(at, key), func(err error) {
			switch {
			case errors.Is(err, ensemble.ErrUncertain), errors.Is(err, ensemble.ErrNotLeader), errors.Is(err, ensemble.ErrNoQuorum):
				m.PublishKey() // Retry. This does not spin, because ReadIndex waits for a leader.
			case err != nil && !errors.Is(err, ensemble.ErrClosed):
				m.log.Warn("cannot publish this node's key to the cluster; the next start will retry", "error", err)
			}
		})
	})
}

// nodesWithoutKey lists the other members that have not published a key, and reports whether the
// cluster already requires TLS.
func (m *Manager) nodesWithoutKey() (nodes []string, tlsRequired bool, err error) {
	err = m.store.View(func(t *znode.Tree) {
		data, _, _ := t.Peek(keysPath)
		tlsRequired = string(data) == tlsOnly
		c, _ := metastore.ServersIn(t) // the ensemble wrote this text, so it is valid
		for _, s := range c.Servers {
			var key identity.Public
			id := strconv.FormatInt(s.ID, 10)
			text, _, _ := t.Peek(keyPath(id))
			if key.UnmarshalText(text) != nil && s.ID != int64(m.cfg.NodeID) {
				nodes = append(nodes, id)
			}
		}
	})
	return nodes, tlsRequired, err
}

// ownKey returns the path and the data of this node's key znode.
func (m *Manager) ownKey() (at string, data []byte) {
	return keyPath(strconv.Itoa(int(m.cfg.NodeID))), []byte(m.cfg.Key.Public().String())
}

func keyPath(node string) string { return path.Join(keysPath, node) }

func revokeKeyOps(node string) []jute.Op { return metastore.Upsert(keyPath(node), []byte(keyRevoked)) }

func requireTLSOp() jute.Op {
	return jute.Op{Type: jute.OpSetData, Path: keysPath, Data: []byte(tlsOnly), Version: -1}
}
