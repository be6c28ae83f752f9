package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// Connection timeouts and limits.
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
	// within the short timeouts.
	fastAttempts   = 8
	fastConnect    = 125 * time.Millisecond
	fastDial       = 2 * fastConnect // timeout for the whole attempt, including the handshake
	connectTimeout = 600 * time.Millisecond
	dialTimeout    = 1500 * time.Millisecond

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

// times returns the timeouts for the TCP connect and for the whole attempt.
func (p timeoutStep) times() (connectMax, dialMax time.Duration) {
	switch p {
	case 0:
		return fastConnect, fastDial
	case 1:
		return connectTimeout, dialTimeout
	}
	return connectTimeout, helloTimeout
}

// errSlow means that the TCP connection was established, but the handshake timed out.
var errSlow = errors.New("connected, but the handshake timed out")

// dial opens a connection and sends this node's hello (the handshake message).
func (l *Link) dial(ctx context.Context, id laneID, address string, p timeoutStep) (net.Conn, error) {
	connectMax, dialMax := p.times()
	ctx, cancel := context.WithTimeout(ctx, dialMax)
	defer cancel()
	connecting, connected := context.WithTimeout(ctx, connectMax)
	defer connected()
	h := hello{protocol: id.protocol, kind: id.kind, from: l.cfg.Box, to: id.to, process: l.process, cluster: l.cfg.Cluster, ensemble: l.ensembleNow()}
	secure := l.onlyKeys()
	c, err := l.greet(ctx, connecting, address, h, secure)
	switch {
	case errors.Is(err, verdictVersion): // the peer runs a release from before ensembles had ids
		h.unnamed = true
		c, err = l.greet(ctx, connecting, address, h, secure)
	case secure && (err == nil || errors.Is(err, verdictDouble)):
		l.mu.Lock()
		if delete(l.doubledBy, id.to); err != nil {
			l.doubledBy[id.to] = time.Now()
		}
		l.mu.Unlock()
	// The peer already requires TLS, but this node has not learned that yet. Retry with TLS.
	case errors.Is(err, verdictKey) && !secure && l.machine != nil:
		c, err = l.greet(ctx, connecting, address, h, true)
	}
	// The TCP connect has its own, shorter timeout. So if ctx has expired, the connect succeeded
	// and the handshake was too slow.
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errSlow
	}
	return c, err
}

// greet connects, sends the hello (the handshake message) and reads the peer's one-byte response.
// The first context limits the whole attempt, and the second limits only the TCP connect.
func (l *Link) greet(ctx, connecting context.Context, address string, h hello, secure bool) (net.Conn, error) {
	c, err := l.connect(ctx, connecting, h.to, address, secure)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	var answer [1]byte
	if _, err = c.Write(h.append(nil)); err == nil {
		_, err = io.ReadFull(c, answer[:])
	}
	if secure { // in TLS 1.3, a rejected client key shows only at the first read
		err = l.noteRejection(h.to, err)
	}
	if err == nil && verdict(answer[0]) != verdictOK {
		err = verdict(answer[0])
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// dialDedicated dials a separate connection for one call of Ask, Stream or Open. It tries each of
// the node's addresses once, with the timeouts connectTimeout and dialTimeout.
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
	wait, slow, said := redialMin, 0, map[string]bool{}
	for failed := 0; w.ctx.Err() == nil; failed++ {
		began := time.Now()
		addresses := w.candidates()
		turn := failed % len(addresses)
		c, err := w.l.dial(w.ctx, w.id, addresses[turn], stepAfter(failed, slow))
		if err == nil {
			w.probes = probes{pace: time.Since(began)}
			if turn > 0 {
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
		if what := addresses[turn] + reason(err); speaks && !said[what] && w.ctx.Err() == nil && !errors.Is(err, verdictUnnamed) {
			said[what] = true
			w.l.deps.Observer.Log.Info("cannot connect to another node", "box", w.id.to, "address", addresses[turn], "error", err)
		}
		if turn < len(addresses)-1 {
			continue // try the next address without a backoff
		}
		w.pause(wait - time.Since(began)) // the attempt's duration counts toward the backoff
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
