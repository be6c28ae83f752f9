package httpserver

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"cairn/platform/admission"
	"cairn/platform/listen"
	"cairn/platform/sockio"
)

// sniffListener accepts both HTTP and HTTPS on one port, so that existing http:// URLs keep working
// when TLS is enabled. The first byte tells them apart: no HTTP request begins like a TLS
// handshake.
type sniffListener struct {
	net.Listener
	tls func() *tls.Config
}

// Accept implements net.Listener. It does not wait for the first byte, which may never arrive.
func (e sniffListener) Accept() (net.Conn, error) {
	c, err := e.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &sniffConn{Conn: c, tls: e.tls}, nil
}

// sniffConn is a connection that switches to TLS if the client's first byte starts a TLS handshake.
// It inspects that byte during the HTTP server's first Read, when the server has already set a
// deadline but has not written anything.
type sniffConn struct {
	net.Conn
	tls    func() *tls.Config // nil after the first byte has been read
	secure atomic.Pointer[tls.Conn]
	// records is beneath secure, and is set before it. The HTTP server's writes do not overlap.
	records *sockio.Records
}

// Read implements io.Reader.
func (c *sniffConn) Read(b []byte) (int, error) {
	if s := c.secure.Load(); s != nil {
		return s.Read(b)
	}
	if c.tls == nil || len(b) == 0 {
		return c.Conn.Read(b)
	}
	n, err := c.Conn.Read(b[:1])
	if n == 0 {
		return 0, err
	}
	config := c.tls
	c.tls = nil
	if cfg := config(); b[0] == listen.TLSFirst && cfg != nil {
		c.records = sockio.NewRecords(listen.Unread(c.Conn, b[0]))
		ctx, cancel := context.WithTimeout(admission.NewContext(context.Background(), loginOf(c)), requestTime)
		defer cancel()
		s, err := admission.Handshake(ctx, c.records, cfg)
		if err != nil {
			_ = c.Close() // or the HTTP server would respond in plaintext
			return 0, err
		}
		_ = c.SetReadDeadline(time.Now().Add(requestTime)) // if this fails, so will the read
		c.secure.Store(s)
		return s.Read(b)
	}
	return n, err
}

// Write implements io.Writer.
func (c *sniffConn) Write(b []byte) (int, error) {
	if s := c.secure.Load(); s != nil {
		return c.records.WriteBatched(s, b)
	}
	return c.Conn.Write(b)
}

// CloseWrite lets the HTTP server end its response to a request that it has not read completely.
// Close alone would reset the connection, and the client would report that instead of the response.
func (c *sniffConn) CloseWrite() error {
	if s := c.secure.Load(); s != nil {
		return s.CloseWrite()
	}
	return listen.CloseWrite(c.Conn)
}

// Close implements io.Closer.
func (c *sniffConn) Close() error {
	if s := c.secure.Load(); s != nil {
		return s.Close()
	}
	return c.Conn.Close()
}
