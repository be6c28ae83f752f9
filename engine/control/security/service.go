// Package security stores the cluster's security policy (package policy) in the replicated tree,
// applies it to this node, and reports on the security of all nodes.
//
// A policy must hold on every node, also on one that is offline or restarting:
//
//   - A node accepts no Kafka or ZooKeeper client until it has caught up with the tree. A node that
//     was offline during a change therefore learns the policy first.
//   - Each node keeps a copy of the policy in security.json. The copy applies until the node has
//     caught up, which covers the HTTP port and ZooKeeper's read-only mode without a quorum. A
//     joining node receives its copy with its node ID (join.go).
//   - The first releases would ignore the policy. So while a policy is active, the data directory
//     has a format that they refuse to open.
//   - Any host that reaches an unauthenticated port for traffic between nodes can act as a node, so
//     that port requires the nodes' keys while a policy is active.
//
// The service also migrates the access of an upgraded cluster (inherited.go), generates the first
// credentials of a node on the network (credentials.go), and rotates the key of session passwords
// (sessionkey.go).
//
// It runs goroutines only for those, and while it applies a change; Close waits for them. The
// service must not enforce the policy itself: the servers do that.
package security

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/backoff"
	"cairn/engine/broker"
	"cairn/engine/control/accounts"
	"cairn/engine/control/cluster"
	"cairn/engine/control/features"
	"cairn/engine/control/listener"
	"cairn/engine/control/metastore"
	"cairn/engine/control/zkservice"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
)

// Config configures a Service.
type Config struct {
	NodeID int32
	// Settings is what this node's own settings require of clients; see Describe.
	Settings policy.Node
	// ZooCfg means that a zoo.cfg defines the members.
	ZooCfg bool
	// Provisional makes the node enforce the strictest policy until the cluster has one.
	Provisional bool
	// Upgraded means that a release without the network rule has created the data directory. The
	// ensemble's identity takes precedence. HTTPLogin is Settings.HTTPLogin.
	Upgraded, HTTPLogin bool
	// GenerateCredentials lets the node create an admin and a join secret if it is on the network.
	GenerateCredentials bool
	// AdminConfigured means that the node's settings name an admin, so that none is generated.
	AdminConfigured bool
	// SecureLink makes the members of a static list require TLS of each other once all have started.
	SecureLink bool
}

// Deps are the dependencies of a Service.
type Deps struct {
	// Live receives the policy that this node must enforce.
	Live      *policy.Live
	Disk      Disk
	Ensemble  *ensemble.Ensemble
	Cluster   *cluster.Manager
	Accounts  *accounts.Accounts
	Listeners *listener.Set // of the services
	Features  *features.Tracker
	Clock     clock.Clock
	Log       *slog.Logger
	// Request sends a request to HandlePeerRequest on another node. It is not called on a standalone
	// node.
	Request func(node uint64, request []byte) ([]byte, error)
}

// Service manages the security policy on one node. Its methods may be called from any goroutine.
type Service struct {
	cfg   Config
	deps  Deps
	store *metastore.Store

	stored    policy.Live                   // Deps.Live without the effect of Config.Provisional
	servers   atomic.Pointer[servers]       // never nil
	caughtUp  atomic.Bool                   // the tree has been up to date once since the start
	listening atomic.Bool                   // all listeners are open
	applied   atomic.Pointer[policy.Policy] // the policy that is both enforced and saved on disk

	sites atomic.Pointer[func(context.Context) []accounts.Site] // see SetSites

	mu      sync.Mutex    // protects the fields below; taken on the ensemble's goroutine, so never held during I/O
	initial policy.Policy // from security.json
	inTree  policy.Policy
	lineage lineage
	joined  bool // security.json has a record of the join, which the first save removes
	closed  bool

	applying sync.Mutex // serializes apply, and protects saved
	saved    saved
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// servers are the node's servers for clients. Each is nil if it is disabled or has not started.
type servers struct {
	broker    *broker.Broker
	zookeeper *zkservice.Service
}

// Open loads this node's copy of the policy and subscribes to the tree. Call it before any client
// listener accepts connections.
func Open(cfg Config, deps Deps) (*Service, error) {
	s := &Service{cfg: cfg, deps: deps, store: metastore.New(deps.Ensemble)}
	var err error
	if s.saved, err = deps.Disk.load(); err != nil {
		return nil, err
	}
	if s.initial = s.saved.policy(); s.initial.Exists() {
		if err := deps.Disk.setFormat(s.initial); err != nil {
			deps.Log.Warn("cannot update the format version of the data directory", "error", err)
		}
	}
	s.joined = s.saved.Joined != nil
	s.servers.Store(&servers{})
	s.applied.Store(new(s.initial))
	s.lineage = lineage{upgraded: cfg.Upgraded, own: s.saved.Inherited}
	s.stored.Set(policy.Access{Policy: s.initial})
	deps.Live.Set(s.enforced())
	s.ctx, s.cancel = context.WithCancel(context.Background())
	_, err = deps.Ensemble.Subscribe(policy.Path, s.follow)
	for _, at := range []string{policy.InheritedPath, quorum.PathIdentity} {
		if err == nil {
			_, err = deps.Ensemble.Subscribe(at, s.followLineage)
		}
	}
	if err == nil {
		_, err = deps.Ensemble.Subscribe(znode.PathSessionKeys, s.followSessionKeys)
	}
	if err != nil {
		s.cancel()
		return nil, fmt.Errorf("security policy: %w", err)
	}
	s.awaitCatchUp()
	return s, nil
}

// Attach tells the service about the node's servers, once they have started. Either may be nil.
func (s *Service) Attach(b *broker.Broker, zk *zkservice.Service) {
	s.servers.Store(&servers{b, zk})
	s.closeForbidden() // the policy may have changed since the servers started
}

// Effective returns the policy that this node enforces, which requires ACLs also if the node's own
// settings do. The second result is the setting allow.everyone.if.no.acl.found.
func (s *Service) Effective() (_ policy.Policy, allowEveryone bool) {
	p := s.deps.Live.Get()
	if s.cfg.Settings.ACLs == policy.Required {
		p.ACLs = policy.Required
	}
	return p, s.cfg.Settings.AllowEveryone
}

// Close waits for the service's goroutines. Call it before the ensemble closes.
func (s *Service) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
	return nil
}

// follow reads the policy whenever its znode changes. It runs on the ensemble's goroutine.
func (s *Service) follow(b ensemble.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range b.Changes {
		// No operation deletes a policy, so a missing or empty znode never removes one here.
		if c.Path != policy.Path || len(c.Data) == 0 {
			continue
		}
		var err error
		if s.inTree, err = policy.Parse(c.Data); err != nil {
			s.deps.Log.Error("cannot read the security policy, so this node requires authentication, TLS and ACLs; `cairn security enable` writes a new policy", "error", err)
		}
	}
	s.enforce(false)
}

// awaitCatchUp switches from the saved copy to the tree's policy once the tree is up to date.
func (s *Service) awaitCatchUp() {
	s.deps.Ensemble.ReadIndex(func(_ uint64, err error) {
		if err != nil {
			return // the ensemble has stopped
		}
		s.mu.Lock()
		s.caughtUp.Store(true)
		if s.initial.Active() && !s.inTree.Exists() { // for example, after recovery from a node that missed the policy
			s.deps.Log.Warn("this node had a security policy, but its cluster has none, so only the node's own settings apply now; `cairn security enable` sets a policy")
		}
		s.enforce(s.initial.Exists() || s.inTree.Exists() || s.joined)
		s.mu.Unlock()
	})
}

// enforce publishes the effective policy to the servers. If that policy has changed, or if the
// argument is true, it also starts apply. The caller holds mu.
func (s *Service) enforce(always bool) {
	p := s.inTree
	if !s.caughtUp.Load() {
		p = p.Union(s.initial) // either one may be outdated
	}
	changed := p != s.stored.Get()
	if changed {
		s.stored.Set(policy.Access{Policy: p})
		s.deps.Log.Info("security policy changed", "authentication", p.Authentication, "tls", p.TLS, "acls", p.ACLs)
	}
	access := s.enforced()
	changed = changed || !maps.Equal(access.Inherited, s.deps.Live.Access().Inherited)
	s.deps.Live.Set(access)
	if (changed || always) && !s.closed {
		s.running.Go(s.apply)
	}
}

// enforced returns what the servers must enforce. The caller holds mu.
func (s *Service) enforced() policy.Access {
	a := policy.Access{Policy: s.stored.Get(), Anonymous: s.cfg.Settings.Anonymous, Inherited: s.lineage.waivers()}
	if s.cfg.HTTPLogin {
		a.Inherited = a.Inherited.WithoutHTTP()
	}
	if s.cfg.Provisional && !a.Policy.Exists() {
		a.Policy = policy.Strictest()
	}
	return a
}

// settings returns what this node's own settings require, including those of the services.
func (s *Service) settings() policy.Node {
	n := s.cfg.Settings
	n.Listeners = slices.Concat(n.Listeners, s.deps.Listeners.Settings())
	return n
}

// Access returns what decides about this node's clients now. The caller must not modify it.
func (s *Service) Access() *policy.Access { return s.deps.Live.Access() }

// Own returns what this node's listeners require now.
func (s *Service) Own() policy.Node {
	return s.settings().Under(s.Access(), s.deps.Accounts.Users.Any())
}

// retryInterval is the delay before apply retries a step that has failed.
const retryInterval = 10 * time.Second

// apply does the parts of a policy change that block: it closes connections, saves the policy, and
// secures the port for traffic between nodes. It retries until it succeeds or the service closes.
func (s *Service) apply() {
	s.closeForbidden()
	for attempt := 0; ; attempt++ {
		err := errors.Join(s.save(), s.secureNodePort())
		if err == nil || s.ctx.Err() != nil {
			return
		}
		if attempt == 0 {
			s.deps.Log.Error("the security policy is enforced, but not fully applied; retrying", "error", err)
		}
		if !backoff.Sleep(s.ctx, retryInterval) {
			return
		}
	}
}

func (s *Service) closeForbidden() {
	s.deps.Listeners.ApplyPolicy()
	all := s.servers.Load()
	if all.broker != nil {
		broker.ServerOf(all.broker).ApplyPolicy()
	}
	if all.zookeeper != nil {
		all.zookeeper.Server().ApplyPolicy()
	}
}

// save writes the current policy to the data directory, unless it is there already.
func (s *Service) save() error {
	s.applying.Lock()
	defer s.applying.Unlock()
	p := s.stored.Get()
	next := savedOf(p)
	next.Inherited = s.currentLineage().own
	if p != s.saved.policy() || s.saved.Joined != nil || next.Inherited != s.saved.Inherited {
		if err := s.deps.Disk.save(next); err != nil {
			return err
		}
		s.saved = next
	}
	if err := s.deps.Disk.setFormat(p); err != nil {
		return err
	}
	s.applied.Store(&p)
	return nil
}

// secureNodePort makes the nodes authenticate each other if the policy demands that. Change does
// so too, but a policy can also arrive in a backup, or on a standalone node that later invites
// other nodes.
func (s *Service) secureNodePort() error {
	if p := s.deps.Live.Get(); !p.Active() || p.OpenNodePort || !s.caughtUp.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, metastore.RequestTimeout)
	defer cancel()
	return s.deps.Cluster.SecureNodePort(ctx)
}
