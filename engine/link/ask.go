package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"cairn/platform/descriptors"
)

// QuestionBytesMax is the maximum size of a request or response of Link.Ask and Join. It is small
// because nodes outside the cluster may send such requests too, and must not be able to use much
// memory.
const QuestionBytesMax = 64 << 10

// askTimeout limits one request and its response.
const askTimeout = 5 * time.Second

var errNoResponse = errors.New("the node sent an empty response")

// Ask sends a request to another node and returns the response. It can block for several seconds,
// so call it on a separate goroutine.
func (l *Link) Ask(p Protocol, to uint64, request []byte) ([]byte, error) {
	if l.supersedes(to) {
		return nil, ErrSuperseded
	}
	throughTunnel := func(kind byte) ([]byte, error) {
		b, err := l.tunnel.ask(kind, p, to, request)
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
	c, err := l.dialDedicated(laneID{to, p, kindAsk})
	if descriptors.Lacked(err) {
		return throughTunnel(tunnelExhausted)
	}
	if err != nil {
		return nil, fmt.Errorf("send request to node %d: %w", to, err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(l.extend(askTimeout)))
	b, err := exchange(c, request)
	if err != nil {
		return nil, fmt.Errorf("send request to node %d at %s: %w", to, c.RemoteAddr(), err)
	}
	return b, nil
}

// exchange writes a request to c and reads the response.
func exchange(c net.Conn, request []byte) ([]byte, error) {
	if err := writeMessage(c, request); err != nil {
		return nil, err
	}
	b, err := readMessage(c, QuestionBytesMax)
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

// serveRequest handles one request sent by Ask.
func (l *Link) serveRequest(c net.Conn, h hello) {
	_ = c.SetDeadline(time.Now().Add(l.extend(askTimeout)))
	request, err := readMessage(c, QuestionBytesMax)
	if err != nil {
		return
	}
	answer := l.handlers[h.protocol].Ask(h.from, request)
	if len(answer) > QuestionBytesMax {
		answer = nil
	}
	_ = writeMessage(c, answer) // an error means that the requester has disconnected
}
