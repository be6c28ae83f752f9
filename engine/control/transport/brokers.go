package transport

import (
	"errors"
	"io"
	"log/slog"
	"net"

	"cairn/engine/broker/peer"
	"cairn/engine/link"
)

// NewBrokers registers a handler for inter-broker messages on the link between nodes, and returns
// the client through which this broker sends such messages.
func NewBrokers(l Link, log *slog.Logger) *peer.Peers {
	peers := peer.New(brokerLink{l}, log)
	l.Handle(link.Broker, brokerHandler{peers})
	return peers
}

// brokerLink implements peer.Link by sending over the link between nodes, with the protocol
// link.Broker.
type brokerLink struct{ link Link }

// Send implements peer.Link.
func (l brokerLink) Send(to uint64, message []byte) { l.link.Send(link.Broker, to, message, false) }

// Request implements peer.Link.
func (l brokerLink) Request(to uint64, request []byte) ([]byte, error) {
	return l.link.Request(link.Broker, to, request)
}

// Open implements peer.Link.
func (l brokerLink) Open(to uint64) (net.Conn, error) { return l.link.Open(link.Broker, to) }

// brokerHandler receives the messages of other brokers.
type brokerHandler struct{ *peer.Peers }

// Stream implements link.Handler. Brokers do not send streams.
func (brokerHandler) Stream(uint64, []byte, int64, io.Reader) error { return errors.ErrUnsupported }

// Lost implements link.Handler. It does nothing: if a follower's report of its durable offset is
// lost, the follower sends it again.
func (brokerHandler) Lost(uint64, bool) {}

// Gone implements link.Handler. It does nothing, because a lost connection does not unregister a
// broker. A broker is unregistered only when its lease (its session with the ensemble) expires.
func (brokerHandler) Gone(uint64) {}
