package security

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/feature"
	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// A cluster from a release without the network rule keeps its access:
//
//  1. Until the migration, each node keeps the access that its own settings gave at its first start
//     on this release. It saves that in security.json if it has to wait for other nodes (awaitMigration).
//  2. Once all nodes run this release and no update is on trial, a node asks every member what its
//     clients need, and stores the union as the cluster's policy.Inheritance (migrate).
//  3. From then on the network rule applies, except for what the Inheritance waives. A port that
//     is opened later is therefore protected.
//  4. The owner confirms the inherited access, or ends it.

// lineage is what this node knows about the origin of its cluster.
type lineage struct {
	// upgraded means that a release without the network rule has created the cluster.
	upgraded bool
	// stored is nil until the tree has an Inheritance.
	stored *policy.Inheritance
	// own is this node's part of it, from security.json. It counts only until the migration.
	own *policy.Inheritance
}

func (l lineage) unmigrated() bool { return l.upgraded && l.stored == nil }

// waivers returns what the network rule does not require in this cluster.
func (l lineage) waivers() policy.Waivers {
	switch {
	case l.stored != nil:
		return l.stored.Waivers
	case !l.upgraded:
		return nil
	case l.own != nil:
		return l.own.Waivers
	}
	return policy.Unmigrated()
}

// inheritable returns the waivers that the clients of this unmigrated node need.
func (s *Service) inheritable(l lineage) policy.Waivers {
	if l.own == nil {
		return s.settings().Inheritable(s.Access(), s.deps.Accounts.Users.Any())
	}
	own := policy.Waivers{} // never nil, which a report would omit
	maps.Copy(own, l.own.Waivers)
	return own
}

// awaitMigration limits this node to the access that it has now, so that a port which is opened
// while another member delays the migration is protected.
func (s *Service) awaitMigration(l lineage) {
	if !l.unmigrated() || l.own != nil {
		return
	}
	own := &policy.Inheritance{Waivers: s.inheritable(l), StoredMs: s.deps.Clock.Now().UnixMilli()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lineage.own = own
	s.enforce(true)
}

func (s *Service) currentLineage() lineage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lineage
}

// followLineage reads the Inheritance and the ensemble's identity. It runs on the ensemble's
// goroutine.
func (s *Service) followLineage(b ensemble.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range b.Changes {
		switch {
		case len(c.Data) == 0:
		case c.Path == policy.InheritedPath:
			stored, err := policy.ParseInheritance(c.Data)
			if err != nil {
				s.deps.Log.Error("cannot read the inherited access, so clients on other machines need TLS, a login and an ACL", "error", err)
			}
			s.lineage.stored = &stored
		case c.Path == quorum.PathIdentity:
			if identity, err := quorum.ParseIdentity(c.Data); err == nil {
				s.lineage.upgraded = !identity.NetworkRule
			}
		}
	}
	s.enforce(false)
}

// migrate stores the cluster's Inheritance, unless another node has done so.
func (s *Service) migrate(ctx context.Context, l lineage) error {
	inheritance := policy.Inheritance{Waivers: policy.Waivers{}}
	if l.upgraded {
		if err := s.collectWaivers(ctx, inheritance.Waivers); err != nil {
			return err
		}
		inheritance.StoredMs = s.deps.Clock.Now().UnixMilli()
	}
	create := jute.Op{Type: jute.OpCreate2, Path: policy.InheritedPath, Data: inheritance.Marshal(), ACL: metastore.OpenACL}
	err := s.store.WriteIdempotent(ctx, jute.Op{Type: znode.OpEnsure, Path: path.Dir(policy.InheritedPath)}, create)
	if err == nil && inheritance.Waivers.OnNetwork() {
		s.deps.Log.Info("stored the access that clients had before the upgrade; `cairn security status` shows it")
	}
	if err == nil || errors.Is(err, catalog.ErrNodeExists) {
		s.store.PersistCommit(ctx, policy.InheritedPath)
		return s.store.Sync(ctx) // so that followLineage has seen it
	}
	return err
}

// collectWaivers adds what the clients of every member need.
func (s *Service) collectWaivers(ctx context.Context, all policy.Waivers) error {
	if err := s.deps.Features.Require(feature.NetworkRule, feature.AllNodes); err != nil {
		return err
	}
	nodes, err := s.survey(ctx, plan{})
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.report.Inheritable == nil {
			return fmt.Errorf("node %d is offline or starting, so its listeners are unknown", n.ID)
		}
		for protocol, w := range *n.report.Inheritable {
			all.Add(protocol, w)
		}
	}
	return nil
}

var errNothingInherited = errors.New("the cluster has inherited no access from an earlier release; `cairn security status` shows what each listener requires")

// storedInheritance returns the Inheritance, if it has anything for the owner to decide about.
func (s *Service) storedInheritance(ctx context.Context) (policy.Inheritance, error) {
	if err := s.store.Sync(ctx); err != nil {
		return policy.Inheritance{}, err
	}
	if l := s.currentLineage(); l.unmigrated() {
		if err := s.migrate(ctx, l); err != nil {
			return policy.Inheritance{}, fmt.Errorf("the upgrade is not complete: %w", err)
		}
	}
	if stored := s.currentLineage().stored; stored != nil && len(stored.Waivers) > 0 {
		return *stored, nil
	}
	return policy.Inheritance{}, errNothingInherited
}

// ConfirmInherited records that the owner keeps the inherited access.
func (s *Service) ConfirmInherited(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, metastore.RequestTimeout, ErrNoQuorum)
	defer cancel()
	inheritance, err := s.storedInheritance(ctx)
	if err != nil || inheritance.Confirmed {
		return err
	}
	inheritance.Confirmed = true
	// Only the first version is unconfirmed, so this write cannot undo a concurrent EndInherited.
	err = s.store.WriteIdempotent(ctx, jute.Op{Type: jute.OpSetData, Path: policy.InheritedPath, Data: inheritance.Marshal(), Version: 0})
	if err == nil || errors.Is(err, catalog.ErrBadVersion) {
		_, err = s.storedInheritance(ctx)
	}
	return err
}

// Ending is a request to end the inherited access. Its fields are those of Enabling.
type Ending struct{ DryRun, Force bool }

// EndInherited applies the network rule without waivers. It changes nothing if clients would be
// refused and the request does not allow that.
func (s *Service) EndInherited(ctx context.Context, q Ending) (Change, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, metastore.RequestTimeout, ErrNoQuorum)
	defer cancel()
	if _, err := s.storedInheritance(ctx); err != nil {
		return Change{}, err
	}
	change := Change{Policy: s.stored.Get(), Refused: []Refused{}, ZooCfg: s.cfg.ZooCfg}
	if _, err := s.listRefused(ctx, &change, plan{EndsInherited: true}); err != nil {
		return change, err
	}
	if q.DryRun || (len(change.Refused) > 0 && !q.Force) {
		return change, nil
	}
	ended := jute.Op{Type: jute.OpSetData, Path: policy.InheritedPath, Data: policy.Inheritance{}.Marshal(), Version: -1}
	if err := s.store.WriteIdempotent(ctx, ended); err != nil {
		return change, err
	}
	change.Applied = true
	s.store.PersistCommit(ctx, policy.InheritedPath)
	s.awaitNodes(ctx, &change, func(r *report) bool { return r.Access != nil && len(r.Access.Inherited) == 0 })
	return change, s.settle(ctx) // the clients now need an admin who creates their users
}

// inheritedFacts describes the inherited access for doctor. It returns nil if the owner has confirmed it.
func (s *Service) inheritedFacts() *doctor.InheritedAccess {
	age := func(i *policy.Inheritance) time.Duration {
		return s.deps.Clock.Now().Wall.Sub(time.UnixMilli(i.StoredMs))
	}
	switch l := s.currentLineage(); {
	case l.unmigrated() && l.own == nil:
		return &doctor.InheritedAccess{}
	case l.unmigrated():
		return &doctor.InheritedAccess{Age: age(l.own)}
	case l.stored != nil && !l.stored.Confirmed:
		return &doctor.InheritedAccess{Stored: true, Age: age(l.stored)}
	}
	return nil
}
