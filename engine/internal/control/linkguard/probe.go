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
//	response  padding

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
	passed      outcome = iota
	unreachable         // the dial or the small exchange has failed
	lostTo              // the full-size request has timed out
	lostFrom            // the full-size response has timed out
	unsupported         // the peer runs an older release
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
		if errors.Is(err, errors.ErrUnsupported) {
			return unsupported
		} else if err != nil {
			return unreachable
		}
		p.conn, p.stop = c, context.AfterFunc(p.ctx, func() { _ = c.Close() })
	}
	result := exchangeAll(p.conn, timeout)
	if result != passed { // the stream may be blocked behind a lost segment
		p.stop()
		_ = p.conn.Close()
		p.conn = nil
	}
	return result
}

func exchangeAll(c net.Conn, timeout time.Duration) outcome {
	began := time.Now()
	if exchange(c, 0, 1, timeout) != nil {
		return unreachable
	}
	timeout += roundTripsMax * time.Since(began)
	size := paddingMax
	if segment := sockio.SegmentBytes(c); segment > 0 {
		size = min(max(segment, paddingMin), paddingMax)
	}
	if err := exchange(c, size, 1, timeout); err != nil {
		return failure(err, lostTo)
	}
	if err := exchange(c, 0, size, timeout); err != nil {
		return failure(err, lostFrom)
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

func exchange(c net.Conn, padding, response int, timeout time.Duration) error {
	_ = c.SetDeadline(time.Now().Add(timeout))
	request := make([]byte, probeHeadBytes+padding)
	binary.BigEndian.PutUint16(request, uint16(padding))
	binary.BigEndian.PutUint16(request[2:], uint16(response))
	if _, err := c.Write(request); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, c, int64(response))
	return err
}

// serveProbes responds to a peer's probes until the connection fails or a request is invalid.
func serveProbes(c net.Conn) {
	var head [probeHeadBytes]byte
	for {
		_ = c.SetDeadline(time.Now().Add(probeIdleMax))
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return
		}
		padding, response := binary.BigEndian.Uint16(head[:]), binary.BigEndian.Uint16(head[2:])
		if padding > paddingMax || response > paddingMax {
			return
		}
		if _, err := io.CopyN(io.Discard, c, int64(padding)); err != nil {
			return
		}
		if _, err := c.Write(zeros[:response]); err != nil {
			return
		}
	}
}

// zeros is the padding of all responses. It is never modified.
var zeros [paddingMax]byte
