package listen

import (
	"net"
	"sync"

	"cairn/platform/admission"
)

// Queue adapts a Listener to net.Listener, for servers such as net/http that run their own accept
// loop.
type Queue struct {
	listener *Listener
	next     chan *queuedConn
}

// NewQueue opens and starts a Listener, and returns its Queue.
func NewQueue(cfg Config) (*Queue, error) {
	q := &Queue{next: make(chan *queuedConn)}
	q.listener = New(cfg, q.hand)
	if err := q.listener.Open(); err != nil {
		return nil, err
	}
	q.listener.Start()
	return q, nil
}

// hand passes a connection to Accept. It then blocks until the server closes the connection, so
// that the connection counts against the connection limits for as long as it is open.
func (q *Queue) hand(g *Conn) {
	h := &queuedConn{Conn: g.Conn, accepted: g, ended: make(chan struct{})}
	select {
	case q.next <- h:
		<-h.ended
	case <-q.listener.ctx.Done():
	}
}

// Accept implements net.Listener.
func (q *Queue) Accept() (net.Conn, error) {
	select {
	case h := <-q.next:
		return h, nil
	case <-q.listener.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (q *Queue) Addr() net.Addr { return q.listener.Address() }

// Close implements net.Listener.
func (q *Queue) Close() error { return q.listener.Close() }

type queuedConn struct {
	net.Conn
	accepted *Conn
	ended    chan struct{}
	once     sync.Once
}

// Close implements net.Conn.
func (h *queuedConn) Close() error {
	h.once.Do(func() { close(h.ended) })
	return h.Conn.Close()
}

// CloseWrite half-closes the underlying connection, if it supports that.
func (h *queuedConn) CloseWrite() error { return CloseWrite(h.Conn) }

// Login returns Conn.Login.
func (h *queuedConn) Login() *admission.Login { return h.accepted.Login }

// Known marks the connection as authenticated (see Conn.Known). It is for servers that
// authenticate a client after Accept.
func (h *queuedConn) Known() bool { return h.accepted.Known() }
