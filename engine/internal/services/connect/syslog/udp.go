package syslog

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"
	"unsafe"

	"cairn/engine/internal/services/connect/task"
	"cairn/engine/limits"
)

// dropsInterval is how often the metric of dropped datagrams is updated.
const dropsInterval = 5 * time.Second

// receive stores each datagram as one message (RFC 5426).
func (s *server) receive(ctx context.Context) {
	_ = s.sockets.datagram.SetReadBuffer(s.env.MemoryBytes / 2) // the kernel may grant less
	buf, a := make([]byte, limits.SyslogMessageBytes), assembler{parser: newParser(), pool: &s.envelopes}
	var last netip.Addr
	for {
		n, from, err := s.sockets.datagram.ReadFromUDPAddrPort(buf)
		switch {
		case errors.Is(err, net.ErrClosed):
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

func (s *server) watchDrops(ctx context.Context) {
	for task.Sleep(ctx, dropsInterval) {
		s.countDrops()
	}
}

// countDrops adds the datagrams that the kernel has dropped since the last call to the meters.
func (s *server) countDrops() {
	if s.sockets.datagram == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	total, ok := socketDrops(s.sockets.datagram)
	if added := int64(total - uint32(s.dropped.Load())); ok && added > 0 { // the kernel's counter wraps
		s.dropped.Add(added)
		s.env.Meters.Lost.Add(added)
		s.droppedAt = s.env.Clock.Now().Mono
	}
}

// socketDrops reads SK_MEMINFO_DROPS by the socket option SO_MEMINFO. The option SO_RXQ_OVFL would
// report drops only with the next datagram, which may never come.
func socketDrops(c *net.UDPConn) (drops uint32, ok bool) {
	const soMeminfo, dropsIndex = 55, 8
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false
	}
	var info [dropsIndex + 1]uint32
	size := uint32(unsafe.Sizeof(info))
	err = raw.Control(func(fd uintptr) {
		_, _, errno := syscall.Syscall6(syscall.SYS_GETSOCKOPT, fd, syscall.SOL_SOCKET, soMeminfo, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		ok = errno == 0
	})
	return info[dropsIndex], ok && err == nil
}
