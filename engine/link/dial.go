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
	//  2. Later attempts suit a slow node or network.
	//  3. The last step suits a CPU that needs seconds for a TLS handshake.
	//
	// Short attempts would make a slow node repeat the handshake every time. So an attempt that
	// connects and then times out moves to the next step immediately.
	fastAttempts   = 8
	fastConnect    = 125 * time.Millisecond
	fastDial       = 2 * fastConnect // includes the hello and its response
	connectTimeout = 600 * time.Millisecond
	dialTimeout    = 1500 * time.Millisecond

	helloTimeout = 5 * time.Second
	idleMax      = 5 * time.Second // closes a connection on which nothing arrives, not even a probe
	redialMin    = 20 * time.Millisecond
	redialMax    = 250 * time.Millisecond
	// maximum backoff when dialing a node's new address while the old address still works
	moveMax         = 5 * time.Second
	streamStallMax  = 10 * time.Second
	incomingMax     = 256 // incoming connections from peers
	unidentifiedMax = 128 // incoming connections before their hello, and raft requests, which any node may send
)

// probeInterval is the time between two probes on a lane. The urgent lane is probed often enough to
// detect a silent network partition, in either direction, within an election timeout.
var probeInterval = [kinds]time.Duration{kindBulk: 500 * time.Millisecond, kindUrgent: urgentProbe}

const urgentProbe = 125 * time.Millisecond

// adoptPause is how long a ready spare connection waits for a late probe response on the connection
// that it would replace. A peer that was only paused briefly accepts the spare and responds on the
// old connection at the same moment.
const adoptPause = 20 * time.Millisecond

// timeoutStep selects the dial timeouts. It grows with consecutive failed attempts.
type timeoutStep int

// stepAfter returns the step to use after failed attempts, of which slow connected and then timed
// out.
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

// dial opens a connection and sends this node's hello.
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
	// the peer already requires TLS; this node does not know yet
	case errors.Is(err, verdictKey) && !secure && l.machine != nil:
		c, err = l.greet(ctx, connecting, address, h, true)
	}
	// not the TCP connect, which has a shorter timeout
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errSlow
	}
	return c, err
}

// greet connects, sends the hello and reads the verdict. The context connecting limits only the TCP
// connect.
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

// dialDedicated dials the connection for a request, stream or pipe. It tries each of the node's
// addresses once, with the medium timeouts.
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

// reach dials until the lane is connected, and reports dropped messages between attempts. It
// returns nil if the lane is closed.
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
		// Only one lane per peer logs, because all lanes fail for the same reason.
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

// spare is a replacement connection. A lane dials it when its probes go unanswered or when the
// peer's address has changed. The zero value means that no spare is being dialed.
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
				_ = c.Close() // no message was sent, so the peer never took it for the lane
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

// suspect makes the other lanes of the same peer and protocol probe their connections now.
func (l *Link) suspect(of *lane) {
	for _, w := range l.lanesOf(of.id.to, of.id.protocol) {
		if w != of {
			select {
			case w.suspected <- struct{}{}:
			default:
			}
		}
	}
}

// abandon resets the sibling lanes that have not reacted to suspect. Those lanes are blocked in a
// write on a full socket buffer.
func (l *Link) abandon(of *lane) {
	for _, w := range l.lanesOf(of.id.to, of.id.protocol) {
		if w != of && len(w.suspected) > 0 {
			w.abort()
		}
	}
}

// abort resets all of a protocol's lanes to a peer after one of them has timed out. The other lanes
// would otherwise wait for TCP retransmissions, which back off exponentially.
func (l *Link) abort(to uint64, p Protocol) {
	for _, w := range l.lanesOf(to, p) {
		w.abort()
	}
}

func (l *Link) lanesOf(to uint64, p Protocol) (lanes []*lane) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, w := range l.lanes {
		if id.to == to && id.protocol == p {
			lanes = append(lanes, w)
		}
	}
	return lanes
}
