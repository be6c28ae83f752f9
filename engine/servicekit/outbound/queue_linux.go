package outbound

import (
	"net"
	"syscall"
	"unsafe"
)

// Unacknowledged returns how many written bytes the peer has not acknowledged yet (SIOCOUTQ,
// tcp(7)).
func Unacknowledged(c net.Conn) int64 {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	var n int32 // stays zero on an error
	_ = raw.Control(func(fd uintptr) {
		_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&n)))
	})
	return int64(n)
}
