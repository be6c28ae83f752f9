package cluster

import (
	"context"
	"encoding/json"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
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

// NodePortOpen reports whether the port for traffic between nodes accepts unauthenticated
// connections. It fails without a quorum.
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

// OpenNodePortOps returns the operations that make the nodes accept plaintext from each other again.
func OpenNodePortOps() []jute.Op { return metastore.Upsert(keysPath, nil) }
