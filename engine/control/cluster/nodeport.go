package cluster

import (
	"context"
	"encoding/json"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// This file has what the security policy needs from the cluster manager.

// Applicant is the security configuration of a node that joins a cluster. This package passes its
// messages on without interpreting them.
type Applicant interface {
	// Describe returns the node's security settings, which the member passes to Admitter.
	Describe() json.RawMessage
	// Adopt durably saves the result of Admitter. It is called before the membership is saved.
	Adopt(terms json.RawMessage) error
}

// Refusal is the error of a join that cannot succeed until an operator changes the joining node or
// the cluster's security policy.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Admitter returns a Refusal if a node with the described security settings must not join.
// Otherwise it returns the terms that the node must adopt, or a temporary error.
type Admitter func(ctx context.Context, description json.RawMessage) (terms json.RawMessage, err error)

// Standalone reports whether this node has no port for traffic between nodes.
func (m *Manager) Standalone() bool { return m.cfg.Ensemble == nil }

// NodePortOpen reports whether the port for traffic between nodes accepts a node without a key that
// the cluster lists. It fails without a quorum.
func (m *Manager) NodePortOpen() (bool, error) {
	if m.Standalone() {
		return false, nil
	}
	_, required, err := m.nodesWithoutKey()
	return !required && !m.Bootstrapping(), err
}

// SecureNodePort makes the nodes accept only TLS from each other, with their own keys. Unless a
// zoo.cfg defines the members, it also creates the join secret that new nodes then need.
func (m *Manager) SecureNodePort(ctx context.Context) error {
	if m.Standalone() || m.Bootstrapping() { // bootstrapped nodes use their keys from the start
		return nil
	}
	if err := m.requireTLS(ctx); err != nil || m.cfg.ZooCfg {
		return err
	}
	_, err := m.ensureSecret(ctx)
	return err
}

// ChecksAddresses reports whether the nodes authenticate each other as link.Keys.ByAddress describes.
func (m *Manager) ChecksAddresses() bool {
	mark, _ := m.store.Read(keysPath) // without a quorum, NodePortOpen fails too
	return string(mark) == tlsByAddress
}

// CheckAddresses makes the nodes of a list on the network authenticate each other by key or by
// address, unless they authenticate each other already. It fails while the gate returns an error.
func (m *Manager) CheckAddresses(ctx context.Context, gate func() error) error {
	if listed, err := m.listedOnNetwork(); err != nil || !listed {
		return err
	}
	var marked bool
	var stat jute.Stat
	err := m.store.View(func(t *znode.Tree) {
		var mark []byte
		mark, stat, _ = t.Peek(keysPath)
		marked = len(mark) > 0
	})
	if err != nil || marked {
		return err
	}
	if err := gate(); err != nil {
		return err
	}
	// The version keeps this write from undoing a concurrent SecureNodePort.
	return m.store.Write(ctx, jute.Op{Type: znode.OpEnsure, Path: keysPath},
		jute.Op{Type: jute.OpSetData, Path: keysPath, Data: []byte(tlsByAddress), Version: stat.Version})
}

// OpenNodePortOps returns the operations that undo SecureNodePort. The nodes then check addresses if
// CheckAddresses would make them, and otherwise accept plaintext from each other.
func (m *Manager) OpenNodePortOps(gate func() error) []jute.Op {
	if listed, _ := m.listedOnNetwork(); listed && gate() == nil { // after an error, the write fails too
		return metastore.Upsert(keysPath, []byte(tlsByAddress))
	}
	return metastore.Upsert(keysPath, nil)
}

// listedOnNetwork reports whether the nodes' settings list the members, and not only on loopback.
func (m *Manager) listedOnNetwork() (bool, error) {
	if m.Standalone() || m.cfg.State.Ensemble != nil {
		return false, nil
	}
	c, err := m.store.Servers()
	return onNetwork(c) || onNetwork(m.cfg.Ensemble.Servers), err
}
