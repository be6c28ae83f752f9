// Package listen provides the listener and accept loop that all servers of a node use. A Listener
// (listener):
//
//   - listens, and rebinds to another address when the configuration changes;
//   - limits the number of connections, in total and per remote address;
//   - runs the handshake that authenticates the client;
//   - starts a goroutine for each connection.
//
// A Listener owns its listening socket and its accept goroutines. The server owns a connection from
// the call of its serve function until that function returns. A Listener is independent of any
// protocol.
package listen

import (
	"cmp"
	"container/list"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"regexp"
	"sync"
	"time"

	"cairn/platform/admission"
	"cairn/platform/descriptors"
	"cairn/platform/observe"
)

// Config configures a Listener.
type Config struct {
	// What is the term that log messages use for a connection of this listener, such as "Kafka
	// connection".
	What string
	// Address is the host:port to listen on. Port 0 selects any free port. If Address is empty, the
	// Listener does not listen.
	Address string
	// Listen opens a listening socket. It may return discovery.ErrNotYet if no network interface
	// has the address yet.
	Listen func(network, address string) (net.Listener, error)
	// Slots holds the connection limits. Several listeners may share one Slots.
	Slots *Slots
	// Priority says how near the process may be to its limit on open files when a TCP connection is
	// accepted.
	Priority descriptors.Priority
	// Open means that the listener requires no authentication. Its connections count as
	// authenticated from the start, so the limit on unauthenticated connections
	// (Slots.UnauthenticatedMax) does not apply.
	Open bool
	// Closed, if not nil, is called for each new connection. If it returns true, Open does not apply.
	Closed func(from netip.Addr) bool
	// Handshake, if not nil, runs before a connection is served and must finish within
	// HandshakeTimeout.
	Handshake        Handshake
	HandshakeTimeout time.Duration
	// Logins, if not nil, is the CPU budget for the listener's logins. The context of Handshake then
	// carries the connection's admission.Login.
	Logins *admission.Budget
	// QueueBursts leaves a burst of connections in the kernel's backlog, instead of evicting
	// clients that have only just connected. It has no effect during a flood of silent peers.
	QueueBursts bool
	// Refused is called with the reason when a limit refuses a connection. It may be nil. The
	// refusal is logged in any case.
	Refused func(Reason)
	Log     *slog.Logger
}

// ErrExpected is the error with which a Handshake closes a connection without a warning.
var ErrExpected = errors.New("the connection was expected to be refused")

// Handshake authenticates a new connection, and returns the connection to use from then on. It also
// returns the client's certificate if the client proved that it holds the private key, and nil
// otherwise. The handshake must return when ctx is done.
type Handshake func(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error)

// Conn is an accepted connection.
type Conn struct {
	Conn net.Conn
	// From is the remote IP address without its zone. It is invalid for connections other than TCP.
	From netip.Addr
	// Certificate is the client certificate that the handshake returned, or nil.
	Certificate *x509.Certificate
	// Login is nil without Config.Logins.
	Login *admission.Login

	// Sequence is the connection's sequence number, in order of acceptance.
	Sequence uint64

	slots      *Slots
	acceptedAt time.Time
	// known is true once the connection is authenticated and counts against Slots.Max. Slots.mu
	// protects known, protected and unauthenticatedEntry.
	known                bool
	protected            bool          // the limits of Login apply instead of Slots.UnauthenticatedMax
	unauthenticatedEntry *list.Element // entry in the list of unauthenticated connections, or nil
	raw                  net.Conn
}

// Listener is a listener with its accept loop. It applies connection limits, and can be rebound to
// another address while it runs.
type Listener struct {
	cfg     Config
	serve   func(*Conn)
	ctx     context.Context // cancels handshakes and retry delays
	stop    context.CancelFunc
	began   time.Time
	refused observe.LogLimiter
	logins  *admission.Queue

	accepting sync.WaitGroup // the accept loops and the rebind goroutine
	serving   sync.WaitGroup

	opening  sync.Mutex // held while binding an address; acquired before mu
	mu       sync.Mutex // protects what follows; nothing is called while it is held
	listener net.Listener
	at, want string // the current and the desired listen address
	started  bool
	moving   bool
	closed   bool
}

// ErrClosed is returned by a Listener that has been closed.
var ErrClosed = errors.New("the listener is closed")

// New returns a Listener that is not listening yet. The Listener calls serve on a new goroutine for
// each connection, and closes the connection when serve returns.
func New(cfg Config, serve func(*Conn)) *Listener {
	if cfg.Slots == nil {
		cfg.Slots = &Slots{}
	}
	d := &Listener{cfg: cfg, serve: serve, began: time.Now(), want: cfg.Address}
	d.ctx, d.stop = context.WithCancel(context.Background())
	d.logins = cfg.Logins.Queue(d.ctx, cmp.Or(cfg.Slots.unauthenticatedMax(), cfg.Slots.Max, math.MaxInt))
	return d
}

// Start begins accepting connections on the current address, and on any address that the listener
// is moved to later.
func (d *Listener) Start() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.started = true
	if d.listener != nil {
		d.acceptFrom(d.listener)
	}
	d.follow()
}

// Address returns the listen address, or nil if the Listener is not listening.
func (d *Listener) Address() net.Addr {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.listener == nil {
		return nil
	}
	return d.listener.Addr()
}

// Close stops listening and cancels the handshakes in progress. Connections that are already being
// served stay open; Wait waits for them.
func (d *Listener) Close() error {
	d.mu.Lock()
	l := d.listener
	d.listener, d.closed = nil, true
	d.mu.Unlock()
	d.stop()
	var err error
	if l != nil {
		err = l.Close()
	}
	d.accepting.Wait()
	return err
}

// Wait blocks until the handlers of all connections have returned. Call Close first.
func (d *Listener) Wait() { d.serving.Wait() }

// acceptFrom starts an accept loop that runs until l is closed. mu must be held.
func (d *Listener) acceptFrom(l net.Listener) {
	d.accepting.Go(func() { d.accept(l) })
}

// Backoff after a failed accept, which usually means that the process is out of file descriptors.
const (
	pauseMin = 5 * time.Millisecond
	pauseMax = time.Second
)

func (d *Listener) accept(l net.Listener) {
	pause := time.Duration(0)
	for {
		d.logins.Throttle(l)
		d.awaitSpace()
		c, err := l.Accept()
		if err == nil {
			pause = 0
			d.Admit(c)
			continue
		}
		if d.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		pause = min(max(2*pause, pauseMin), pauseMax)
		d.cfg.Log.Warn("cannot accept a "+d.cfg.What, "address", l.Addr().String(), "retry", pause, "error", err)
		select {
		case <-time.After(pause):
		case <-d.ctx.Done():
			return
		}
	}
}

const (
	// firstMessageTime is how long a slow device may need for its first message after it has connected.
	firstMessageTime = 2 * time.Second
	spacePoll        = 50 * time.Millisecond
)

// awaitSpace delays the next accept while too many logins wait, or while it would evict a client that
// has only just connected. The latter applies only while other logins wait, or as
// Config.QueueBursts says, so silent peers cannot keep the listener idle.
func (d *Listener) awaitSpace() {
	for d.ctx.Err() == nil && (d.logins.Busy() || d.cfg.QueueBursts && !d.cfg.Slots.flooded()) && d.cfg.Slots.wouldEvictWithin(firstMessageTime) {
		time.Sleep(spacePoll)
	}
	d.logins.AwaitSpace()
}

// Admit serves a connection, which need not come from this Listener's socket. If a limit is
// reached, it closes the connection.
func (d *Listener) Admit(c net.Conn) {
	g := &Conn{Conn: c, raw: c, From: AddressOf(c), slots: d.cfg.Slots, acceptedAt: time.Now()}
	if tcp, ok := c.(*net.TCPConn); ok && d.cfg.Priority.Check(tcp) != nil {
		_ = c.Close() // nothing was written
		if d.cfg.Refused != nil {
			d.cfg.Refused(Full)
		}
		d.logRefusal(g, "descriptors", descriptors.ErrExhausted)
		return
	}
	if reason, most := g.slots.enter(g, d.cfg.Open && (d.cfg.Closed == nil || !d.cfg.Closed(g.From))); reason != "" {
		_ = c.Close() // nothing was written
		if d.cfg.Refused != nil {
			d.cfg.Refused(reason)
		}
		d.logRefusal(g, string(reason), fmt.Errorf("the limit is %d %s", most, reason))
		return
	}
	g.Login = d.logins.Login(c, g.protect)
	d.serving.Go(func() {
		defer g.slots.leave(g)
		// the handler has finished writing, so a close error does not matter
		defer func() { _ = g.Conn.Close() }()
		err := d.handshake(g)
		if err == nil {
			d.serve(g)
		}
		if reason := g.Login.Close(); reason != nil {
			err = reason
		} else if g.slots.wasEvicted(g) {
			err = fmt.Errorf("more than %d connections are unauthenticated, so the oldest was closed", g.slots.unauthenticatedMax())
		}
		if err != nil && !errors.Is(err, ErrExpected) {
			d.logRefusal(g, kindOf(err), err)
		}
	})
}

// variable is a regular expression that finds where the variable part of an error message begins:
// an address, a time, or a value chosen by the client.
var variable = regexp.MustCompile(`["(\[]|\b[0-9]`)

// kindOf returns the constant prefix of an error message. It is the key for rate-limited logging,
// so the first occurrence of each kind of error is logged immediately.
func kindOf(err error) string {
	text := err.Error()
	if i := variable.FindStringIndex(text); i != nil {
		text = text[:i[0]]
	}
	return text
}

func (d *Listener) handshake(g *Conn) error {
	if d.cfg.Handshake == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(admission.NewContext(d.ctx, g.Login), d.cfg.HandshakeTimeout)
	defer cancel()
	c, certificate, err := d.cfg.Handshake(ctx, g.Conn)
	if err != nil {
		return err
	}
	g.Conn, g.Certificate = c, certificate
	return nil
}

// logRefusal logs why a connection was refused. Repeats of the same kind are rate-limited.
func (d *Listener) logRefusal(g *Conn, kind string, err error) {
	if times, due := d.refused.Due(kind, time.Since(d.began)); due {
		d.cfg.Log.Warn(d.cfg.What+" refused", "remote", g.raw.RemoteAddr().String(), "reason", err, "times", times)
	}
}

// AddressOf returns the IP address of a connection's peer, or the invalid address if it has none.
func AddressOf(c net.Conn) netip.Addr {
	if t, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return t.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}
