package link

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A node without file descriptors can neither open nor accept the connection of a request. Yet it
// must find out whether other nodes can take its roles, hand those over, and report the shortage.
// Requests to and from it therefore use the urgent Raft lane, which is always open to every peer:
//
//	tunnelPrefix | type (1 byte) | protocol (1 byte) | request ID (8 bytes) | body
//
// No message of the ensemble begins with a zero byte, so older releases drop these messages.
const (
	tunnelPrefix    = "\x00ask"
	tunnelHeadBytes = len(tunnelPrefix) + 1 + 1 + 8
	// tunnelHandlersMax limits the tunneled requests that a node handles at once.
	tunnelHandlersMax = 32
	// exhaustedFor is how long after a tunnelExhausted the requests to its sender are tunneled.
	exhaustedFor = 2 * requestTimeout
)

// The types of tunneled messages.
const (
	tunnelResponse byte = iota
	tunnelRequest
	tunnelExhausted // a request from a node that has no descriptors
)

type tunneled struct {
	kind     byte
	protocol Protocol
	id       uint64
	body     []byte
}

func (m tunneled) encode() []byte {
	b := append([]byte(tunnelPrefix), m.kind, byte(m.protocol))
	return append(binary.BigEndian.AppendUint64(b, m.id), m.body...)
}

// decodeTunneled returns false for any other message. The body aliases b.
func decodeTunneled(b []byte) (tunneled, bool) {
	rest, ok := bytes.CutPrefix(b, []byte(tunnelPrefix))
	if !ok || len(b) < tunnelHeadBytes {
		return tunneled{}, false
	}
	m := tunneled{rest[0], Protocol(rest[1]), binary.BigEndian.Uint64(rest[2:]), b[tunnelHeadBytes:]}
	return m, m.kind <= tunnelExhausted && m.protocol < protocols && len(m.body) <= RequestBytesMax
}

// tunnel carries requests without a connection of their own.
type tunnel struct {
	l       *Link
	running sync.WaitGroup // the calls of serve

	mu        sync.Mutex // protects the fields below; no other lock is acquired while it is held
	lastID    uint64     // starts at random, because a response may outlive the process that asked
	waiting   map[tunnelCall]chan []byte
	exhausted map[uint64]time.Time // by peer: the arrival of its last tunnelExhausted
	handlers  int
}

type tunnelCall struct{ peer, id uint64 }

func newTunnel(l *Link) *tunnel {
	return &tunnel{l: l, lastID: l.process, waiting: map[tunnelCall]chan []byte{}, exhausted: map[uint64]time.Time{}}
}

// neededBy reports whether a peer has recently been without descriptors.
func (t *tunnel) neededBy(peer uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.exhausted[peer]) < exhaustedFor
}

func (t *tunnel) bodyBytesMax() int {
	return min(RequestBytesMax, t.l.cfg.MessageBytesMax-tunnelHeadBytes)
}

// request sends a request and waits for the response.
func (t *tunnel) request(kind byte, p Protocol, to uint64, request []byte) ([]byte, error) {
	if len(request) > t.bodyBytesMax() {
		return nil, fmt.Errorf("request of %d bytes exceeds the limit of %d", len(request), t.bodyBytesMax())
	}
	response := make(chan []byte, 1)
	t.mu.Lock()
	t.lastID++
	call := tunnelCall{to, t.lastID}
	t.waiting[call] = response
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.waiting, call)
	}()
	t.l.Send(Raft, to, tunneled{kind, p, call.id, request}.encode(), true)
	select {
	case b := <-response:
		if len(b) == 0 {
			return nil, errNoResponse
		}
		return b, nil
	case <-time.After(t.l.extend(requestTimeout)):
		return nil, errors.New("timed out during a shortage of file descriptors")
	case <-t.l.ctx.Done():
		return nil, ErrClosed
	}
}

// receive handles a tunneled message from a peer. It does not block.
func (t *tunnel) receive(from uint64, m tunneled) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m.kind == tunnelExhausted {
		t.exhausted[from] = time.Now()
	}
	switch {
	case m.kind == tunnelResponse:
		select {
		case t.waiting[tunnelCall{from, m.id}] <- m.body:
		default: // late or repeated
		}
	case t.l.handlers[m.protocol] != nil && t.handlers < tunnelHandlersMax:
		t.handlers++
		t.running.Go(func() { t.serve(from, m) })
	}
}

func (t *tunnel) serve(from uint64, m tunneled) {
	response := t.l.handlers[m.protocol].HandleRequest(from, m.body)
	if len(response) > t.bodyBytesMax() {
		response = nil
	}
	t.l.Send(Raft, from, tunneled{tunnelResponse, m.protocol, m.id, response}.encode(), true)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handlers--
}
