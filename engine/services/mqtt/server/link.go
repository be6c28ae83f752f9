package server

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"time"

	"golang.org/x/sync/semaphore"

	"cairn/engine/base/backoff"
	"cairn/engine/services/mqtt/hub"
)

// A node forwards all its clients and calls to the hub over one connection, as frames:
//
//	+----------+--------+-------+------------+------+
//	| kind (1) | id (8) | n (4) | length (4) | data |
//	+----------+--------+-------+------------+------+
//
// Numbers are big-endian. The data of frameOpen is a hub.Hello as JSON. Frames of unknown kinds are
// ignored. Each client has its own credit for output, so a slow one never blocks the link.
const (
	frameHeaderBytes = 17
	frameBytesMax    = 32 << 20
	pingInterval     = time.Second
	linkTimeout      = 10 * time.Second
)

// linkBytesMax limits what waits to be sent to the hub, and so each frame to the hub.
func (s *Server) linkBytesMax() int { return 2 * hub.LimitsFor(s.deps.Memory).PacketBytes }

// link is either end of that connection.
type link struct {
	outbox outbox
	in     *bufio.Reader
}

// newLink closes conn when ctx ends.
func newLink(ctx context.Context, conn net.Conn, written func(int)) *link {
	context.AfterFunc(ctx, func() { conn.Close() })
	return &link{outbox{conn: conn, written: written, ended: func(error) { conn.Close() }}, bufio.NewReaderSize(conn, 32<<10)}
}

func (l *link) write(f frame) {
	header := [frameHeaderBytes]byte{byte(f.kind)}
	binary.BigEndian.PutUint64(header[1:], f.id)
	binary.BigEndian.PutUint32(header[9:], uint32(f.n))
	binary.BigEndian.PutUint32(header[13:], uint32(len(f.data)))
	l.outbox.write(header[:], f.data)
}

func (l *link) read() (frame, error) {
	l.outbox.conn.SetReadDeadline(time.Now().Add(linkTimeout))
	var header [frameHeaderBytes]byte
	if _, err := io.ReadFull(l.in, header[:]); err != nil {
		return frame{}, err
	}
	n, length := binary.BigEndian.Uint32(header[9:]), binary.BigEndian.Uint32(header[13:])
	if max(n, length) > frameBytesMax {
		return frame{}, fmt.Errorf("a frame has %d bytes, the limit is %d", max(n, length), frameBytesMax)
	}
	f := frame{kind: frameKind(header[0]), id: binary.BigEndian.Uint64(header[1:]), n: int(n), data: make([]byte, length)}
	_, err := io.ReadFull(l.in, f.data)
	if err == nil && f.kind == frameOpen {
		f.hello = new(hub.Hello)
		err = json.Unmarshal(f.data, f.hello)
	}
	return f, err
}

// ping shows the other node that this one is alive.
func ping(ctx context.Context, send func(frame)) {
	for ctx.Err() == nil {
		send(frame{kind: framePing})
		backoff.Sleep(ctx, pingInterval)
	}
}

// startLink connects to the hub on another node in the background, and then publishes its route.
func startLink(s *Server, node int32) *route {
	r := newRoute(s)
	s.running.Go(func() {
		r.cancel(fmt.Errorf("the connection to its hub on node %d has failed: %w", node, s.runLink(r, node)))
	})
	return r
}

func (s *Server) runLink(r *route, node int32) error {
	dialing, cancel := context.WithTimeout(r.ctx, electionWait)
	conn, err := s.deps.Dial(dialing, node)
	if cancel(); err != nil {
		return err
	}
	space := semaphore.NewWeighted(int64(s.linkBytesMax()))
	l := newLink(r.ctx, conn, func(n int) { space.Release(int64(n)) })
	r.sendWithin = func(f frame, timeout time.Duration) bool {
		if f.hello != nil {
			f.data, _ = json.Marshal(f.hello) // it has only strings, numbers and bytes
		}
		if !acquire(r.ctx, space, int64(frameHeaderBytes+len(f.data)), timeout) {
			return r.ctx.Err() != nil
		}
		l.write(f)
		return true
	}
	f, err := l.read()
	if err == nil {
		s.setRoute(r)
		s.running.Go(func() { ping(r.ctx, r.send) })
	}
	for ; err == nil; f, err = l.read() {
		r.deliver(f)
	}
	return err
}

// ServeLink serves the clients and calls of another node, which the caller has authenticated.
func (s *Server) ServeLink(conn net.Conn) {
	r, err := s.awaitRoute(context.Background())
	if err != nil || r.runner == nil {
		return // the other node tries again
	}
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	l := newLink(ctx, conn, func(int) {})
	from := &peer{deliver: l.write, conns: map[uint64]*attachment{}}
	defer r.runner.lose(from)
	go ping(ctx, l.write)
	s.linked.Store(true)
	defer context.AfterFunc(s.draining, func() { l.write(frame{kind: frameDraining}) })()
	for f, err := l.read(); err == nil; f, err = l.read() {
		switch f.kind {
		case frameCall: // the services of the other node bound their calls
			go func(f frame) { l.write(frame{kind: frameData, id: f.id, data: r.runner.serveEncoded(ctx, f.data)}) }(f)
		case frameLeaving:
			closed := frame{kind: frameClose, id: f.id}
			r.runner.dismiss(from, func() { l.write(closed) })
		case frameOpen, frameData, frameWritten, frameClose:
			r.runner.submit(from, f, forever)
		}
	}
}
