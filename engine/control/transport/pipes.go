package transport

import (
	"errors"
	"io"
	"net"
	"sync/atomic"

	"cairn/engine/link"
)

// Pipes carries the connections that the services of one node open to another node. They have their
// own protocol, link.Service, because a connection with the protocol link.Raft has full access. A
// node of an older release refuses link.Service.
type Pipes struct {
	link           Link
	serve, connect atomic.Pointer[func(net.Conn)] // nil while the node is starting
}

// NewPipes registers handlers for the protocols link.Service and link.Connect.
func NewPipes(l Link) *Pipes {
	p := &Pipes{link: l}
	l.Handle(link.Service, pipeHandler{&p.serve})
	l.Handle(link.Connect, pipeHandler{&p.connect})
	return p
}

// Serve sets the function that serves incoming connections. Each is closed when the function returns.
func (p *Pipes) Serve(serve func(net.Conn)) { p.serve.Store(&serve) }

// Dial opens a connection to another node. It can block for a few seconds.
func (p *Pipes) Dial(to uint64) (net.Conn, error) { return p.link.Open(link.Service, to) }

// ServeConnect is like Serve, for the connections between connector runtimes.
func (p *Pipes) ServeConnect(serve func(net.Conn)) { p.connect.Store(&serve) }

// DialConnect opens a connection to another node's connector runtime.
func (p *Pipes) DialConnect(to uint64) (net.Conn, error) { return p.link.Open(link.Connect, to) }

// DialKafka is Raft.DialKafka: it opens a Kafka connection with full access, which every release serves.
func (p *Pipes) DialKafka(to uint64) (net.Conn, error) { return p.link.Open(link.Raft, to) }

// pipeHandler implements link.Handler. It ignores everything but pipes.
type pipeHandler struct {
	serve *atomic.Pointer[func(net.Conn)]
}

func (h pipeHandler) Pipe(_ uint64, c net.Conn) {
	if serve := h.serve.Load(); serve != nil {
		(*serve)(c)
	}
}

func (pipeHandler) Stream(uint64, []byte, int64, io.Reader) error { return errors.ErrUnsupported }
func (pipeHandler) Message(uint64, []byte)                        {}
func (pipeHandler) HandleRequest(uint64, []byte) []byte           { return nil }
func (pipeHandler) Lost(uint64, bool)                             {}
func (pipeHandler) Gone(uint64)                                   {}
