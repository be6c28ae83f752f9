package security

import (
	"context"
	"crypto/rand"
	"fmt"

	"cairn/engine/base/backoff"
	"cairn/engine/base/feature"
	"cairn/engine/control/accounts"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// followSessionKeys starts a rotation when one is due. It runs on the ensemble's goroutine.
func (s *Service) followSessionKeys(b ensemble.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range b.Changes {
		if c.Path == znode.PathSessionKeys && string(c.Data) == accounts.SessionKeyDue && !s.closed {
			s.running.Go(s.rotateSessionKey)
			return
		}
	}
}

// rotateSessionKey retries until no rotation is due. All nodes try, and the first write wins.
func (s *Service) rotateSessionKey() {
	for s.addSessionKey() != nil {
		if !backoff.Sleep(s.ctx, settleInterval) {
			return
		}
	}
}

func (s *Service) addSessionKey() error {
	ctx, cancel := context.WithTimeout(s.ctx, metastore.RequestTimeout)
	defer cancel()
	if err := s.store.Sync(ctx); err != nil {
		return err
	}
	var due bool
	var stat jute.Stat
	err := s.store.View(func(t *znode.Tree) {
		var data []byte
		data, stat, _ = t.Peek(znode.PathSessionKeys)
		due = string(data) == accounts.SessionKeyDue
	})
	if err != nil || !due {
		return err
	}
	if err := s.deps.Features.Require(feature.SessionKeys, feature.KnownNodes); err != nil {
		return err
	}
	at := fmt.Sprintf("%s/%d", znode.PathSessionKeys, stat.Version)
	err = s.store.Write(ctx,
		jute.Op{Type: jute.OpSetData, Path: znode.PathSessionKeys, Version: stat.Version},
		jute.Op{Type: jute.OpCreate2, Path: at, Data: []byte(rand.Text()), ACL: metastore.OpenACL})
	if err == nil {
		s.deps.Log.Info("replaced the key from which the passwords of new ZooKeeper sessions are derived")
	}
	return err
}
