package remote

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"cairn/engine/broker/fetcher"
	"cairn/platform/sockio"
)

// Config configures the connections to other brokers.
type Config struct {
	// FrameBytesMax is the maximum size of a response, in bytes.
	FrameBytesMax int
	// Timeout is how long a response may take in addition to the request's wait time. Default 2 s.
	Timeout time.Duration
	// Idle is how long an unused connection is kept open. Default 30 s.
	Idle time.Duration
}

// Deps holds the dependencies of Brokers.
type Deps struct {
	// Open opens a connection to a broker's node. It may block for a second or two.
	Open func(broker int32) (net.Conn, error)
	// TimeoutFactor, if set, multiplies Config.Timeout. It exceeds 1 while nodes are slow.
	TimeoutFactor func() int
}

// ErrClosed is the error for requests made during or after Close.
var ErrClosed = errors.New("cannot fetch from the broker: this node is shutting down")

// errBusy means that the caller has more than two requests in flight, which is a bug.
var errBusy = errors.New("two fetch requests are already in flight")

// Brokers sends fetch requests to other brokers. It is safe for concurrent use.
type Brokers struct {
	cfg     Config
	deps    Deps
	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex // protects the fields below; nothing that blocks is called while it is held
	callers   map[to]*caller
	processes map[int32]process
}

// process is one run of a broker, from its start until its next start.
type process struct {
	incarnation [16]byte        // zero until it is known
	ctx         context.Context // canceling it closes the connections to the broker
	cancel      context.CancelFunc
}

// New creates a Brokers. Connections are opened on first use.
func New(cfg Config, deps Deps) *Brokers {
	if cfg.Timeout <= 0 {
		cfg.Timeout = 2 * time.Second
	}
	if cfg.Idle <= 0 {
		cfg.Idle = 30 * time.Second
	}
	b := &Brokers{cfg: cfg, deps: deps, callers: map[to]*caller{}, processes: map[int32]process{}}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// Close closes all connections. Requests in flight fail with an error.
func (b *Brokers) Close() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.running.Wait()
}

// Registered records the id that a broker generated when it started. If the id has changed, the
// connections to the broker are closed. A broker that lost power has not closed them, and a fetch
// would wait for its timeout, which is half a minute while nodes are slow.
func (b *Brokers) Registered(broker int32, incarnation [16]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.processes[broker]; p.incarnation != incarnation && p.incarnation != [16]byte{} {
		p.cancel()
		delete(b.processes, broker)
	}
	p := b.process(broker)
	p.incarnation = incarnation
	b.processes[broker] = p
}

// process returns the current run of a broker. The caller holds mu.
func (b *Brokers) process(broker int32) process {
	p, ok := b.processes[broker]
	if !ok {
		p.ctx, p.cancel = context.WithCancel(b.ctx)
		b.processes[broker] = p
	}
	return p
}

// call is a fetch request in flight.
type call struct {
	q    fetcher.Request
	done func([]fetcher.Response, error)
}

// Fetch implements fetcher.Leaders.
func (b *Brokers) Fetch(broker int32, q fetcher.Request, done func([]fetcher.Response, error)) {
	if err := b.put(to{broker, q.Behind}, call{q, done}); err != nil {
		done(nil, err)
	}
}

func (b *Brokers) put(at to, q call) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return ErrClosed
	}
	c := b.callers[at]
	if c == nil {
		c = &caller{b: b, to: at, calls: make(chan call, 2)}
		b.callers[at] = c
		b.running.Go(c.run)
	}
	select {
	case c.calls <- q:
		return nil
	default:
		return errBusy
	}
}

// timeout returns the current value of Config.Timeout. A fetch that times out costs a slow leader
// another handshake and a full request.
func (b *Brokers) timeout() time.Duration {
	if b.deps.TimeoutFactor == nil {
		return b.cfg.Timeout
	}
	return b.cfg.Timeout * time.Duration(b.deps.TimeoutFactor())
}

// to is the destination of a fetch request: one of the two connections to a broker. Replicas
// outside the ISR use a separate connection, because their responses are large and may come from
// the leader's disk, and must not delay the fetches that acks=all producers wait for.
type to struct {
	broker int32
	behind bool
}

// caller sends the requests for one connection to a broker, and redials when needed.
type caller struct {
	b *Brokers
	to
	calls chan call // queued requests; at most two
}

// run sends the queued requests. It exits after Config.Idle without a request.
func (c *caller) run() {
	idle := time.NewTimer(c.b.cfg.Idle)
	defer idle.Stop()
	var l *fetchConn
	defer func() { l.close() }()
	for {
		select {
		case next := <-c.calls:
			if l.broken() {
				l.close()
				l = nil
			}
			if l == nil {
				if !next.q.Whole { // an incremental request needs an existing session
					next.done(nil, errSession)
					continue
				}
				var err error
				if l, err = c.dial(); err != nil {
					next.done(nil, err)
					continue
				}
			}
			l.send(next)
			idle.Reset(c.b.cfg.Idle)
		case <-idle.C:
			if !l.waits() && c.leave() {
				return
			}
			idle.Reset(c.b.cfg.Idle)
		case <-c.b.ctx.Done():
			for len(c.calls) > 0 { // no more requests can be queued after Close
				(<-c.calls).done(nil, ErrClosed)
			}
			return
		}
	}
}

// leave unregisters the caller and returns true, unless a request has been queued in the meantime.
func (c *caller) leave() bool {
	c.b.mu.Lock()
	defer c.b.mu.Unlock()
	if len(c.calls) > 0 {
		return false
	}
	delete(c.b.callers, c.to)
	return true
}

// dial opens a connection.
func (c *caller) dial() (*fetchConn, error) {
	c.b.mu.Lock()
	ctx := c.b.process(c.broker).ctx
	c.b.mu.Unlock()
	conn, err := c.b.deps.Open(c.broker)
	if err != nil {
		return nil, err
	}
	conn = sockio.Direct(conn)
	l := &fetchConn{cfg: c.b.cfg, timeout: c.b.timeout, conn: conn, reader: bufio.NewReaderSize(conn, readerBytes), sent: make(chan call, 2), over: make(chan struct{}), session: newSession()}
	l.stop = context.AfterFunc(ctx, func() {
		l.failed.Store(true)
		_ = conn.Close()
	})
	c.b.running.Go(l.read)
	return l, nil
}
