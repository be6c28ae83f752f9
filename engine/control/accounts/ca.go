package accounts

import (
	"context"
	"crypto/tls"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/auth/authority"
	"cairn/engine/base/backoff"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/platform/admission"
	"cairn/platform/discovery"
)

// The bounds of the backoff between attempts to create the CA.
const (
	createBackoffMin = 100 * time.Millisecond
	createBackoffMax = 10 * time.Second
)

// namesTTL is how long the node's host names and addresses are cached.
const namesTTL = 500 * time.Millisecond

// CA is this node's view of the cluster's certificate authority. It issues the certificate that the
// node presents to clients. The cluster creates its CA on first use.
type CA struct {
	cfg   Config
	deps  Deps
	store *metastore.Store
	ctx   context.Context // canceled by Accounts.Close

	onChange  func()                 // called on the ensemble's goroutine after current has changed
	current   atomic.Pointer[issuer] // nil until the CA exists
	loaded    chan struct{}          // closed when current is first set
	requested sync.Once

	mu        sync.Mutex // protects the fields below
	names     []string
	addresses []string
	namesAt   time.Time
}

// issuer is the CA together with the source of this node's certificates.
type issuer struct {
	authority *authority.Authority
	server    *authority.Server
	version   int32         // of the CA's znode
	replaced  chan struct{} // closed when CA.current points to another issuer
}

// Authority returns the cluster's CA, or nil if it does not exist yet.
func (c *CA) Authority() *authority.Authority {
	if current := c.current.Load(); current != nil {
		return current.authority
	}
	return nil
}

// isValid reports whether a fingerprint belongs to a CA whose client certificates are accepted.
func (c *CA) isValid(fingerprint string) bool {
	a := c.Authority()
	return a != nil && a.Includes(fingerprint)
}

// Request starts creating the CA in the background, unless it exists. It does not block.
func (c *CA) Request() { c.requested.Do(func() { go c.ensureWithRetry() }) }

// NodeCertificate returns this node's certificate for a TLS handshake. If a client connects before
// the CA exists, NodeCertificate starts creating the CA, and waits until the CA exists or the
// handshake is canceled.
func (c *CA) NodeCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	current := c.current.Load()
	if current == nil {
		c.Request()
		admission.FromContext(hello.Context()).Release()
		select {
		case <-c.loaded:
			current = c.current.Load()
		case <-hello.Context().Done():
			return nil, errors.New("the cluster has no CA yet")
		}
	}
	return current.server.Certificate(hello)
}

// apply loads the CA whenever its znode changes. It runs on the ensemble's goroutine.
func (c *CA) apply(b ensemble.Batch) {
	for _, change := range b.Changes {
		if change.Path != CAPath || len(change.Data) == 0 {
			continue
		}
		a, err := authority.Parse(change.Data)
		var s *authority.Server
		if err == nil {
			s, err = a.Server(c.nodeNames)
		}
		if err != nil {
			c.deps.Log.Error("cannot load the cluster's CA, so no certificates can be issued", "error", err)
			continue
		}
		s.OwnAddresses = c.ownAddresses
		c.install(&issuer{authority: a, server: s, version: change.Stat.Version, replaced: make(chan struct{})})
	}
}

// install makes the node use a new state of the CA for all later TLS handshakes.
func (c *CA) install(next *issuer) {
	previous := c.current.Swap(next)
	if previous == nil {
		close(c.loaded)
		return
	}
	if a := next.authority; !sameCAs(previous.authority, a) {
		c.deps.Log.Info("the cluster's CA has changed", "fingerprint", a.Fingerprint(), "overlap", a.Next() != nil)
		c.onChange()
	}
	close(previous.replaced)
}

func (c *CA) ensureWithRetry() {
	logged := ""
	for pause := createBackoffMin; ; pause = min(2*pause, createBackoffMax) {
		err := c.ensure(c.ctx)
		if err == nil || c.ctx.Err() != nil {
			return
		}
		if text := err.Error(); pause > time.Second && text != logged {
			logged = text
			c.deps.Log.Error("cannot create the cluster's CA, so clients cannot use TLS yet; retrying", "error", err)
		}
		if !backoff.Sleep(c.ctx, pause) {
			return
		}
	}
}

// ensure creates the CA unless it exists, and returns once this node has loaded it.
func (c *CA) ensure(ctx context.Context) error {
	if err := c.store.Sync(ctx); err != nil {
		return err
	}
	if c.current.Load() == nil {
		if err := c.create(ctx); err != nil {
			return err
		}
	}
	select {
	case <-c.loaded:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *CA) create(ctx context.Context) error {
	a, err := authority.New("cairn " + c.cfg.ClusterID)
	if err != nil {
		return err
	}
	text, err := a.Text()
	if err != nil {
		return err
	}
	err = c.store.WriteIdempotent(ctx,
		jute.Op{Type: znode.OpEnsure, Path: znode.PathSecret},
		jute.Op{Type: jute.OpCreate2, Path: CAPath, Data: text, ACL: metastore.OpenACL})
	if errors.Is(err, catalog.ErrNodeExists) {
		return nil // another node, or an earlier attempt, created the CA
	}
	return err
}

// nodeNames returns the host names and the advertised addresses by which clients may reach this
// node.
func (c *CA) nodeNames() []string {
	names, _ := c.cachedNames()
	return names
}

func (c *CA) ownAddresses() []string {
	_, addresses := c.cachedNames()
	return addresses
}

func (c *CA) cachedNames() (names, addresses []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names != nil && time.Since(c.namesAt) <= namesTTL {
		return c.names, c.addresses
	}
	// The advertised hosts come first, because a certificate holds a limited number of names.
	names = slices.Clone(c.cfg.AdvertisedHosts)
	if c.deps.EnsembleHosts != nil {
		names = append(names, c.deps.EnsembleHosts()...)
	}
	for _, name := range discovery.OwnNames() {
		if a, err := netip.ParseAddr(name); err == nil && !a.IsLoopback() {
			addresses = append(addresses, name)
		} else {
			names = append(names, name)
		}
	}
	c.names = names
	c.addresses = addresses
	c.namesAt = time.Now()
	return names, addresses
}
