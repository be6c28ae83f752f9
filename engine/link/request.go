package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"cairn/platform/descriptors"
)

// RequestBytesMax is the maximum size of a request or response of Link.Request and Join. It is
// small because nodes outside the cluster may send such requests too, and must not be able to use
// much memory.
const RequestBytesMax = 64 << 10

// requestTimeout limits one request and its response.
const requestTimeout = 5 * time.Second

var errNoResponse = errors.New("the node sent an empty response")

// Request sends a request to another node and returns the response. It can block for several
// seconds, so call it on a separate goroutine.
func (l *Link) Request(p Protocol, to uint64, request []byte) ([]byte, error) {
	if l.supersedes(to) {
		return nil, ErrSuperseded
	}
	throughTunnel := func(kind byte) ([]byte, error) {
		b, err := l.tunnel.request(kind, p, to, request)
		if err != nil {
			return nil, fmt.Errorf("send request to node %d: %w", to, err)
		}
		return b, nil
	}
	if l.tunnel.neededBy(to) {
		if descriptors.Exhausted() {
			return throughTunnel(tunnelExhausted)
		}
		return throughTunnel(tunnelRequest)
	}
	c, err := l.dialDedicated(laneID{to, p, kindRequest})
	if descriptors.Lacked(err) {
		return throughTunnel(tunnelExhausted)
	}
	if err != nil {
		return nil, fmt.Errorf("send request to node %d: %w", to, err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(l.extend(requestTimeout)))
	b, err := exchange(c, request)
	if err != nil {
		if _, secure := c.(tlsConn); secure && !l.onlyKeys() {
			err = afterPlaintext{err}
		}
		return nil, fmt.Errorf("send request to node %d at %s: %w", to, c.RemoteAddr(), err)
	}
	return b, nil
}

// exchange writes a request to c and reads the response.
func exchange(c net.Conn, request []byte) ([]byte, error) {
	if err := writeMessage(c, request); err != nil {
		return nil, err
	}
	b, err := readMessage(c, RequestBytesMax)
	if err == nil && b == nil {
		err = errNoResponse
	}
	return b, err
}

// writeMessage writes b with a 4-byte length prefix.
func writeMessage(c net.Conn, b []byte) error {
	_, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// Caller describes the connection on which a request has arrived.
type Caller struct {
	Node    uint64 // the id that the sender claims
	Address string // the connection's remote address
	// Authenticated means that the sender has presented the key that SetKeys lists for Node. It is
	// false under Keys.ByAddress, where a node gets its key listed without a secret.
	Authenticated bool
	// Inquiry means that the sender has failed to authenticate under Keys.ByAddress. It may only
	// ask whether it is a member.
	Inquiry bool
}

// CallerHandler is a Handler that needs the Caller of a request. A tunneled request has no
// connection of its own, and still goes to Handler.HandleRequest.
type CallerHandler interface {
	HandleRequestFrom(c Caller, request []byte) []byte
}

// caller does not use Keys.holds, which accepts any key while none is listed.
func (l *Link) caller(in *incoming, from uint64) Caller {
	l.mu.Lock()
	defer l.mu.Unlock()
	key, listed := l.keys.Of[from]
	authenticated := listed && in.key != nil && *in.key == key && !l.keys.byAddress()
	return Caller{Node: from, Address: in.conn.RemoteAddr().String(), Authenticated: authenticated, Inquiry: in.inquiry}
}

// serveRequest handles one request sent by Link.Request.
func (l *Link) serveRequest(in *incoming, h hello) {
	c := in.talk
	_ = c.SetDeadline(time.Now().Add(l.extend(requestTimeout)))
	request, err := readMessage(c, RequestBytesMax)
	if err != nil {
		return
	}
	var response []byte
	if handler, ok := l.handlers[h.protocol].(CallerHandler); ok {
		response = handler.HandleRequestFrom(l.caller(in, h.from), request)
	} else {
		response = l.handlers[h.protocol].HandleRequest(h.from, request)
	}
	if in.inquiry && len(response) == 0 {
		return // CheckRelease would take an empty response for that of an older release
	}
	if len(response) > RequestBytesMax {
		response = nil
	}
	_ = writeMessage(c, response) // an error means that the requester has disconnected
}
