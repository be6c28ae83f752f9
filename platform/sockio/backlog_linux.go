package sockio

import (
	"cmp"
	"errors"
	"net"
	"syscall"
)

// BacklogDefault selects the system's maximum, net.core.somaxconn, as net.Listen does.
const BacklogDefault = 1<<16 - 1

// SetBacklog changes how many connections the kernel establishes before l accepts them. Beyond that
// number it ignores SYN packets, which the clients then retransmit. Established connections stay.
func SetBacklog(l net.Listener, connections int) error {
	socket, ok := l.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), connections) })
	return cmp.Or(closed, err)
}
