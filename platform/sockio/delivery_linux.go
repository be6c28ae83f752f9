package sockio

import (
	"net"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/netconn"
)

// Delivers reports whether the network currently carries the data written to c. That is the case if
// the peer's kernel has acknowledged all of the data, or has sent an acknowledgement within the given
// time, and nothing awaits retransmission. The result is false if c is not a TCP connection.
//
// A kernel acknowledges data even while the receiving process gets no CPU time. So Delivers
// distinguishes a slow peer, for which a new connection would only be more work, from a lost packet.
func Delivers(c net.Conn, within time.Duration) bool {
	info := tcpInfo(c)
	return info != nil && acknowledged(info, within)
}

// Acknowledged reports whether the peer's kernel has acknowledged all data written to c. The result is
// false if c is not a TCP connection. Like Direct, it bypasses the scheduler.
func Acknowledged(c net.Conn) bool {
	unacknowledged := int32(-1)
	control(c, func(fd uintptr) {
		_, _, _ = unix.RawSyscall(unix.SYS_IOCTL, fd, unix.SIOCOUTQ, uintptr(unsafe.Pointer(&unacknowledged)))
	})
	return unacknowledged == 0
}

// tcpInfo returns the kernel's statistics of a connection, or nil.
func tcpInfo(c net.Conn) (info *unix.TCPInfo) {
	control(c, func(fd uintptr) {
		if got, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			info = got
		}
	})
	return info
}

// control calls f with the descriptor of c, if c is an open TCP connection.
func control(c net.Conn, f func(fd uintptr)) {
	if socket, ok := netconn.Innermost(c).(*net.TCPConn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(f) // fails only for a closed connection
		}
	}
}

// acknowledged implements Delivers for the kernel's statistics of a connection; see tcp(7).
func acknowledged(info *unix.TCPInfo, within time.Duration) bool {
	if info.Retransmits > 0 {
		return false
	}
	return info.Unacked == 0 && info.Notsent_bytes == 0 || time.Duration(info.Last_ack_recv)*time.Millisecond < within
}

// SegmentBytes returns the payload of the largest TCP segment that c sends, or 0 if c is not a TCP
// connection.
func SegmentBytes(c net.Conn) int {
	if info := tcpInfo(c); info != nil {
		return int(info.Snd_mss)
	}
	return 0
}

func bytesAcknowledged(c net.Conn) (bytes uint64, known bool) {
	if info := tcpInfo(c); info != nil {
		return info.Bytes_acked, true
	}
	return 0, false
}
