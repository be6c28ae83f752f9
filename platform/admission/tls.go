package admission

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"time"
)

const (
	// The header of a TLS record has a type, a version and a length (RFC 8446, section 5.1).
	recordHeaderBytes = 5
	recordHandshake   = 0x16
	// firstReadBytes fits the request of a plaintext client. With unread data, closing the connection
	// would reset it, and the client would report a network failure.
	firstReadBytes = 512
	// helloBytesMax is how much of a ClientHello a waiting login keeps in memory. A usual one fits,
	// with a post-quantum key share.
	helloBytesMax = 2 << 10
)

// Handshake runs the server's side of a TLS handshake on c, within the budget of the Login that ctx
// carries. The ClientHello must arrive before ctx ends. The wait for the first turn has no timeout.
// After it, c's deadlines are cleared, and the client again has as much time as ctx had at the call.
func Handshake(ctx context.Context, c net.Conn, cfg *tls.Config) (*tls.Conn, error) {
	l := FromContext(ctx)
	if l == nil {
		t := tls.Server(c, cfg)
		return t, t.HandshakeContext(ctx)
	}
	l.working.Lock()
	defer l.working.Unlock()
	timeout := stallTimeoutMax
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	hello, err := readHello(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := l.acquire(); err != nil {
		return nil, err
	}
	defer l.Release()
	_ = c.SetDeadline(time.Time{}) // if this fails, so will the handshake
	ctx, cancel := context.WithTimeout(NewContext(l.queue.ctx, l), timeout)
	defer cancel()
	paced := &pacedConn{Conn: c, login: l, unread: hello}
	t := tls.Server(paced, cfg)
	switch err = t.HandshakeContext(ctx); {
	case errors.Is(err, context.DeadlineExceeded):
		l.update(func(_ *schedule, now time.Duration) { l.countFailure(reasonStalled, now) })
	case err != nil && !paced.broken:
		l.fail(reasonHandshake) // for example, one side rejects the other's certificate
	}
	paced.login = nil
	return t, err
}

// readHello reads the first TLS record, up to helloBytesMax. It leaves validation to crypto/tls.
func readHello(ctx context.Context, c net.Conn) ([]byte, error) {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	hello := make([]byte, firstReadBytes)
	n, err := io.ReadAtLeast(c, hello, recordHeaderBytes)
	if hello = hello[:n]; err == nil && hello[0] == recordHandshake {
		total := max(n, min(recordHeaderBytes+int(binary.BigEndian.Uint16(hello[3:])), helloBytesMax))
		hello = slices.Grow(hello, total-n)[:total]
		_, err = io.ReadFull(c, hello[n:])
	}
	if !stop() {
		return nil, ctx.Err()
	}
	return hello, err
}

// pacedConn is the transport of a TLS connection. During the handshake, it ends the turn before any
// I/O, and takes a new one when data has arrived. crypto/tls writes each flight at once, after it has
// computed all of it, so a write needs no turn afterwards.
type pacedConn struct {
	net.Conn
	login  *Login // nil after the handshake
	unread []byte
	broken bool // I/O has failed during the handshake
}

// NetConn returns the underlying connection.
func (c *pacedConn) NetConn() net.Conn { return c.Conn }

// Read implements io.Reader.
func (c *pacedConn) Read(b []byte) (int, error) {
	if c.login == nil {
		return c.Conn.Read(b)
	}
	if len(c.unread) > 0 {
		n := copy(b, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	c.unread = nil
	c.login.Release()
	n, err := c.Conn.Read(b)
	if err == nil {
		if err = c.login.acquire(); err != nil {
			n = 0
		}
	}
	c.broken = c.broken || err != nil
	return n, err
}

// Write implements io.Writer.
func (c *pacedConn) Write(b []byte) (int, error) {
	if c.login == nil {
		return c.Conn.Write(b)
	}
	c.login.Release()
	n, err := c.Conn.Write(b)
	c.broken = c.broken || err != nil
	return n, err
}
