package cluster

import (
	"context"
	"errors"
	"fmt"
	"path"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/platform/identity"
)

// secretPath is the znode that holds the join secret, which a new node must know to join the
// cluster. ZooKeeper clients cannot read this znode.
const secretPath = znode.PathSecret + "/join"

// generatedSecretPath exists if a node has generated the first version of the join secret unasked.
const generatedSecretPath = znode.PathSecret + "/join-generated"

var errNoSecret = errors.New("this cluster has no join secret, so its nodes do not authenticate each other; run `cairn cluster invite` to create one")

// Secret returns the join secret from the tree. It fails if the cluster has no secret, or if this
// node cannot read the tree.
func (m *Manager) Secret() (identity.Secret, error) {
	text, err := m.store.Read(secretPath)
	if err != nil {
		return identity.Secret{}, fmt.Errorf("cannot read the join secret; check with `cairn doctor` that the cluster has a quorum: %w", err)
	}
	s, err := identity.ParseSecret(string(text))
	if err != nil {
		return identity.Secret{}, errNoSecret
	}
	return s, nil
}

// LastSecret returns the latest join secret that this node has seen in the tree. Unlike Secret, it
// works without a quorum.
func (m *Manager) LastSecret() (s identity.Secret, ok bool) {
	if last := m.lastSecret.Load(); last != nil {
		return *last, true
	}
	return s, false
}

// RotateSecret replaces the join secret and revokes the keys of the given nodes in one transaction,
// so an evicted node can neither stay connected nor join again. A member that is cut off from the
// cluster does not learn of the change until it reconnects.
func (m *Manager) RotateSecret(ctx context.Context, evicted ...string) (identity.Secret, error) {
	if _, err := m.Secret(); err != nil {
		return identity.Secret{}, err
	}
	s, err := identity.NewSecret(m.deps.Machine.Random)
	if err != nil {
		return s, err
	}
	ops := []jute.Op{{Type: jute.OpSetData, Path: secretPath, Data: []byte(s.Text()), Version: -1}}
	for _, node := range evicted {
		ops = append(ops, revokeKeyOps(node)...)
	}
	return s, m.store.WriteIdempotent(ctx, ops...)
}

// SettleSecret lets a configured join secret replace a generated one. With generate, it also gives a
// standalone node the secret that `cairn cluster invite` will use.
func (m *Manager) SettleSecret(ctx context.Context, generate bool) error {
	var exists, generated bool
	err := m.store.View(func(t *znode.Tree) {
		var stat jute.Stat
		_, stat, exists = t.Peek(secretPath)
		_, _, generated = t.Peek(generatedSecretPath)
		generated = generated && stat.Version == 0
	})
	switch {
	case err != nil:
		return err
	case m.cfg.Secret != nil && generated:
		return m.store.Write(ctx, jute.Op{Type: jute.OpSetData, Path: secretPath, Data: []byte(m.cfg.Secret.Text()), Version: 0})
	case exists || !generate || !m.Standalone() || m.cfg.ZooCfg || m.cfg.Secret != nil:
		return nil
	}
	s, err := identity.NewSecret(m.deps.Machine.Random)
	if err != nil {
		return err
	}
	return m.store.Write(ctx, jute.Op{Type: znode.OpEnsure, Path: path.Dir(secretPath)}, createSecretOp(s), jute.Op{Type: znode.OpEnsure, Path: generatedSecretPath})
}

// ensureSecret returns the join secret, and creates it if the cluster has none.
func (m *Manager) ensureSecret(ctx context.Context) (identity.Secret, error) {
	for {
		if s, ok := m.storedSecret(); ok {
			return s, nil
		}
		s, err := identity.NewSecret(m.deps.Machine.Random)
		if err != nil {
			return s, err
		}
		// Store the configured secret instead of a random one, because other machines that were
		// given the same secret may be waiting to join.
		if m.cfg.Secret != nil {
			s = *m.cfg.Secret
		}
		err = m.store.WriteIdempotent(ctx, jute.Op{Type: znode.OpEnsure, Path: path.Dir(secretPath)}, createSecretOp(s))
		if err != nil && !errors.Is(err, catalog.ErrNodeExists) {
			return s, err
		}
	}
}

func (m *Manager) storedSecret() (s identity.Secret, ok bool) {
	s, err := m.Secret()
	return s, err == nil
}

// hasUnstoredSecret reports whether this node is a member of a static list without a join secret, and
// has a secret in its settings.
func (m *Manager) hasUnstoredSecret() bool {
	if m.cfg.Secret == nil || m.cfg.State.Ensemble != nil {
		return false
	}
	_, err := m.Secret()
	return errors.Is(err, errNoSecret)
}

// checkSecretOp returns an operation that fails with catalog.ErrBadVersion once the current join
// secret has been replaced.
func (m *Manager) checkSecretOp() (op jute.Op, err error) {
	err = m.store.View(func(t *znode.Tree) {
		_, stat, _ := t.Peek(secretPath)
		op = jute.Op{Type: jute.OpCheck, Path: secretPath, Version: stat.Version}
	})
	return op, err
}

// cacheSecret remembers the join secret whenever its znode changes. A node on a cloned disk needs
// the cached value to join as a new node: the other members reject it, so it has no leader and
// cannot read the znode.
func (m *Manager) cacheSecret(b ensemble.Batch) {
	for _, c := range b.Changes {
		if s, err := identity.ParseSecret(string(c.Data)); err == nil {
			m.lastSecret.Store(&s)
		}
	}
}

func createSecretOp(s identity.Secret) jute.Op {
	return jute.Op{Type: jute.OpCreate2, Path: secretPath, Data: []byte(s.Text()), ACL: metastore.OpenACL}
}
