package security

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/backoff"
	"cairn/engine/base/feature"
	"cairn/engine/control/metastore"
)

// settleInterval is the delay before a node retries settle, which waits for the other nodes' upgrades.
const settleInterval = 3 * time.Second

// Settle stores the cluster's inherited access, and creates the credentials that clients on other
// machines need. Call it once all listeners are open and the tree is up to date. It returns after
// one attempt, and retries in the background if that has failed.
func (s *Service) Settle() {
	s.listening.Store(true)
	attempted := make(chan struct{})
	s.mu.Lock()
	if s.closed {
		close(attempted)
	} else {
		s.running.Go(func() { s.settleUntilDone(attempted) })
	}
	s.mu.Unlock()
	<-attempted
}

// Summary is what a node's banner says about access.
type Summary struct {
	// Listeners are as in Own.
	Listeners []policy.Listener
	// GeneratedAdmin means that the generated admin still has its password.
	GeneratedAdmin bool
	// NoUsers means that no client can log in.
	NoUsers bool
	// CAFingerprint is empty while the cluster has no CA.
	CAFingerprint string
}

// Summary describes how clients connect to this node.
func (s *Service) Summary() Summary {
	_, err := s.deps.Accounts.GeneratedPassword()
	summary := Summary{Listeners: s.Own().Listeners}
	if !s.cfg.AdminConfigured { // otherwise both are about to change
		summary.GeneratedAdmin = err == nil
		summary.NoUsers = !s.deps.Accounts.Users.AnyLogin()
	}
	if ca := s.deps.Accounts.CA.Authority(); ca != nil {
		summary.CAFingerprint = ca.Fingerprint()
	}
	return summary
}

func (s *Service) settleUntilDone(attempted chan<- struct{}) {
	attempt := func() error {
		ctx, cancel := context.WithTimeout(s.ctx, metastore.RequestTimeout)
		defer cancel()
		return errors.Join(s.secureLink(ctx), s.settle(ctx))
	}
	err := attempt()
	close(attempted)
	if err != nil && s.ctx.Err() == nil {
		s.deps.Log.Info("cannot store the cluster's access or its first credentials yet; retrying", "reason", err)
	}
	for err != nil && backoff.Sleep(s.ctx, settleInterval) {
		err = attempt()
	}
}

// A new cluster's nodes publish their keys just after they start to serve.
const (
	keyInterval = 50 * time.Millisecond
	keyAttempts = 40
)

func (s *Service) canCheckAddresses() error {
	return s.deps.Features.Require(feature.KeysByAddress, feature.KnownNodes)
}

// secureLink makes the members of a list authenticate each other, with a join secret if
// Config.SecureLink is set.
func (s *Service) secureLink(ctx context.Context) error {
	if !s.cfg.SecureLink {
		return s.deps.Cluster.CheckAddresses(ctx, s.canCheckAddresses)
	}
	err := s.deps.Cluster.SecureLink(ctx)
	for i := 1; err != nil && i < keyAttempts && backoff.Sleep(ctx, keyInterval); i++ {
		err = s.deps.Cluster.SecureLink(ctx)
	}
	if err != nil {
		return fmt.Errorf("require TLS between the nodes: %w", err)
	}
	return nil
}

func (s *Service) settle(ctx context.Context) error {
	onNetwork := slices.ContainsFunc(s.settings().Listeners, policy.Listener.OnNetwork)
	// A new cluster stores its empty Inheritance too, so that it stays protected if its origin is lost.
	if l := s.currentLineage(); l.stored == nil && (l.upgraded || onNetwork) {
		if err := s.migrate(ctx, l); err != nil {
			s.awaitMigration(l)
			return err
		}
	}
	// A cluster with inherited access gets no user, because that would lock out HTTP clients after a
	// downgrade.
	generate := onNetwork && s.cfg.GenerateCredentials && !s.currentLineage().waivers().OnNetwork()
	if err := s.deps.Cluster.SettleSecret(ctx, generate); err != nil {
		return fmt.Errorf("store the join secret: %w", err)
	}
	if !generate {
		return nil
	}
	if _, err := s.deps.Accounts.CACertificate(ctx); err != nil {
		return fmt.Errorf("create the cluster's CA: %w", err)
	}
	if s.cfg.AdminConfigured {
		return nil
	}
	created, err := s.deps.Accounts.GenerateAdmin(ctx)
	if created {
		s.deps.Log.Info("generated an admin; `cairn user initial-password` prints its password", "user", auth.GeneratedAdmin)
	}
	return err
}
