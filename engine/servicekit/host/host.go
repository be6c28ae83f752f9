// Package host gives a service Kafka and ZooKeeper clients that run inside the node on behalf of a
// principal. The servers apply that principal's ACLs, role and quotas, so a service needs no
// authorization rules of its own.
//
// A service takes a [Lease] for each request that it serves, and creates clients from the lease. The
// number of leases is limited, and ending a lease closes its clients. Nothing is cached, so an idle
// host has no connection and no goroutine.
//
// The package must never give a network client the full access of the Unix socket.
package host

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
)

// Errors of Begin, and causes with which a lease's context ends.
var (
	ErrBusy     = errors.New("this node serves too many requests of this kind; try again later")
	ErrDisabled = errors.New("disabled on this node")
	ErrClosed   = errors.New("the node is shutting down")
	ErrRevoked  = errors.New("the login is no longer valid; log in again")
)

// recheckInterval is how often a lease checks that its principal's login is still valid.
const recheckInterval = time.Second

// Server is the Kafka or the ZooKeeper server of this node.
type Server interface {
	// Admits returns an error if the principal could not use the server's own listeners.
	Admits(*policy.Principal) error
	// ServeAs serves a connection with the principal's rights, and closes it.
	ServeAs(net.Conn, *policy.Principal)
}

// Config configures a Host.
type Config struct {
	NodeID int32
	Limits limits.Services
	// ZooKeeperFrameBytesMax is the ZooKeeper server's limit on the size of a request.
	ZooKeeperFrameBytesMax int
}

// Deps are the dependencies of a Host.
type Deps struct {
	Users *auth.Users
	// Kafka and ZooKeeper are each nil if that protocol is disabled.
	Kafka, ZooKeeper Server
	// Dial connects to ServeForwarded on another node. It is nil on a standalone node.
	Dial func(node uint64) (net.Conn, error)
}

// Host creates the clients of one node's services. It is safe for concurrent use.
type Host struct {
	cfg               Config
	deps              Deps
	requests, streams *slots
	smallWrites       *slots
	largeBodies       *slots
	forwarded         atomic.Int32 // open connections from other nodes
	handlers          sync.Map     // the name of a query → its Handle
	acceptors         sync.Map     // the name of a stream → its function from Accept

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
}

// New returns a host.
func New(cfg Config, deps Deps) *Host {
	h := &Host{cfg: cfg, deps: deps, requests: newSlots(cfg.Limits.RequestsMax), streams: newSlots(cfg.Limits.StreamsMax)}
	h.smallWrites, h.largeBodies = newSlots(cfg.Limits.SmallWritesMax), newSlots(max(cfg.Limits.LargeBodiesMax, 1))
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// Close cancels the contexts of all leases, and refuses new leases.
func (h *Host) Close() { h.cancel() }

// Context returns a context that ends when the node begins to stop, before its listeners close.
func (h *Host) Context() context.Context { return h.ctx }

// Protocol selects the server that a lease uses.
type Protocol uint8

// The protocols.
const (
	Kafka Protocol = iota
	ZooKeeper
)

// Request describes the lease that a service wants.
type Request struct {
	Principal policy.Principal
	Protocol  Protocol
	// Stream means that the lease may last indefinitely. Such leases have a separate limit, so that
	// they cannot block short requests.
	Stream bool
	// Optional means that the client can do without the lease, so it gets only a spare slot.
	Optional bool
	// SmallWrite means that the lease counts against limits.Services.SmallWritesMax.
	SmallWrite bool
	// Unlimited means that the caller bounds the number of such leases itself, so that it takes no slot.
	Unlimited bool
	// Valid, if not nil, is called periodically. The lease is revoked when it returns false.
	Valid func() bool
}

// Lease is the right to use one server as one principal. It is safe for concurrent use.
type Lease struct {
	host    *Host
	request Request
	stamp   Stamp
	ctx     context.Context
	cancel  context.CancelCauseFunc

	mu      sync.Mutex // protects closers; nothing is called while it is held
	closers []func()
}

// Begin returns a lease, which the caller must end. It waits briefly if the limit is reached.
//
// The error wraps ErrDisabled, ErrBusy, ErrClosed, an error of Server.Admits, or ctx's error.
func (h *Host) Begin(ctx context.Context, q Request) (*Lease, error) {
	server, name := h.deps.Kafka, "Kafka"
	if q.Protocol == ZooKeeper {
		server, name = h.deps.ZooKeeper, "ZooKeeper"
	}
	switch {
	case server == nil:
		return nil, fmt.Errorf("%s is %w", name, ErrDisabled)
	case h.ctx.Err() != nil:
		return nil, ErrClosed
	}
	p := &q.Principal
	l := &Lease{host: h, request: q, stamp: h.StampOf(p.Name(), p.Certified)}
	if err := server.Admits(p); err != nil {
		return nil, err
	}
	release, err := h.takeSlot(ctx, &q)
	if err != nil {
		return nil, err
	}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	stop := context.AfterFunc(h.ctx, func() { l.cancel(ErrClosed) })
	l.closers = []func(){release, func() { stop() }}
	time.AfterFunc(recheckInterval, l.recheck)
	return l, nil
}

// ReserveLargeBody waits briefly until the principal may hold a large request body in memory. The
// error is ErrBusy or ctx's.
func (h *Host) ReserveLargeBody(ctx context.Context, p *policy.Principal) (release func(), err error) {
	return h.largeBodies.take(ctx, holder{p.Name(), p.Address}, limits.ServiceWaitMax)
}

func (h *Host) takeSlot(ctx context.Context, q *Request) (release func(), err error) {
	pool := h.requests
	switch {
	case q.Unlimited:
		return func() {}, nil
	case q.Stream:
		pool = h.streams
	case q.SmallWrite:
		pool = h.smallWrites
	}
	client := holder{q.Principal.Name(), q.Principal.Address}
	if q.Optional {
		return pool.takeSpare(client)
	}
	return pool.take(ctx, client, limits.ServiceWaitMax)
}

// Context returns a context that ends with the lease, with the context given to Begin, when the node
// stops (ErrClosed), or when the principal's login becomes invalid (ErrRevoked).
func (l *Lease) Context() context.Context { return l.ctx }

// End closes the lease's clients and frees its slot.
func (l *Lease) End() {
	l.cancel(nil)
	l.mu.Lock()
	closers := l.closers
	l.closers = nil
	l.mu.Unlock()
	for i := len(closers) - 1; i >= 0; i-- {
		closers[i]()
	}
}

// onEnd registers a function for End to call. If the lease's context has ended, onEnd calls the
// function itself and returns the cause.
func (l *Lease) onEnd(f func()) error {
	l.mu.Lock()
	err := context.Cause(l.ctx)
	if err == nil {
		l.closers = append(l.closers, f)
	}
	l.mu.Unlock()
	if err != nil {
		f()
	}
	return err
}

func (l *Lease) recheck() {
	switch {
	case l.ctx.Err() != nil:
	case l.Revoked():
		l.cancel(ErrRevoked)
	default:
		time.AfterFunc(recheckInterval, l.recheck)
	}
}

// Revoked reports whether the principal's login has become invalid.
func (l *Lease) Revoked() bool {
	p, users := &l.request.Principal, l.host.deps.Users
	switch {
	case p.Owner:
		return false
	case l.request.Valid != nil && !l.request.Valid():
		return true
	case p.User == nil:
		return users.Any() // services require a login once the first user exists
	}
	return !users.Is(*p.User) || l.host.StampOf(p.User.Name, p.Certified) != l.stamp
}

// Stamp is a fingerprint of a user's credentials. It is zero if the user does not exist.
type Stamp [sha256.Size]byte

// StampOf returns a value that changes with the user's password or, if certified is true, when the
// user's certificates are revoked.
func (h *Host) StampOf(name string, certified bool) Stamp {
	user, ok := h.deps.Users.Find(name)
	if !ok {
		return Stamp{}
	}
	if certified {
		return sha256.Sum256([]byte(user.Certificate()))
	}
	var salts []byte // every new password gets new salts
	for _, mechanism := range user.Mechanisms() {
		credential, _ := user.Credential(mechanism)
		salts = append(append(salts, credential.Salt...), credential.StoredKey...)
	}
	return sha256.Sum256(salts)
}
