package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/control/accounts"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/link"
	"cairn/platform/clock"
	"cairn/platform/identity"
)

var (
	// ErrMembershipChanged means that the node has recorded a new cluster membership in
	// cluster.json, and must be closed and opened again to apply it.
	ErrMembershipChanged = errors.New("this node's cluster membership has changed, and the node must restart")

	errZooCfg = errors.New("the nodes of this cluster are defined by zoo.cfg: add the node there")
)

// Config configures a Manager.
type Config struct {
	NodeID int32
	// Ensemble is the membership that the node starts with; nil for a standalone node.
	Ensemble *formation.Ensemble
	// State is the result of Machine.Load. It is zero if the node does not use a cluster.json.
	State State
	// ZooCfg means that a zoo.cfg defines the members. Invite and Join then fail.
	ZooCfg bool
	// Key is this node's key; unset for a standalone node.
	Key identity.Key
	// Secret is the join secret from the node's settings, or nil. If the replicated tree holds a
	// different secret, for example after a rotation, the tree's secret applies.
	Secret *identity.Secret
	// Advertise is the setting link-advertise, or empty.
	Advertise string
	// Expect is the number of machines that the settings give a new cluster, or 0.
	Expect int
}

// Link is the part of link.Link that a Manager uses. The simulation has its own implementation.
type Link interface {
	SetPeers(link.Peers)
	SetEnsemble(id string)
	SetKeys(link.Keys)
	HandleJoining(link.Joining)
	KeyRejected() bool
	Doubled() bool
}

// Deps are the dependencies of a Manager.
type Deps struct {
	Machine *Machine
	Clock   clock.Clock
	// Link is the transport between nodes. It is nil for a standalone node.
	Link Link
	// Networks returns the machine's reachable addresses, each with its prefix length. If it is
	// nil, address changes are not tracked.
	Networks func() []netip.Prefix
	// Find, if not nil, queries the LAN once for other nodes.
	Find func(found func(cluster string, node uint64, address string))
	// FindMachines, if not nil, blocks for one search, and returns the addresses of the machines
	// that may have a join secret.
	FindMachines func(context.Context, identity.Secret) []string
	// CheckUnused returns ErrInUse if the node holds user data.
	CheckUnused func() error
}

// Manager admits nodes to the cluster and evicts them. It also keeps the link (the transport
// between nodes) informed of the members' keys and addresses.
//
// It starts in three steps:
//
//  1. Call New before opening the ensemble, because the ensemble calls SetServers and SetEnsembleID
//     while it opens.
//  2. Call Attach right after the ensemble has opened.
//  3. Call Serve before the link starts.
//
// After that, the methods may be called from any goroutine.
type Manager struct {
	cfg  Config
	deps Deps
	log  *slog.Logger

	ensemble *ensemble.Ensemble // set by Attach
	store    *metastore.Store   // set by Attach
	accounts *accounts.Accounts // set by Serve
	admitter Admitter           // set by Serve

	// membershipMu serializes updateMembership. Fields of place that updateMembership never changes
	// may be read without the lock.
	membershipMu sync.Mutex
	membership   formation.Membership // the content of cluster.json
	keys         keyring
	addresses    *addressBook // nil if address changes are not tracked

	bootstrapping atomic.Bool                     // the tree may not have the join secret yet
	restartNeeded atomic.Bool                     // see ErrMembershipChanged
	warnedStale   atomic.Bool                     // the warning about outdated server.N lines has been logged
	ensembleID    atomic.Pointer[string]          // nil until it is known
	peers         atomic.Pointer[link.Peers]      // the current members' addresses, unless addresses are tracked
	lastSecret    atomic.Pointer[identity.Secret] // the latest join secret seen in the tree

	waits  atomic.Pointer[func() string] // describes what Found is waiting for
	rivals rivals
	// dispensableSince has the time since which nothing has depended on each replaced node. Only
	// trackAddresses uses it.
	dispensableSince map[int64]time.Duration

	drain  drainState
	repair atomic.Pointer[repair] // nil unless an admin has requested one

	cancel  context.CancelFunc // stops the goroutines; nil if there are none
	running sync.WaitGroup
}

// New returns a Manager that is not attached to an ensemble yet.
func New(cfg Config, deps Deps) *Manager {
	m := &Manager{cfg: cfg, deps: deps, log: deps.Machine.Log, membership: cfg.State.Membership, keys: keyring{link: deps.Link}}
	if cfg.State.Ensemble == nil {
		return m
	}
	m.dispensableSince = map[int64]time.Duration{}
	m.keys.initial = keysOf(m.membership)
	m.keys.current = m.keys.initial
	m.bootstrapping.Store(m.membership.Bootstrapping && cfg.Secret != nil)
	if deps.Networks != nil {
		m.addresses = newAddressBook(cfg.Ensemble, deps.Link, m.IsClone())
	}
	return m
}

// Attach connects the Manager to the open ensemble. Unless the node is standalone, it subscribes to
// the znodes that hold the nodes' keys, the join secret and the nodes' addresses, in that order. It
// then starts tracking address changes, and searching for rivals.
func (m *Manager) Attach(e *ensemble.Ensemble) error {
	m.ensemble, m.store = e, metastore.New(e)
	if m.deps.Link == nil {
		return nil
	}
	if _, err := e.Subscribe(keysPath, m.keys.apply); err != nil {
		return err
	}
	m.shareFences()
	if _, err := e.Subscribe(quorum.PathIdentity, m.shareFormerIDs); err != nil {
		return err
	}
	if _, err := e.Subscribe(secretPath, m.cacheSecret); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	if m.addresses != nil {
		if _, err := e.Subscribe(addressesPath, m.addresses.apply); err != nil {
			return err
		}
		m.running.Go(func() { m.trackAddresses(ctx) })
	}
	if m.deps.FindMachines != nil && !m.cfg.ZooCfg {
		m.running.Go(func() { m.searchRivals(ctx) })
	}
	return nil
}

// Serve registers the handler for requests that are authenticated by the join secret. Such requests
// can also create users in the given Accounts. Deps.Link must not be nil.
func (m *Manager) Serve(a *accounts.Accounts, admit Admitter) error {
	m.accounts, m.admitter = a, admit
	if err := m.persistKeys(); err != nil {
		return err
	}
	m.deps.Link.HandleJoining(joinHandler{m})
	return nil
}

// Close stops the Manager's goroutines and waits for them. Call it before the ensemble closes.
func (m *Manager) Close() error {
	if m.cancel != nil {
		m.cancel()
	}
	m.running.Wait()
	return nil
}

// SetServers implements ensemble.Deps.Peers: it passes the members' addresses to the transport
// between nodes. It runs on the ensemble's goroutine and does not block. The changed argument is
// true if the ensemble has been reconfigured since it was created.
func (m *Manager) SetServers(c quorum.Config, changed bool) {
	e := m.cfg.Ensemble
	if difference := e.Servers.Differs(c); changed && difference != "" && !e.Admit && !m.warnedStale.Swap(true) {
		m.log.Warn("the server lines in this node's configuration file are outdated; using the cluster's configuration instead",
			"difference", difference)
	}
	if m.addresses != nil {
		m.addresses.setServers(c, changed)
	} else {
		peers := link.Peers(e.Addresses(c, changed))
		m.peers.Store(&peers)
		m.deps.Link.SetPeers(peers)
	}
}

// SetEnsembleID records the ensemble's ID and passes it to the transport between nodes. It
// implements ensemble.Deps.Named.
func (m *Manager) SetEnsembleID(id string) {
	m.ensembleID.Store(&id)
	m.deps.Link.SetEnsemble(id)
}

// EnsembleID returns the ensemble's ID, or "" while it is not known.
func (m *Manager) EnsembleID() string {
	if id := m.ensembleID.Load(); id != nil {
		return *id
	}
	return ""
}

// RestartNeeded reports whether the node must be reopened to apply a new cluster.json.
func (m *Manager) RestartNeeded() bool { return m.restartNeeded.Load() }

// ownServer returns this node's server.N entry in the configuration that it started with.
func (m *Manager) ownServer() quorum.Server {
	own, _ := m.cfg.Ensemble.Servers.Server(int64(m.cfg.NodeID))
	return own
}

// updateMembership applies a change to cluster.json. It takes a lock because its callers,
// FinishBootstrap and checkClone, run on different goroutines.
func (m *Manager) updateMembership(change func(*formation.Membership)) error {
	m.membershipMu.Lock()
	defer m.membershipMu.Unlock()
	change(&m.membership)
	return m.deps.Machine.save(m.membership)
}
