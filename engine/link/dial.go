package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"cairn/platform/identity"
	"cairn/platform/sockio"
)

// Connection timeouts and limits. The timeouts grow while nodes are slow (slow.go).
const (
	// The dial timeouts. The kernel retransmits a SYN only after a second, so it is faster to time
	// out and dial again. The timeouts grow in three steps:
	//
	//  1. The first attempts are short, because a flapping network may be up for only 100 ms.
	//  2. Later attempts allow enough time for a slow node or network.
	//  3. The last step allows enough time for a CPU that needs seconds for a TLS handshake.
	//
	// The next step begins after fastAttempts failures. It also begins as soon as an attempt
	// connects but times out in the handshake, because a slow node would never finish its handshake
	// within the short timeouts. A handshake times out early only if the node's kernel does not
	// acknowledge it (see handshakeContext).
	fastAttempts     = 8
	fastConnect      = 125 * time.Millisecond
	fastHandshake    = 2 * fastConnect
	connectTimeout   = 600 * time.Millisecond
	handshakeTimeout = 1500 * time.Millisecond

	helloTimeout = 5 * time.Second
	idleMax      = 5 * time.Second // a connection is closed if nothing arrives for this long, not even a heartbeat
	redialMin    = 20 * time.Millisecond
	redialMax    = 250 * time.Millisecond
	// moveMax is the maximum backoff for dialing a node's new address while its old address still
	// works.
	moveMax        = 5 * time.Second
	streamStallMax = 10 * time.Second
	incomingMax    = 256 // incoming connections from peers
	// unidentifiedMax limits the incoming connections that are not known to come from a peer. These
	// are connections in their handshake, and requests of the Raft protocol, which any node may
	// send.
	unidentifiedMax = 128
)

// probeInterval is the time between two heartbeats (probes) on a connection. Each peer has one
// connection for bulk messages and one for urgent messages. The urgent connection sends heartbeats
// often enough to detect a silent network partition, in either direction, within an election
// timeout.
var probeInterval = [kinds]time.Duration{kindBulk: 500 * time.Millisecond, kindUrgent: urgentProbe}

const urgentProbe = 125 * time.Millisecond

// adoptPause is how long to wait before switching to a replacement connection, in case the old
// connection still delivers a late heartbeat response. That happens when the peer was only paused
// briefly: on resuming, the peer accepts the new connection and responds on the old connection at
// the same moment.
const adoptPause = 20 * time.Millisecond

// timeoutStep selects the dial timeouts. It grows with consecutive failed attempts.
type timeoutStep int

// stepAfter selects the dial timeouts for the next attempt. The first argument is the number of
// failed attempts so far. The second is how many of those attempts connected but then timed out in
// the handshake.
func stepAfter(failed, slow int) timeoutStep { return timeoutStep(max(failed/fastAttempts, slow)) }

// times returns the timeouts for the TCP connect and for the handshake.
func (p timeoutStep) times() (connectMax, handshakeMax time.Duration) {
	switch p {
	case 0:
		return fastConnect, fastHandshake
	case 1:
		return connectTimeout, handshakeTimeout
	}
	return connectTimeout, helloTimeout
}

// errSlow means that the TCP connection was established, but the handshake timed out.
var errSlow = errors.New("connected, but the handshake timed out")

// dial opens a connection and sends this node's hello (the handshake message).
func (l *Link) dial(ctx context.Context, id laneID, address string, p timeoutStep) (net.Conn, error) {
	h := hello{protocol: id.protocol, kind: id.kind, from: l.cfg.NodeID, to: id.to, process: l.process, cluster: l.cfg.Cluster, ensemble: l.ensembleNow()}
	if l.isOlder(id.to) {
		return nil, ErrOlderRelease
	}
	secure := l.onlyKeys()
	c, err := l.greet(ctx, address, h, secure, p)
	switch {
	case errors.Is(err, verdictVersion): // the peer runs release 1
		l.refuseOlder(id.to)
		return nil, ErrOlderRelease
	case secure && (err == nil || errors.Is(err, verdictDouble)):
		l.mu.Lock()
		if delete(l.doubledBy, id.to); err != nil {
			l.doubledBy[id.to] = time.Now()
		}
		l.mu.Unlock()
	// The peer already requires TLS, but this node has not learned that yet. Retry with TLS.
	case errors.Is(err, verdictKey) && !secure && l.machine != nil:
		c, err = l.greet(ctx, address, h, true, p)
		if err != nil {
			err = afterPlaintext{err}
		}
	}
	return c, err
}

// greet connects, and performs the handshake.
func (l *Link) greet(ctx context.Context, address string, h hello, secure bool, p timeoutStep) (net.Conn, error) {
	at := target{h.to, address}
	if secure && l.isWrongNode(at) {
		return nil, identity.ErrOther
	}
	if l.timeoutFactor() > 2 {
		p = max(p, 1) // a slow node would not even notice in time that it has connected
	}
	connectMax, handshakeMax := p.times()
	connecting, connected := context.WithTimeout(ctx, l.extend(connectMax))
	raw, err := l.deps.Dial(connecting, "tcp", address)
	connected()
	if err != nil {
		return nil, err
	}
	ctx, cancel := handshakeContext(ctx, raw, handshakeMax, l.helloMax())
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	c, err := l.handshake(raw, at, h, secure)
	if !stop() {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return c, nil
}

// handshakeContext returns the context for a handshake on c. It is canceled with errSlow after the
// timeout. While the peer's kernel acknowledges the handshake, the timeout is renewed for up to
// the limit in total, because a busy peer would be even slower in a second attempt.
func handshakeContext(parent context.Context, c net.Conn, timeout, limit time.Duration) (context.Context, context.CancelFunc) {
	limited, stop := context.WithTimeoutCause(parent, limit, errSlow)
	ctx, cancel := context.WithCancelCause(limited)
	var check func()
	check = func() {
		if ctx.Err() == nil && sockio.Delivers(c, timeout) {
			time.AfterFunc(timeout, check)
		} else {
			cancel(errSlow)
		}
	}
	time.AfterFunc(timeout, check)
	return ctx, stop
}

// handshake starts TLS on c if secure is true, sends the hello (the handshake message), and reads
// the peer's one-byte response.
func (l *Link) handshake(c net.Conn, at target, h hello, secure bool) (_ net.Conn, err error) {
	if secure {
		if c, err = l.startTLS(c, at); err != nil {
			return nil, err
		}
	}
	var response [1]byte
	if _, err = c.Write(h.append(nil)); err == nil {
		_, err = io.ReadFull(c, response[:])
	}
	if err == nil && verdict(response[0]) != verdictOK {
		err = verdict(response[0])
	}
	if errors.Is(err, verdictSuperseded) {
		l.sendFenceNote(c)
	}
	if secure { // in TLS 1.3, a rejected client key shows only at the first read
		err = l.noteRejection(h.to, err)
	}
	return c, err
}

// dialDedicated dials a separate connection for one call of Request, Stream or Open. It tries each
// of the node's addresses once, with the timeouts connectTimeout and handshakeTimeout.
func (l *Link) dialDedicated(id laneID) (net.Conn, error) {
	l.mu.Lock()
	addresses, closed := l.candidates(id.to, l.peers[id.to]), l.closed
	l.mu.Unlock()
	if len(addresses) == 0 || closed {
		return nil, ErrClosed
	}
	var failed error
	for _, address := range addresses {
		c, err := l.dial(l.ctx, id, address, stepAfter(fastAttempts, 0))
		if err == nil {
			return c, nil
		}
		failed = errors.Join(failed, fmt.Errorf("at %s: %w", address, err))
	}
	return nil, failed
}

// reach dials the peer until it has a connection. Between attempts, it calls Handler.Lost if
// messages were dropped meanwhile. It returns nil if the lane (the send queue to the peer) is
// closed.
func (w *lane) reach() net.Conn {
	wait, slow, logged := redialMin, 0, map[string]bool{}
	lostAt := time.Now()
	for failed := 0; w.ctx.Err() == nil; failed++ {
		began := time.Now()
		addresses := w.candidates()
		index := failed % len(addresses)
		c, err := w.l.dial(w.ctx, w.id, addresses[index], stepAfter(failed, slow))
		if err == nil {
			w.probes = probes{pace: time.Since(began)}
			if index > 0 {
				w.move()
			}
			return c
		}
		if errors.Is(err, errSlow) {
			slow++
		}
		// There are several connections to each peer, and all fail for the same reason. So log the
		// failure only for one of them, the connection for urgent raft messages.
		speaks := w.id.protocol == Raft && w.id.kind == kindUrgent
		if what := addresses[index] + reason(err); speaks && !logged[what] && w.ctx.Err() == nil && !errors.Is(err, verdictUnnamed) {
			logged[what] = true
			w.l.deps.Observer.Log.Info("cannot connect to another node", "node", w.id.to, "address", addresses[index], "error", err)
		}
		if speaks && failed >= fastAttempts && time.Since(lostAt) >= w.l.extend(idleMax) {
			w.l.AbortPipes(w.id.to)
		}
		if index < len(addresses)-1 {
			continue // try the next address without a backoff
		}
		w.pause(w.l.extend(wait) - time.Since(began)) // the attempt's duration counts toward the backoff
		wait = min(2*wait, redialMax)
	}
	return nil
}

// reason returns an error's text without the local port, which differs for every attempt.
func reason(err error) string {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "lookup failed" // the text of the cause may have the port of the DNS query
	}
	if at := (*net.OpError)(nil); errors.As(err, &at) {
		err = at.Err
	}
	return err.Error()
}

// pause waits before the next dial.
func (w *lane) pause(wait time.Duration) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		_, lost := w.take()
		w.reportLost(lost)
		select {
		case <-timer.C:
			return
		case <-w.ctx.Done():
			return
		case <-w.wake:
		}
	}
}

// spare dials a replacement for a connection to a peer. It is started when heartbeats go unanswered
// or when the peer's address has changed. The zero value means that no replacement is being dialed.
type spare struct {
	connected chan net.Conn // nil while no spare is being dialed
	cancel    context.CancelFunc
}

// start dials the peer's current address in the background, retrying with a backoff of up to
// pauseMax.
func (s *spare) start(w *lane, pauseMax time.Duration) {
	ctx, cancel := context.WithCancel(w.ctx)
	connected := make(chan net.Conn)
	s.connected, s.cancel = connected, cancel
	w.l.running.Add(1)
	go func() {
		defer w.l.running.Done()
		defer cancel()
		pause, slow := redialMin, 0
		for failed := 0; ctx.Err() == nil; failed++ {
			again := time.After(pause)
			c, err := w.l.dial(ctx, w.id, w.candidates()[0], stepAfter(failed, slow))
			if errors.Is(err, errSlow) {
				slow++
			}
			if err != nil {
				select {
				case <-again:
				case <-ctx.Done():
				}
				pause = min(2*pause, pauseMax)
				continue
			}
			select {
			case connected <- c:
			case <-ctx.Done():
				// The replacement is no longer needed. Closing it is safe: nothing was sent on it,
				// so the peer has not switched to it.
				_ = c.Close()
			}
			return
		}
	}()
}

func (s *spare) stop() {
	if s.cancel != nil {
		s.cancel()
	}
	s.connected, s.cancel = nil, nil
}

// suspect is called when heartbeats on one connection go unanswered. It makes the related
// connections send a heartbeat now.
func (l *Link) suspect(of *lane) {
	for _, w := range l.related(of) {
		if w != of {
			select {
			case w.suspected <- struct{}{}:
			default:
			}
		}
	}
}

// abandon resets the related connections if they are stuck. Link.suspect has asked each of them to
// send a heartbeat. A connection that still has not done so is blocked in a write because its socket
// buffer is full.
func (l *Link) abandon(of *lane) {
	for _, w := range l.related(of) {
		if w != of && len(w.suspected) > 0 {
			w.abort()
		}
	}
}

// abort resets a connection that has timed out, and the related connections. Those would otherwise
// wait for TCP retransmissions, which back off exponentially.
func (l *Link) abort(of *lane) {
	for _, w := range l.related(of) {
		w.abort()
	}
}

// related returns the given lane and the lanes that presumably share its failures: the lanes of the
// same protocol to the same peer, or all lanes to that peer if the given lane watches them.
func (l *Link) related(of *lane) (lanes []*lane) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, w := range l.lanes {
		if id.to == of.id.to && (id.protocol == of.id.protocol || of.id == watcherOf(id.to)) {
			lanes = append(lanes, w)
		}
	}
	return lanes
}
