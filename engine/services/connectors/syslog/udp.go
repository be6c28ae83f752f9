package syslog

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/base/limits"
	"cairn/engine/services/connect/task"
)

const (
	// dropsInterval is how often dropped datagrams are counted.
	dropsInterval = 5 * time.Second
	// discardedMax ends the counting of queued datagrams if senders keep the queue full.
	discardedMax = 1 << 16
)

// receive stores each datagram as one message (RFC 5426). When the socket's deadline expires, it stores
// those that are queued, and closes the socket.
func (s *server) receive(ctx context.Context) {
	_ = s.sockets.datagram.SetReadBuffer(s.env.MemoryBytes / 2) // the kernel may grant less
	buf, a := make([]byte, limits.SyslogMessageBytes), assembler{parser: newParser(), pool: &s.envelopes}
	var last netip.Addr
	defer sockets{datagram: s.sockets.datagram}.close()
	defer func() { s.unstored.Add(s.discardQueued()) }()
	for draining := false; !draining || s.queued(); {
		n, from, err := s.sockets.datagram.ReadFromUDPAddrPort(buf)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded) && !draining:
			draining = true
			_ = s.sockets.datagram.SetReadDeadline(time.Now().Add(stopTime))
			continue
		case errors.Is(err, os.ErrDeadlineExceeded):
			return
		case err != nil:
			s.env.Fail(err)
			return
		case n == 0:
			continue
		case from.Addr() != last:
			last, a.peer = from.Addr(), from.Addr().Unmap().String()
		}
		s.env.Meters.NetworkBytes.Add(int64(n))
		s.produce(ctx, a.record(piece{data: buf[:n], first: true, last: true}), nil)
	}
}

func (s *server) queued() bool {
	queuedBytes, _, _ := socketCounters(s.sockets.datagram)
	return queuedBytes > 0
}

// discardQueued empties the socket before it is closed, and returns the number of datagrams.
func (s *server) discardQueued() (n int64) {
	if s.sockets.datagram == nil {
		return 0
	}
	defer s.countDrops()
	_ = s.sockets.datagram.SetReadDeadline(time.Now().Add(countTime))
	for buf := make([]byte, 1); n < discardedMax && s.queued(); n++ {
		if _, err := s.sockets.datagram.Read(buf); err != nil {
			break
		}
	}
	return n
}

func (s *server) watchDrops(ctx context.Context) {
	for backoff.Sleep(ctx, dropsInterval) {
		s.countDrops()
	}
}

// countDrops reports the datagrams that the kernel has dropped since the last call.
func (s *server) countDrops() {
	if s.sockets.datagram == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, total, ok := socketCounters(s.sockets.datagram)
	if added := int64(total - uint32(s.dropped.Load())); ok && added > 0 { // the kernel's counter wraps
		s.dropped.Add(added)
		s.env.Incident(task.Incident{Code: codeDropped, Effect: task.Dropped, Records: added,
			Text: "UDP datagrams arrived faster than they could be stored; send over RELP or TCP, or raise net.core.rmem_max"})
		s.env.Settle(task.Outcome{Inputs: added, Dropped: added})
	}
}
