package timetest

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferBytes is the amount of unread data from which a write blocks.
const bufferBytes = 256 << 10

// conn is one end of a connection in memory. Unlike net.Pipe, it has a buffer and can be half
// closed, as the servers expect of TCP.
type conn struct {
	at   netip.AddrPort
	peer *conn

	changed         *sync.Cond // its lock protects the fields below, at both ends
	unread          bytes.Buffer
	closed, eof     bool // eof: the peer writes no more
	readBy, writeBy time.Time
}

// Pipe returns the two ends of a connection that has the same addresses as c.
func Pipe(c net.Conn) (near, far net.Conn) {
	return connect(netip.MustParseAddrPort(c.LocalAddr().String()), netip.MustParseAddrPort(c.RemoteAddr().String()))
}

func connect(from, to netip.AddrPort) (near, far *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	near, far = &conn{at: from, changed: changed}, &conn{at: to, changed: changed}
	near.peer, far.peer = far, near
	return near, far
}

func (c *conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if err := c.await(&c.readBy, func() bool { return c.unread.Len() > 0 || c.eof }); err != nil {
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: err}
	}
	if c.unread.Len() == 0 {
		return 0, io.EOF
	}
	c.changed.Broadcast()
	return c.unread.Read(b)
}

// Write takes all of b or nothing, so concurrent writes do not interleave.
func (c *conn) Write(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	broken := func() bool { return c.peer.closed || c.peer.eof }
	err := c.await(&c.writeBy, func() bool { return c.peer.unread.Len() < bufferBytes || broken() })
	if err == nil && broken() {
		err = syscall.EPIPE
	}
	if err != nil {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: err}
	}
	c.changed.Broadcast()
	return c.peer.unread.Write(b)
}

// await waits until ready returns true. The caller holds the lock.
func (c *conn) await(deadline *time.Time, ready func() bool) error {
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case !deadline.IsZero() && time.Until(*deadline) <= 0:
			return os.ErrDeadlineExceeded
		case ready():
			return nil
		case deadline.IsZero():
			c.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(*deadline), func() { _ = c.change(func() {}) })
			c.changed.Wait()
			timer.Stop()
		}
	}
}

// change calls f under the lock, and wakes all reads and writes.
func (c *conn) change(f func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	f()
	c.changed.Broadcast()
	return nil
}

func (c *conn) Close() error      { return c.change(func() { c.closed, c.peer.eof = true, true }) }
func (c *conn) CloseWrite() error { return c.change(func() { c.peer.eof = true }) }

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.change(func() { c.readBy = t }) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.change(func() { c.writeBy = t }) }

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.at) }
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }
