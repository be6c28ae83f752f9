package syslog

import (
	"net"
	"syscall"
	"unsafe"
)

// socketCounters reads SK_MEMINFO_RMEM_ALLOC and SK_MEMINFO_DROPS by the socket option SO_MEMINFO. The
// option SO_RXQ_OVFL would report drops only with the next datagram, which may never come.
func socketCounters(c *net.UDPConn) (queuedBytes, drops uint32, ok bool) {
	const soMeminfo, dropsIndex = 55, 8
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, 0, false
	}
	var info [dropsIndex + 1]uint32
	size := uint32(unsafe.Sizeof(info))
	err = raw.Control(func(fd uintptr) {
		_, _, errno := syscall.Syscall6(syscall.SYS_GETSOCKOPT, fd, syscall.SOL_SOCKET, soMeminfo, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		ok = errno == 0
	})
	return info[0], info[dropsIndex], ok && err == nil
}
