package linkguard

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"cairn/platform/sockio"
)

// A probe consists of three exchanges on a connection that stays open: small in both directions,
// then a full-size request, and then a full-size response. Integers are big-endian.
//
//	request   2 bytes: length of the padding; 2 bytes: length of the response; padding
//	response  1 byte: 1 if the node is concerned (see report), else 0; padding

const (
	probeHeadBytes = 4
	// The padding fills a TCP segment, within these limits: an Ethernet frame and a jumbo frame.
	paddingMin = 1500
	paddingMax = 9216
	// roundTripsMax is the extra time for a full-size exchange, in multiples of the small one. It
	// allows for a slow or congested link.
	roundTripsMax = 4
	// probeIdleMax is how long a node keeps a connection on which no probe arrives.
	probeIdleMax = time.Minute
)

// outcome is the result of a probe.
type outcome uint8

const (
	passed          outcome = iota
	passedConcerned         // the probe has passed, and the peer asks for reports
	unreachable             // the dial or the small exchange has failed
	lostTo                  // the full-size request has timed out
	lostFrom                // the full-size response has timed out
)

// prober probes one peer. Only one goroutine at a time may use it.
type prober struct {
	dial func() (net.Conn, error)
	// ctx ends when the peer is no longer probed, which closes the connection.
	ctx    context.Context
	cancel context.CancelFunc

	conn net.Conn
	stop func() bool
}

// probe blocks until the outcome is known. The timeout applies to each exchange.
func (p *prober) probe(timeout time.Duration) outcome {
	if p.conn == nil {
		c, err := p.dial()
		if err != nil {
			return unreachable
		}
		p.conn, p.stop = c, context.AfterFunc(p.ctx, func() { _ = c.Close() })
	}
	result := exchangeAll(p.conn, timeout)
	if result != passed && result != passedConcerned { // the stream may be blocked behind a lost segment
		p.stop()
		_ = p.conn.Close()
		p.conn = nil
	}
	return result
}

func exchangeAll(c net.Conn, timeout time.Duration) outcome {
	began := time.Now()
	concerned, err := exchange(c, 0, 1, timeout)
	if err != nil {
		return unreachable
	}
	timeout += roundTripsMax * time.Since(began)
	size := paddingMax
	if segment := sockio.SegmentBytes(c); segment > 0 {
		size = min(max(segment, paddingMin), paddingMax)
	}
	if _, err := exchange(c, size, 1, timeout); err != nil {
		return failure(err, lostTo)
	}
	if _, err := exchange(c, 0, size, timeout); err != nil {
		return failure(err, lostFrom)
	}
	if concerned {
		return passedConcerned
	}
	return passed
}

// failure returns the given outcome for a timeout. Any other error means that the peer has closed
// the connection, which says nothing about the size of packets.
func failure(err error, timedOut outcome) outcome {
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		return timedOut
	}
	return unreachable
}

func exchange(c net.Conn, padding, response int, timeout time.Duration) (concerned bool, err error) {
	_ = c.SetDeadline(time.Now().Add(timeout))
	b := make([]byte, max(probeHeadBytes+padding, response))
	binary.BigEndian.PutUint16(b, uint16(padding))
	binary.BigEndian.PutUint16(b[2:], uint16(response))
	if _, err := c.Write(b[:probeHeadBytes+padding]); err != nil {
		return false, err
	}
	_, err = io.ReadFull(c, b[:response])
	return b[0] == 1, err
}

// serveProbes responds to a peer's probes until the connection fails or a request is invalid.
func serveProbes(c net.Conn, concerned func() bool) {
	var head [probeHeadBytes]byte
	for {
		_ = c.SetDeadline(time.Now().Add(probeIdleMax))
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return
		}
		padding, response := binary.BigEndian.Uint16(head[:]), binary.BigEndian.Uint16(head[2:])
		if padding > paddingMax || response == 0 || response > paddingMax {
			return
		}
		b := make([]byte, max(padding, response))
		if _, err := io.ReadFull(c, b[:padding]); err != nil {
			return
		}
		b[0] = 0
		if concerned() {
			b[0] = 1
		}
		if _, err := c.Write(b[:response]); err != nil {
			return
		}
	}
}
