package sim

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"cairn/engine/ensemble"
	boxlink "cairn/engine/link"
	platformlisten "cairn/platform/listen"
)

// link is one process's end of the network: node.Link, with the promises of link.Link. What blocks
// there blocks here, in a goroutine of whoever asks, until the world has done its part.
type link struct {
	n   *network
	p   *process
	cfg boxlink.Config

	handlers map[boxlink.Protocol]boxlink.Handler
	running  sync.WaitGroup // handlers that may block
	ensemble string
	met      map[*process]bool // connected with, before both had an ensemble's id
	joining  boxlink.Joining
	port     *boxlink.Link // where machines ask to join; nil where the nodes know each other from the start
	started  bool
	closed   bool
}

func newLink(n *network, p *process, cfg boxlink.Config) *link {
	return &link{n: n, p: p, cfg: cfg, handlers: map[boxlink.Protocol]boxlink.Handler{}, met: map[*process]bool{}}
}

// alive tells whether anything still reaches the process, or comes from it.
func (l *link) alive() bool { return l.started && !l.closed && !l.p.dead }

// Handle implements node.Link.
func (l *link) Handle(p boxlink.Protocol, h boxlink.Handler) { l.handlers[p] = h }

// Listener implements node.Link.
func (l *link) Listener() *platformlisten.Listener { return nil }

// Start implements node.Link.
func (l *link) Start() {
	l.started = true
	if l.n.w.bootstrap != nil {
		l.openJoining()
	}
}

// SetPeers implements node.Link: nobody's address changes here.
func (l *link) SetPeers(boxlink.Peers) {}

// SetEnsemble implements node.Link.
func (l *link) SetEnsemble(id string) { l.ensemble = id }

// SetKeys implements node.Link: nobody listens in here.
func (l *link) SetKeys(boxlink.Keys) {}

// HandleJoining implements node.Link.
func (l *link) HandleJoining(j boxlink.Joining) { l.joining = j }

// KeyRejected implements node.Link.
func (l *link) KeyRejected() bool { return false }

// Doubled implements node.Link.
func (l *link) Doubled() bool { return false }

// meets tells whether the link connects two processes: link.Link's rule.
func (l *link) meets(other *process) bool {
	switch {
	case l.ensemble == other.link.ensemble:
		l.met[other] = true
	case l.ensemble != "" && other.link.ensemble != "":
		return false
	}
	return l.met[other]
}

// Send implements node.Link.
func (l *link) Send(p boxlink.Protocol, to uint64, message []byte, urgent bool) {
	l.n.w.sched.Pass()
	defer l.n.w.sched.Pass()
	if l.alive() {
		l.n.send(l.p, lane{l.p.nodeID.id, to, p, urgent}, message)
	}
}

func (l *link) message(at lane, b []byte) {
	if l.alive() {
		l.handlers[at.protocol].Message(at.from, b)
	}
}

func (l *link) lost(at lane) {
	if l.alive() {
		l.handlers[at.protocol].Lost(at.to, at.urgent)
	}
}

func (l *link) gone(nodeID uint64) {
	if !l.alive() {
		return
	}
	for _, p := range []boxlink.Protocol{boxlink.Raft, boxlink.Broker} {
		if h := l.handlers[p]; h != nil {
			h.Gone(nodeID)
		}
	}
}

// handler is the room at the other end, with the link that it is on, if it is reached now.
func (l *link) handler(p boxlink.Protocol, to uint64, requests bool) (*link, boxlink.Handler) {
	if !l.alive() {
		return nil, nil
	}
	other := l.n.reached(l.p.nodeID.id, to)
	if other == nil || !other.link.alive() || !requests && !l.meets(other) || l.n.state(to, l.p.nodeID.id) != open {
		return nil, nil
	}
	return other.link, other.link.handlers[p]
}

// wait is the world's part of a call that blocks: after a while do is run, and reply is what the
// caller waits for.
func wait[T any](l *link, name string, most time.Duration, do func(reply func(T))) T {
	responded := make(chan T, 1)
	l.n.call(func() {
		after := l.n.latency() + time.Duration(l.n.w.rand().Int64N(int64(most)))
		l.n.w.sched.After(after, name, func() { do(func(v T) { responded <- v }) })
	})
	return <-responded
}

// Stream implements node.Link.
func (l *link) Stream(p boxlink.Protocol, to uint64, head []byte, size int64, r io.Reader) error {
	return wait(l, "stream", 50*time.Millisecond, func(reply func(error)) {
		other, h := l.handler(p, to, false)
		if h == nil {
			reply(errRefused)
			return
		}
		if l.n.drops(l.p.nodeID.id, to, len(head)+int(size)) {
			l.n.w.sched.After(blockedMax, "stream stalls", func() { reply(errRefused) })
			return
		}
		err := h.Stream(l.p.nodeID.id, head, size, r)
		l.n.w.trace("stream of %d bytes from %d to %d: %v", size, l.p.nodeID.id, to, err)
		if l.n.w.snapshots++; err != nil && !harmless(err) && !other.p.faulty() && !l.n.w.faults.own.corruptedStream(l.p.nodeID, err) {
			l.n.w.failf("box %d does not take a stream of box %d: %v", to, l.p.nodeID.id, err)
		}
		reply(err)
	})
}

// silence is how long a caller waits for who does not answer.
const silence = time.Second

// Request implements node.Link.
func (l *link) Request(p boxlink.Protocol, to uint64, request []byte) ([]byte, error) {
	type response struct {
		b   []byte
		err error
	}
	w := l.n.w
	a := wait(l, "question", time.Millisecond, func(reply func(response)) {
		refuse := func(after time.Duration) {
			w.sched.After(after, "no answer", func() { reply(response{nil, errRefused}) })
		}
		other, h := l.handler(p, to, p == boxlink.Raft)
		switch {
		case h != nil && l.n.drops(l.p.nodeID.id, to, len(request)):
			refuse(blockedMax)
		case h != nil:
			other.running.Go(func() {
				b := l.handleRequest(h, request)
				l.n.call(func() {
					if b == nil || l.n.state(to, l.p.nodeID.id) != open || !other.alive() {
						refuse(silence)
						return
					}
					if l.n.drops(to, l.p.nodeID.id, len(b)) {
						refuse(blockedMax)
						return
					}
					w.sched.After(l.n.latency(), "answer", func() { reply(response{b, nil}) })
				})
			})
		case w.nodes[to].proc == nil && l.n.state(l.p.nodeID.id, to) == open:
			refuse(0)
		default:
			refuse(silence)
		}
	})
	if a.err != nil {
		return nil, fmt.Errorf("ask box %d: %w", to, a.err)
	}
	return a.b, nil
}

// handleRequest passes a request of this node to another node's handler. This link has no TLS, so the
// nodes count as authenticated if the ensemble admits servers by itself.
func (l *link) handleRequest(h boxlink.Handler, request []byte) []byte {
	if h, ok := h.(boxlink.CallerHandler); ok {
		return h.HandleRequestFrom(boxlink.Caller{Node: l.p.nodeID.id, Authenticated: l.n.w.admits}, request)
	}
	return h.HandleRequest(l.p.nodeID.id, request)
}

// Open implements node.Link.
func (l *link) Open(p boxlink.Protocol, to uint64) (net.Conn, error) {
	type opened struct {
		conn net.Conn
		err  error
	}
	o := wait(l, "dial", time.Millisecond, func(reply func(opened)) {
		other, h := l.handler(p, to, false)
		if h == nil {
			after := time.Duration(0)
			if l.n.w.nodes[to].proc != nil {
				after = silence
			}
			l.n.w.sched.After(after, "no connection", func() { reply(opened{nil, errRefused}) })
			return
		}
		c := newCable(l.n, l.p, other.p)
		l.n.cables = append(l.n.cables, c)
		other.running.Go(func() {
			h.Pipe(l.p.nodeID.id, c.ends[1].pipe)
			_ = c.ends[1].pipe.Close()
		})
		reply(opened{c.ends[0].pipe, nil})
	})
	return o.conn, o.err
}

// Close implements node.Link.
func (l *link) Close() error {
	l.n.w.sched.Pass()
	l.closed = true
	l.n.unplug(l.p)
	l.n.w.sched.Pass()
	if l.port != nil {
		_ = l.port.Close() // its address is the world's
	}
	l.running.Wait()
	return nil
}

// harmless are errors of a node that is busy or at its end.
func harmless(err error) bool {
	return errors.Is(err, errRefused) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, ensemble.ErrFull) || errors.Is(err, ensemble.ErrClosed) || errors.Is(err, ensemble.ErrFailed)
}

// nodeAddress is where a node speaks to others.
func nodeAddress(id uint64) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(id)}), 2888)
}
