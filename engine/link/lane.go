package link

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/platform/listen"
	"cairn/platform/sockio"
)

// lane is a send queue with its own connection: it carries one protocol's urgent or bulk messages
// to one peer. The queue is bounded, and one goroutine dials and writes.
type lane struct {
	l      *Link
	id     laneID
	ctx    context.Context // canceled when the lane or the link closes
	cancel context.CancelFunc
	probes probes        // owned by the writing goroutine
	moved  chan struct{} // capacity 1; signaled to switch to a new connection
	used   atomic.Bool   // a message was queued on this lane or on one that it watches (see prober)

	mu     sync.Mutex // protects the fields below; acquired after Link.mu
	at     []string   // the peer's addresses; the slice is replaced, never modified
	queue  [][]byte
	bytes  int
	up     bool // connected; while this is false, messages are dropped
	lost   bool // a message was lost and Handler.Lost has not been called yet
	conn   net.Conn
	closed bool
	wake   chan struct{} // capacity 1; signaled when the writer has work

	suspected chan struct{} // capacity 1; signaled when another connection to the peer misses heartbeats
}

func newLane(l *Link, id laneID, at []string) *lane {
	w := &lane{l: l, id: id, at: at, moved: make(chan struct{}, 1), wake: make(chan struct{}, 1), suspected: make(chan struct{}, 1)}
	w.ctx, w.cancel = context.WithCancel(l.ctx)
	return w
}

func (w *lane) isUp() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.up
}

// candidates returns the addresses at which to dial the peer.
func (w *lane) candidates() []string {
	w.l.mu.Lock()
	defer w.l.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.l.candidates(w.id.to, w.at)
}

// candidates returns the addresses to try when dialing a node. These are the given addresses and,
// in case the node has moved, the host from which it last connected with a valid key. The caller
// holds mu.
func (l *Link) candidates(nodeID uint64, at []string) []string {
	host := l.lastHost[nodeID]
	if host == "" || len(at) == 0 {
		return at
	}
	_, port, err := net.SplitHostPort(at[0])
	if lastHost := net.JoinHostPort(host, port); err == nil && !slices.Contains(at, lastHost) {
		return append(slices.Clip(at), lastHost)
	}
	return at
}

// move asks for a new connection to the peer's first address. The current connection stays in use
// until the new one is established.
func (w *lane) move() {
	select {
	case w.moved <- struct{}{}:
	default:
	}
}

// readdress replaces the peer's addresses.
func (w *lane) readdress(at []string) {
	w.mu.Lock()
	same := w.at[0] == at[0]
	w.at = at
	w.mu.Unlock()
	if !same {
		w.move()
	}
}

// put queues a message. If it has to drop the message, it arranges a call of Handler.Lost.
func (w *lane) put(b []byte) {
	w.mu.Lock()
	// Drop messages while disconnected, because they would be stale by the time the peer is back.
	if !w.up || len(w.queue) >= w.l.cfg.QueueMax || w.bytes+len(b) > w.l.cfg.QueueBytesMax || len(b) > w.l.cfg.MessageBytesMax {
		w.lost = true
	} else {
		w.queue = append(w.queue, b)
		w.bytes += len(b)
	}
	w.mu.Unlock()
	w.wakeUp()
}

// take empties the queue, and reports whether a message was lost since the last call.
func (w *lane) take() (queue [][]byte, lost bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	queue, lost = w.queue, w.lost
	w.queue, w.bytes, w.lost = nil, 0, false
	return queue, lost
}

// run dials the peer and sends queued messages, reconnecting as needed, until the lane is closed.
func (w *lane) run() {
	for w.ctx.Err() == nil {
		var old net.Conn
		for c := w.reach(); c != nil; {
			if !w.connected(c) {
				closeOne(old)
				break
			}
			c, old = w.write(c, old), c
		}
		w.disconnected()
	}
}

// reportLost tells the handler that messages were lost, if the argument is true.
func (w *lane) reportLost(lost bool) {
	if lost {
		w.l.handlers[w.id.protocol].Lost(w.id.to, w.id.kind == kindUrgent)
	}
}

// connected starts sending the queued messages over the newly dialed connection c. If the send
// queue was closed or the peer's key was revoked during the dial, it closes c and returns false.
func (w *lane) connected(c net.Conn) bool {
	w.l.mu.Lock()
	defer w.l.mu.Unlock()
	u, secure := c.(tlsConn)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || secure && !w.l.keys.holds(w.id.to, u.key) || !secure && w.l.revoked[w.id.to] {
		_ = c.Close()
		return false
	}
	w.conn, w.up = c, true
	return true
}

func (w *lane) disconnected() {
	w.mu.Lock()
	w.conn, w.up = nil, false
	w.lost = w.lost || len(w.queue) > 0
	w.mu.Unlock()
	_, lost := w.take()
	w.reportLost(lost)
}

// write sends queued messages and periodic heartbeats (probes) on c until c fails or is replaced.
// It returns the replacement connection, if one is ready.
//
// After repeated short network outages, TCP's retransmission backoff may be so long that c is
// useless although the network works again. So when heartbeats go unanswered, write dials a spare
// connection. The spare replaces c if the peer accepts the spare and still does not respond on c.
//
// The second argument is the previous connection, which c has replaced. write closes the previous
// connection only after the peer has responded on c, or c has failed. A peer that saw its current
// connection close would conclude that this node had died.
func (w *lane) write(c, old net.Conn) (next net.Conn) {
	talk := sockio.Direct(c)
	prober := newProber(w.id.kind, w.l.began, &w.used, &w.l.peerCount, w.probes, func() bool { return sockio.Acknowledged(c) })
	defer func() { w.probes = prober.stop() }()
	failed := make(chan struct{})
	w.l.running.Add(1)
	go func() {
		defer w.l.running.Done()
		defer close(failed)
		prober.read(talk)
	}()
	logged := false // messages were written, and may be lost when the connection ends
	defer func() {
		if logged {
			w.markLost()
		}
		closeOne(old)
		if next == nil {
			closeOne(c)
		}
	}()
	var spare spare
	defer spare.stop()
	// true if the spare connection is dialed for a new address, not because of missed heartbeats
	moving := false
	var ready net.Conn // the spare connection, once the peer has accepted it
	defer func() {
		if ready != next {
			closeOne(ready)
		}
	}()
	var adopt <-chan time.Time
	// Send a heartbeat first: the peer switches to a new connection only when something arrives on
	// it.
	var out frames
	out.addProbe()
	for {
		out.timeout = w.l.extend(idleMax)
		if err := out.writeTo(talk); err != nil {
			return nil
		}
		select {
		case <-failed:
			return ready
		case <-w.ctx.Done():
			return nil
		case <-w.moved:
			spare.stop()
			closeOne(ready)
			ready, adopt, moving = nil, nil, true
			spare.start(w, moveMax)
			continue
		case ready = <-spare.connected:
			if moving {
				return ready
			}
			adopt = time.After(adoptPause)
			continue
		case <-adopt:
			w.l.abandon(w)
			return ready
		case <-prober.responses:
			closeOne(old)
			old = nil
			if !moving {
				closeOne(ready)
				ready, adopt = nil, nil
				spare.stop()
			}
			continue
		case <-w.suspected:
			prober.hurry()
			out.addProbe()
		case <-prober.timer.C:
			prober.slowMax = w.l.extend(idleMax)
			suspect, silent := prober.due(c)
			if silent {
				w.l.deps.Observer.Log.Info("another node stopped responding to heartbeats", "node", w.id.to, "address", w.candidates()[0])
				w.l.abort(w)
				return nil
			}
			if suspect {
				if !moving {
					spare.start(w, redialMin)
				}
				w.l.suspect(w)
			}
			out.addProbe()
		case <-w.wake:
		}
		queue, lost := w.take()
		w.reportLost(lost)
		if len(queue) > 0 && prober.accompanies() {
			out.addProbe()
		}
		for _, b := range queue {
			out.add(b)
			logged = true
		}
	}
}

func closeOne(c net.Conn) {
	if c != nil {
		_ = c.Close()
	}
}

func (w *lane) markLost() {
	w.mu.Lock()
	w.lost = true
	w.mu.Unlock()
	w.wakeUp()
}

func (w *lane) wakeUp() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// abort closes the connection with a TCP reset. In a one-way partition, the reset tells the peer
// that the peer's packets are not reaching this node.
func (w *lane) abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		listen.Abort(w.conn)
	}
}

// close stops sending to the peer and closes the connection.
func (w *lane) close() {
	w.cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	if w.conn != nil {
		_ = w.conn.Close()
	}
}
