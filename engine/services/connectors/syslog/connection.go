package syslog

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/task"
	"cairn/platform/admission"
	"cairn/platform/listen"
)

const (
	handshakeTime = 30 * time.Second
	// firstByteTime is how long a new connection may stay silent if too many others are silent too.
	firstByteTime = 2 * time.Second
	// quietTime is the pause after which a NUL counts as the end of a message.
	quietTime = 200 * time.Millisecond
	// notWaiting is the waitingSince of a connection that is storing messages.
	notWaiting = math.MaxInt64
)

// connection reads the messages of one sender.
type connection struct {
	assembler
	server *server
	raw    *net.TCPConn
	conn   net.Conn // raw, or TLS on top of it
	// waitingSince is the monotonic time at which the current read began.
	waitingSince atomic.Int64
	surplus      bool // it was accepted beyond server.silentMax

	small   []byte // the connection's own buffer
	buf     []byte // small, or a large buffer
	pending []byte // the part of buf that has been read, but not consumed
	ended   bool   // the sender has closed the connection, or it has failed
	broken  bool   // it has failed
}

func newConnection(s *server, raw *net.TCPConn) *connection {
	c := &connection{server: s, raw: raw, conn: raw}
	c.peer, c.pool = "unknown", &s.envelopes
	if from, ok := raw.RemoteAddr().(*net.TCPAddr); ok {
		c.peer = from.AddrPort().Addr().Unmap().String()
	}
	c.waitingSince.Store(notWaiting)
	return c
}

// serve returns an error if the sender is refused, or violates its protocol. It stops reading when the
// first context ends, and stops writing records when the second one does.
func (c *connection) serve(reading, writing context.Context) error {
	c.small, c.parser = make([]byte, limits.SyslogBufferBytes), newParser()
	c.buf = c.small
	defer c.useSmallBuffer()
	keepOpen := context.AfterFunc(writing, func() { _ = c.raw.Close() })
	defer keepOpen()
	protocol, err := c.detect(reading)
	switch {
	case err != nil || len(c.pending) == 0:
		return err
	case !slices.Contains(c.server.protocols, protocol):
		return notEnabled(protocol)
	case protocol == relp || protocol == tlsRELP:
		return c.serveRELP(reading, writing)
	}
	keepOpen()
	return c.serveStream(reading, writing)
}

// serveStream reads messages that the sender will not repeat. So a stopping task still reads those
// that the kernel has received: it stores them until stopTime, and then counts them.
func (c *connection) serveStream(reading, writing context.Context) error {
	draining, stop := context.WithCancel(context.Background())
	defer stop()
	defer context.AfterFunc(reading, func() { time.AfterFunc(stopTime+countTime, stop) })()
	defer context.AfterFunc(draining, func() { _ = c.raw.Close() })()
	err := c.each(draining, &streamFramer{}, func(p piece) error {
		if p.missing > 0 || p.unended && (c.broken || reading.Err() != nil) {
			c.server.env.Incident(task.Incident{Code: codeTruncated, Effect: task.Altered, Records: 1,
				Text: "the connection from " + c.peer + " ended in the middle of a message, of which only the start is stored"})
		}
		if len(p.data) > 0 {
			c.server.produce(writing, c.record(p), nil)
		}
		return nil
	})
	if !c.ended || draining.Err() != nil && c.broken {
		c.server.noteUnstored(0)
	}
	return err
}

func notEnabled(protocol string) error {
	return fmt.Errorf("the sender uses %s, which the setting protocols does not include", protocol)
}

// detect tells the protocol by the first bytes, and completes the TLS handshake if there is one.
func (c *connection) detect(ctx context.Context) (string, error) {
	if c.surplus {
		_ = c.raw.SetReadDeadline(time.Now().Add(firstByteTime)) // if this fails, so will the read
	}
	var first [1]byte
	n, err := c.read(first[:])
	c.server.silent.Add(-1)
	_ = c.raw.SetReadDeadline(time.Time{}) // if this fails, so will the next read
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "", fmt.Errorf("the sender sent nothing for %v, and too many other connections are silent", firstByteTime)
	} else if n == 0 {
		return "", nil // a health check
	}
	plain, acknowledged := tcp, relp
	if first[0] != listen.TLSFirst {
		c.pending = append(c.buf[:0], first[0])
	} else if c.server.tls == nil {
		return "", notEnabled(tlsTCP)
	} else {
		secure, err := c.handshake(ctx)
		if err != nil {
			return "", fmt.Errorf("TLS handshake: %w", c.server.env.Remote().ExplainTLS(err))
		}
		c.conn, plain, acknowledged = secure, tlsTCP, tlsRELP
	}
	for {
		if opens, known := opensRELP(c.pending); opens {
			return acknowledged, nil
		} else if known || c.fill(false) == closed {
			return plain, nil
		}
	}
}

// handshake runs a TLS handshake whose first byte has been read.
func (c *connection) handshake(reading context.Context) (*tls.Conn, error) {
	login := c.server.logins.Login(c.raw, nil)
	ctx, cancel := context.WithTimeout(admission.NewContext(reading, login), handshakeTime)
	defer cancel()
	watched := &watchedConn{Conn: listen.Unread(c.raw, listen.TLSFirst)}
	secure, err := admission.Handshake(ctx, watched, c.server.tls)
	if err == nil {
		login.Succeed()
	}
	evicted := login.Close()
	interrupted := evicted != nil || errors.Is(err, context.DeadlineExceeded) || err != nil && reading.Err() != nil
	if interrupted && watched.written.Load() && slices.Contains(c.server.protocols, tlsTCP) {
		c.server.env.Incident(task.Incident{Code: codeInterrupted, Effect: task.Gap,
			Text: "the node ended an incomplete TLS handshake with " + c.peer + ", which may already have sent messages; only RELP senders repeat them"})
	}
	return secure, cmp.Or(evicted, err)
}

// watchedConn notes whether the node has responded. Only then can a sender consider its handshake
// complete.
type watchedConn struct {
	net.Conn
	written atomic.Bool
}

// Write implements io.Writer.
func (c *watchedConn) Write(b []byte) (int, error) {
	c.written.Store(true)
	return c.Conn.Write(b)
}

// each calls visit for each piece, until the connection or the context ends.
func (c *connection) each(ctx context.Context, f framer, visit func(piece) error) error {
	_, lines := f.(*streamFramer)
	for s := more; ; {
		p, n, err := f.next(c.pending, s)
		switch {
		case err != nil:
			return err
		case n > 0:
			if err := visit(p); err != nil {
				return err
			}
			if c.pending = c.pending[n:]; s != closed {
				s = more
			}
		case s == closed:
			return nil
		case ctx.Err() != nil:
			s = closed
		default:
			s = c.fill(lines && s != quiet)
		}
	}
}

// fill reads more bytes, and says what the framer can expect.
func (c *connection) fill(nulEndsLine bool) supply {
	switch {
	case c.ended:
		return closed
	case len(c.pending) < len(c.small)/2:
		c.useSmallBuffer()
	case len(c.pending) == len(c.buf) && !c.useLargeBuffer():
		return full
	}
	have := copy(c.buf, c.pending)
	if nulEndsLine && have > 0 && c.buf[have-1] == 0 {
		_ = c.conn.SetReadDeadline(time.Now().Add(quietTime))
		defer c.conn.SetReadDeadline(time.Time{})
	}
	n, err := c.read(c.buf[have:])
	c.pending = c.buf[:have+n]
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return quiet
	}
	if c.ended, c.broken = err != nil, err != nil && err != io.EOF; c.ended && n == 0 {
		return closed
	}
	return more
}

func (c *connection) read(b []byte) (int, error) {
	c.waitingSince.Store(int64(c.server.env.Clock.Now().Mono))
	n, err := c.conn.Read(b)
	c.waitingSince.Store(notWaiting)
	c.server.env.Meters.NetworkBytes.Add(int64(n))
	return n, err
}

// useLargeBuffer never waits for a buffer, because stalled senders may hold them all. The message
// is split into smaller parts instead.
func (c *connection) useLargeBuffer() bool {
	if len(c.buf) > len(c.small) {
		return false
	}
	select {
	case c.server.largeBuffers <- struct{}{}:
		c.buf = make([]byte, limits.SyslogMessageBytes+64) // with space for the framing
		return true
	default:
		return false
	}
}

func (c *connection) useSmallBuffer() {
	if len(c.buf) > len(c.small) {
		c.buf = c.small
		<-c.server.largeBuffers
	}
}
