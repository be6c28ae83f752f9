// Package transport connects the ensemble and the broker to the link between nodes, so that neither
// has to import package link.
//
// It runs one goroutine for each snapshot that it sends and one for each request or probe that is
// in flight; [Raft.Wait] waits for them. It must not interpret the messages that it passes on.
package transport

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"cairn/engine/ensemble"
	"cairn/engine/link"
)

var errStarting = errors.New("the node is starting")

// Link is the part of link.Link that this package uses. The simulation has its own implementation.
type Link interface {
	Handle(p link.Protocol, h link.Handler)
	Send(p link.Protocol, to uint64, message []byte, urgent bool)
	Stream(p link.Protocol, to uint64, head []byte, size int64, r io.Reader) error
	Request(p link.Protocol, to uint64, request []byte) ([]byte, error)
	Open(p link.Protocol, to uint64) (net.Conn, error)
}

// Raft sends and receives the ensemble's messages. It implements ensemble.Transport and
// link.Handler. The same channel between nodes (link.Raft) also carries status requests, and Kafka
// connections that are forwarded from a node's Unix socket.
type Raft struct {
	link      Link
	intercept func(request []byte) []byte
	// ensemble is nil while the ensemble is starting. Messages that arrive then are dropped, and
	// raft resends them.
	ensemble   atomic.Pointer[ensemble.Ensemble]
	serveKafka atomic.Pointer[func(net.Conn)] // nil if forwarded connections are not served
	probes     Probes

	mu      sync.Mutex      // protects sending
	sending map[uint64]bool // nodes to which a snapshot is being sent
	running sync.WaitGroup
}

// NewRaft registers a handler for the link's raft protocol. Each incoming request is first passed
// to the intercept function. If that returns nil, the request goes to the ensemble.
func NewRaft(l Link, intercept func(request []byte) (response []byte)) *Raft {
	r := &Raft{link: l, intercept: intercept, sending: map[uint64]bool{}}
	r.probes.raft = r
	l.Handle(link.Raft, r)
	l.Handle(link.Probe, pipeHandler{&r.probes.serve})
	return r
}

// SetEnsemble starts delivering incoming messages to the ensemble.
func (r *Raft) SetEnsemble(e *ensemble.Ensemble) { r.ensemble.Store(e) }

// ServeKafka sets the function that serves Kafka connections forwarded from the Unix socket of
// another node.
func (r *Raft) ServeKafka(serve func(net.Conn)) { r.serveKafka.Store(&serve) }

// DialKafka opens a Kafka connection to another node's broker, over the link between nodes. On that
// node, the function that was passed to ServeKafka serves the connection.
func (r *Raft) DialKafka(to uint64) (net.Conn, error) { return r.link.Open(link.Raft, to) }

// Request sends a request to another node and waits for the response.
func (r *Raft) Request(to uint64, request []byte) ([]byte, error) {
	return r.link.Request(link.Raft, to, request)
}

// RequestAsync implements ensemble.Deps.Request. The ensemble has at most one request in flight per
// node.
func (r *Raft) RequestAsync(to uint64, request []byte, done func([]byte, error)) {
	r.running.Go(func() {
		response, err := r.Request(to, request)
		switch {
		case errors.Is(err, link.ErrSuperseded):
			err = ensemble.ErrSuperseded
		case errors.Is(err, link.ErrTLSRequired):
			err = ensemble.ErrTLSRequired
		}
		done(response, err)
	})
}

// Wait waits for the goroutines of this transport. Close the link first.
func (r *Raft) Wait() { r.running.Wait() }

// Send implements ensemble.Transport.
func (r *Raft) Send(to uint64, message []byte, urgent bool) {
	r.link.Send(link.Raft, to, message, urgent)
}

// SendSnapshot implements ensemble.Transport. It sends at most one snapshot at a time to each node.
func (r *Raft) SendSnapshot(to, index uint64, message []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	idle := !r.sending[to]
	r.sending[to] = true
	r.running.Go(func() {
		ok := false
		if idle {
			ok = r.streamSnapshot(to, index, message)
			r.mu.Lock()
			delete(r.sending, to)
			r.mu.Unlock()
		}
		if e := r.ensemble.Load(); e != nil {
			e.SnapshotSent(to, ok)
		}
	})
}

func (r *Raft) streamSnapshot(to, index uint64, message []byte) bool {
	e := r.ensemble.Load()
	if e == nil {
		return false
	}
	src, err := e.OpenSnapshot(index)
	if err != nil {
		return false // the snapshot was replaced by a newer one; raft will retry
	}
	defer func() { _ = src.Close() }() // closing a file that was only read loses nothing
	return r.link.Stream(link.Raft, to, message, src.Size, src) == nil
}

// Message implements link.Handler.
func (r *Raft) Message(from uint64, b []byte) {
	if r.probes.intercept(from, b) {
		return
	}
	if e := r.ensemble.Load(); e != nil {
		_ = e.Receive(from, b) // a rejected message is treated like a lost one
	}
}

// TimeoutFactor makes the link extend its timeouts together with the ensemble's.
func (r *Raft) TimeoutFactor() int {
	if e := r.ensemble.Load(); e != nil {
		return e.TimeoutFactor()
	}
	return 1
}

// HandleRequest implements link.Handler.
func (r *Raft) HandleRequest(from uint64, request []byte) []byte {
	return r.HandleRequestFrom(link.Caller{Node: from}, request)
}

// HandleRequestFrom implements link.CallerHandler.
func (r *Raft) HandleRequestFrom(c link.Caller, request []byte) []byte {
	e := r.ensemble.Load()
	if e == nil {
		return nil
	}
	if !c.Inquiry {
		if b := r.intercept(request); b != nil {
			return b
		}
	}
	response := make(chan []byte, 1)
	from := ensemble.Caller{Server: c.Node, Address: c.Address, Authenticated: c.Authenticated, Inquiry: c.Inquiry}
	e.HandleRequest(from, request, func(b []byte) { response <- b })
	return <-response
}

// Stream implements link.Handler. It receives a snapshot.
func (r *Raft) Stream(from uint64, head []byte, size int64, body io.Reader) error {
	e := r.ensemble.Load()
	if e == nil {
		return errStarting
	}
	return e.ReceiveSnapshot(from, head, size, body)
}

// Pipe implements link.Handler. It serves a byte stream that another node has opened. The ensemble
// opens no such streams, so each is a Kafka connection forwarded from that node's Unix socket.
func (r *Raft) Pipe(_ uint64, c net.Conn) {
	if serve := r.serveKafka.Load(); serve != nil {
		(*serve)(c)
	}
}

// Lost implements link.Handler. The loss of an urgent message (a heartbeat, vote or read index) is
// ignored, because those are resent anyway.
func (r *Raft) Lost(to uint64, urgent bool) {
	if urgent {
		return
	}
	if e := r.ensemble.Load(); e != nil {
		e.Unreachable(to)
	}
}

// Gone implements link.Handler.
func (r *Raft) Gone(node uint64) {
	if e := r.ensemble.Load(); e != nil {
		e.Gone(node)
	}
}
