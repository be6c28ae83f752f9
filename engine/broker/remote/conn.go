package remote

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"cairn/engine/broker/fetcher"
	"cairn/engine/kafka/wire"
)

// readerBytes is the size of a connection's read buffer. A response that fits takes one system call,
// and the rest of a larger response bypasses the buffer.
const readerBytes = 32 << 10

// fetchConn is a connection to a leader, with its fetch session. One goroutine (caller.run) writes
// the requests. Another goroutine reads the responses, which arrive in the same order.
type fetchConn struct {
	timeout  func() time.Duration
	cfg      Config
	conn     net.Conn
	reader   *bufio.Reader
	stop     func() bool
	session  session
	sent     chan call    // requests that await a response, in order; fetchConn.close closes the channel
	inFlight atomic.Int32 // number of requests without a response
	failed   atomic.Bool
	over     chan struct{} // closed when the reader has ended
}

// broken reports whether the connection has failed. It is false for a nil fetchConn.
func (l *fetchConn) broken() bool { return l != nil && l.failed.Load() }

// waits reports whether a request is in flight.
func (l *fetchConn) waits() bool { return l != nil && l.inFlight.Load() > 0 }

// close closes the connection, and returns when all requests have completed. It does nothing for a
// nil fetchConn.
func (l *fetchConn) close() {
	if l == nil {
		return
	}
	l.stop()
	_ = l.conn.Close()
	close(l.sent)
	<-l.over
}

// send writes a request.
func (l *fetchConn) send(c call) {
	frame := l.session.request(c.q)
	l.inFlight.Add(1)
	l.sent <- c
	_ = l.conn.SetWriteDeadline(time.Now().Add(l.timeout()))
	if _, err := l.conn.Write(frame); err != nil {
		_ = l.conn.Close() // the reader then reports the error
	}
}

// read reads the responses and completes the requests in order, until the connection is closed.
// After an error, all remaining requests fail with that error.
func (l *fetchConn) read() {
	defer close(l.over)
	var failed error
	for c := range l.sent {
		var responses []fetcher.Response
		if failed == nil {
			responses, failed = l.await(c.q)
		}
		if failed != nil {
			l.failed.Store(true)
			_ = l.conn.Close()
		}
		l.inFlight.Add(-1)
		c.done(responses, failed)
	}
}

// await reads the response to a request.
func (l *fetchConn) await(q fetcher.Request) ([]fetcher.Response, error) {
	_ = l.conn.SetReadDeadline(time.Now().Add(q.Wait + l.timeout()))
	var length [4]byte
	if _, err := io.ReadFull(l.reader, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if uint64(n) > uint64(l.cfg.FrameBytesMax) {
		return nil, fmt.Errorf("fetch response of %d bytes exceeds the limit of %d", n, l.cfg.FrameBytesMax)
	}
	frame := frames.Get(int(n))
	if err := frame.Fill(l.reader); err != nil {
		return nil, err
	}
	responses, err := l.session.decode(q, frame.B)
	if err == nil {
		lend(responses, func() { frames.Put(frame) })
	}
	return responses, err
}

// frames holds the buffers of fetch responses. Without reuse, every replicated byte would become
// garbage, and a busy follower's heap would outgrow the garbage collector's goal.
var frames wire.FramePool

// lend sets the Release function of the responses that have batches, which point into the
// response's buffer. It arranges for free to be called once all of those responses are released.
func lend(responses []fetcher.Response, free func()) {
	borrowers := new(atomic.Int32)
	release := func() {
		if borrowers.Add(-1) == 0 {
			free()
		}
	}
	borrowers.Add(1)
	for i := range responses {
		if len(responses[i].Batches) > 0 {
			borrowers.Add(1)
			responses[i].Release = release
		}
	}
	release()
}
