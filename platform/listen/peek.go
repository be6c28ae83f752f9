package listen

import (
	"context"
	"io"
	"net"
	"time"
)

// TLSFirst is the first byte that a TLS client sends (RFC 8446, section 5.1).
const TLSFirst = 0x16

// FirstByte reads a client's first byte, which tells TLS from plaintext. It returns io.EOF if the
// client has closed the connection without sending anything, as a health check does. If ctx ends
// first, the read fails, and so do all later ones.
func FirstByte(ctx context.Context, c net.Conn) (byte, error) {
	stop := context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) }) // fails only after Close
	var first [1]byte
	_, err := io.ReadFull(c, first[:])
	if !stop() && err == nil {
		err = ctx.Err()
	}
	return first[0], err
}

// peeked is a connection whose first byte has been read and pushed back.
type peeked struct {
	net.Conn
	first []byte
}

// Unread pushes back one byte that was already read from c. The returned connection yields that
// byte, followed by the rest of c's data.
func Unread(c net.Conn, first byte) net.Conn { return &peeked{Conn: c, first: []byte{first}} }

// NetConn returns the underlying connection, so that Abort can reset it.
func (p *peeked) NetConn() net.Conn { return p.Conn }

// Read implements io.Reader.
func (p *peeked) Read(b []byte) (int, error) {
	if len(p.first) == 0 || len(b) == 0 {
		return p.Conn.Read(b)
	}
	n := copy(b, p.first)
	p.first = p.first[n:]
	return n, nil
}

// CloseWrite half-closes the underlying connection, if it supports that.
func (p *peeked) CloseWrite() error { return CloseWrite(p.Conn) }

// CloseWrite half-closes c, if it supports that.
func CloseWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
