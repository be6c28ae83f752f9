package kafkaserver

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/kafka/wire"
	"cairn/platform/listen"
	"cairn/platform/sockio"
)

// conn is one client connection. Its reader goroutine reads requests, runs their handlers, and
// sends the responses that are ready immediately. Its responder goroutine sends later responses and
// resumes waiting requests, such as fetches.
//
// A request is in the queue field from before its handler runs until its response has been sent.
// Requests are handled one at a time, except that consecutive requests of a pipelined API may be in
// flight together (pipeline.go).
type conn struct {
	server     *Server
	listener   *listener
	net        net.Conn
	input      frameReader // beneath reader
	reader     *bufio.Reader
	readerSize int // what reader grows to once it is empty; reader goroutine only
	writer     *sockio.Writer
	clientAddr netip.Addr
	localHost  string // the address of this node that the client connected to
	localPort  int32
	serial     uint64 // its key in Server.conns
	broker     int32  // the peer's broker id, or -1 for a client connection
	session    int32  // the peer's fetch session id, or 0; reader goroutine only
	ctx        context.Context
	cancel     context.CancelFunc
	refused    refusedFirst // Produce batches rejected on this connection; reader goroutine only
	clientID   string       // client id of the last request; reader goroutine only
	privileges privileges   // follow from clientID; reader goroutine only
	// shownID is the client id to log, and software is the client software's name and version. Each
	// is nil until it is known.
	shownID   atomic.Pointer[string]
	software  atomic.Pointer[string]
	login     login
	producers ConnectedProducers
	pacing    producePacing
	identity  atomic.Pointer[principal] // cached identity for authorization

	work  chan struct{} // wakes the responder; capacity 1
	moved chan struct{} // wakes the reader when the queue shrinks; capacity 1

	// mu protects the fields below and the responses of queued requests. No other code is called
	// while it is held.
	mu       sync.Mutex
	queue    []*request // in order of arrival
	bytes    int64      // memory of the queued requests
	tasks    []func()
	onClose  func()
	onNext   func()     // ends the wait of the parked request when another request arrives
	sending  bool       // a goroutine is sending; only one may at a time
	batch    []*request // the requests whose responses are being sent
	closed   bool
	stopping bool // no further requests are read

	pipelining bool // the connection is counted in Server.pipelining
	longQueue  bool // the array of the queue is too large to keep
}

// readerBytes is the size of a connection's read buffer. One read can fetch several small requests,
// and larger bodies bypass the buffer.
const readerBytes = 4 << 10

// readerBytesTLS replaces readerBytes on a TLS connection until its client pipelines requests. TLS
// has a buffer of its own, so ours saves no system calls. It only shows handleInRound that another
// request has arrived.
const readerBytesTLS = 256

func newConn(s *Server, l *listener, nc net.Conn) *conn {
	var input io.Reader = nc
	if r, ok := nc.(*replayed); ok {
		nc, input = r.Conn, io.MultiReader(bytes.NewReader([]byte{r.first}), r.Conn)
	}
	c := &conn{
		server: s, listener: l, net: nc, broker: -1,
		writer: sockio.NewWriter(nc, sockio.Config{StallTimeout: s.limits.StallTimeout, AllowSlow: s.budget.uncontended, Counters: &s.sent}),
		work:   make(chan struct{}, 1),
		moved:  make(chan struct{}, 1),
	}
	c.input = frameReader{conn: c, from: input}
	c.readerSize = readerBytes
	if _, encrypted := nc.(*tls.Conn); encrypted {
		c.readerSize = readerBytesTLS
	}
	c.reader = bufio.NewReaderSize(&c.input, c.readerSize)
	c.producers = s.deps.trackProducers()
	c.login.mechanisms = l.config.Login
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.clientAddr = addrOf(nc.RemoteAddr())
	c.login.via, c.login.local = &l.config, c.clientAddr.IsLoopback()
	if local, ok := nc.LocalAddr().(*net.TCPAddr); ok {
		c.localHost, c.localPort = advertisedHost(local.AddrPort().Addr(), interfaceAddresses), int32(local.Port)
		if fixed := c.server.cfg.FixedHost; fixed != nil {
			c.localHost = fixed(c.localHost)
		}
	}
	return c
}

// isPeer reports whether the connection comes from another node, so that its fetches are follower
// fetches.
func (c *conn) isPeer() bool { return c.broker >= 0 }

func addrOf(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// Reasons for closing a connection after its earlier requests have been responded to.
var (
	errStopping  = errors.New("the server is shutting down")
	errNotServed = errors.New("unsupported request")
)

// orderly reports whether in-flight requests still get their responses before the connection is
// closed because of err. They do if the connection itself still works, that is, if the client sent
// an invalid request or the server is shutting down.
func orderly(err error) bool {
	for _, target := range [...]error{errStopping, errNotServed, errLogin, wire.ErrFrame, wire.ErrHeader, wire.ErrBody} {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// read is the main loop of the reader goroutine.
func (c *conn) read() {
	var err error
	for err == nil {
		err = c.next()
	}
	if orderly(err) {
		c.drain()
	}
	c.shut(err)
}

// next reads one request and runs its handler.
func (c *conn) next() error {
	c.input.inFrame = false
	if c.reader.Size() < c.readerSize && c.reader.Buffered() == 0 {
		c.reader = bufio.NewReaderSize(&c.input, c.readerSize)
	}
	if c.login.raw {
		return c.rawStep()
	}
	route, length, err := c.await()
	if err != nil {
		return err
	}
	if err := c.checkAuthenticated(route.Key, length); err != nil {
		return err
	}
	a := c.server.table.find(route.Key)
	switch {
	case a != nil && !a.serves(route.Version) && route.Key == wire.KeyApiVersions:
		return c.unknownApiVersions(a, route, length)
	case a == nil || !a.serves(route.Version):
		c.peekClientID()
		return c.server.notServed(route)
	case length > c.server.limits.FrameBytesMax:
		return c.refuseLong(a, route, length)
	case !a.records && length > c.server.limits.ControlFrameBytesMax:
		return fmt.Errorf("%w: %s request of %d bytes exceeds the limit of %d", wire.ErrFrame, a.name, length, c.server.limits.ControlFrameBytesMax)
	}
	if c.server.withdrawn.Load().refusesRequest(route.Key, &c.server.budget) {
		listen.Abort(c.net)
		return errWithdrawn
	}
	if c.needsReset(route.Key) {
		listen.Abort(c.net)
		return errNoLease
	}
	if err := c.awaitThrottle(a); err != nil {
		return err
	}
	if err := c.waitForBudget(a, int64(wire.FrameCost(length))+stateBytes(a, nil)); err != nil {
		return err
	}
	r, err := c.readRequest(a, route, length)
	if err != nil {
		return err
	}
	if route.Key == wire.KeyProduce && c.server.deps.Rounds.Slow() {
		c.handleInRound(r, length)
	} else {
		c.handle(r)
	}
	return c.login.failed
}

// await waits for the next frame and peeks at its length, API key, version and correlation id. The
// idle timeout does not apply while requests are in flight.
func (c *conn) await() (wire.Header, int, error) {
	for {
		if c.isStopping() {
			return wire.Header{}, 0, errStopping
		}
		if c.reader.Buffered() >= 4+wire.HeaderMin {
			break // already buffered, so no deadline is needed
		}
		if idle := c.idle(); idle > 0 {
			c.setReadDeadline(time.Now().Add(idle))
		} else {
			c.setReadDeadline(time.Time{})
		}
		_, err := c.reader.Peek(1)
		if err == nil {
			break
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			if c.inFlight() > 0 || c.isStopping() {
				continue
			}
			return wire.Header{}, 0, fmt.Errorf("idle timeout: %w", err)
		}
		return wire.Header{}, 0, err
	}
	if c.reader.Buffered() < 4+wire.HeaderMin {
		_ = c.net.SetReadDeadline(time.Now().Add(c.server.limits.FrameTimeout))
	}
	b, err := c.reader.Peek(4 + wire.HeaderMin)
	if err != nil {
		if len(b) >= 4 {
			if _, lengthErr := wire.FrameLength([4]byte(b), c.server.limits.FrameBytesMax); lengthErr != nil {
				err = lengthErr
			}
		}
		return wire.Header{}, 0, err
	}
	route := wire.ParseRoute(b[4:])
	longest := c.server.limits.FrameBytesMax
	if route.Key == wire.KeyProduce {
		longest = max(longest, longFrameMax)
	}
	n, err := wire.FrameLength([4]byte(b), longest)
	return route, n, err
}

// setReadDeadline sets the read deadline, unless the connection is stopping. conn.stop has then set
// a deadline in the past to interrupt the reader, and that deadline must stay.
func (c *conn) setReadDeadline(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopping {
		_ = c.net.SetReadDeadline(t)
	}
}

func (c *conn) isStopping() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopping
}

func (c *conn) inFlight() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue)
}

// bulkyBytes is the memory that a request with a potentially large response, such as Metadata,
// reserves before its handler runs. It is a fixed amount, because the size of the response is not
// known yet.
const bulkyBytes = 64 << 10

// reserveBulky admits a request with a potentially large response, such as Metadata. Only a few
// such requests may run at once, so it first waits for a turn. It then waits for bulkyBytes of the
// server's memory budget.
//
// It returns false if the memory is not available within StallTimeout. Waiting longer would not
// help: by then, clients that do not read their responses have been disconnected, so the memory can
// only be held by other requests that are waiting too.
func (c *conn) reserveBulky(r *request) bool {
	s := c.server
	select {
	case s.bulky <- struct{}{}:
		r.bulky = true
	case <-c.ctx.Done():
		return true // the connection is closed, so the response will be dropped
	}
	ctx, cancel := context.WithTimeout(c.ctx, s.limits.StallTimeout)
	defer cancel()
	if _, ok := s.budget.takeMore(bulkyBytes, ctx.Done()); !ok {
		return c.ctx.Err() != nil
	}
	r.moments.taken = s.deps.Clock.Now().Mono
	r.cost += bulkyBytes
	return true
}

// handle runs the request's handler and sends the responses that are ready.
func (c *conn) handle(r *request) {
	if r.refusedByRestore() {
		r.closeConn(restoringReason)
	} else if r.api.bulky && !c.reserveBulky(r) {
		r.closeConn("not enough memory for the response")
	} else {
		work := c.begin(r.clientID)
		r.api.handle(c.server, r)
		c.chargeHandler(work)
	}
	c.mu.Lock()
	r.inline = false
	c.mu.Unlock()
	c.send()
}

// complete marks a request's response as ready to send, and releases the buffer that the request
// was read into. It may be called from any goroutine and does not block.
func (c *conn) complete(r *request) {
	s := c.server
	s.frames.Put(r.frame)
	if r.encoded != nil {
		r.bytes = int64(len(*r.encoded))
	}
	for _, p := range r.parts {
		r.bytes += int64(len(p.Bytes))
	}
	s.budget.force(r.bytes)
	s.budget.give(r.cost)
	if r.bulky {
		<-s.bulky
	}
	if r.moments.ready == 0 {
		r.moments.ready = s.deps.Clock.Now().Mono
	}
	c.mu.Lock()
	if r.inline && r.moments.kept == 0 {
		r.moments.kept = r.moments.ready // the handler responded synchronously
	}
	r.frame, r.body = nil, nil
	if !r.api.pipelined {
		c.onClose, c.onNext = nil, nil
	}
	r.ready = true
	closed := c.closed
	wake := !closed && !r.inline && c.queue[0] == r
	c.mu.Unlock()
	switch {
	case closed:
		r.finish(s.deps.Clock.Now().Mono)
	case wake:
		signal(c.work)
	}
}

func (c *conn) setOnClose(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.onClose = f
	return true
}

func (c *conn) setOnNext(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onNext = f
}

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// later queues f to run on the connection's responder goroutine.
func (c *conn) later(f func()) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.tasks = append(c.tasks, f)
	c.mu.Unlock()
	signal(c.work)
}

// respond is the main loop of the responder goroutine.
func (c *conn) respond() {
	for {
		select {
		case <-c.work:
		case <-c.ctx.Done():
			return
		}
		c.mu.Lock()
		tasks := c.tasks
		c.tasks = nil
		c.mu.Unlock()
		for _, f := range tasks {
			f()
		}
		c.send()
	}
}

// drain waits until the responses to all in-flight requests have been sent.
func (c *conn) drain() {
	for c.inFlight() > 0 {
		select {
		case <-c.moved:
		case <-c.ctx.Done():
			return
		}
	}
}

// stop makes the connection close once the responses to its in-flight requests have been sent.
func (c *conn) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping = true
	_ = c.net.SetReadDeadline(time.Unix(1, 0))
}

// shut closes the connection. Only the first call has an effect.
func (c *conn) shut(reason error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed = true
	c.stopPipelining()
	onClose := c.onClose
	c.onClose, c.onNext, c.tasks = nil, nil, nil
	// Collect the responses that are ready but will never be sent, to release their buffers below.
	// The others are released elsewhere: by the sending goroutine if they are being sent, and by
	// conn.complete if they are not ready yet.
	var unsent []*request
	for _, r := range c.queue {
		if r.ready && !r.taken {
			unsent = append(unsent, r)
		}
	}
	c.mu.Unlock()
	c.cancel()
	c.producers.Close()
	_ = c.net.Close()
	now := c.server.deps.Clock.Now().Mono
	for _, r := range unsent {
		r.finish(now)
	}
	if onClose != nil {
		onClose()
	}
	c.server.ended(c, reason)
}
