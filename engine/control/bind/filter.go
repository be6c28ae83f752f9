package bind

import (
	"errors"
	"net"
	"syscall"

	"cairn/platform/listen"
)

// Filter returns a listener that passes each connection to admit, and resets it if that returns false.
func Filter(l net.Listener, admit func(net.Conn) bool) net.Listener { return &filtered{l, admit} }

type filtered struct {
	net.Listener
	admit func(net.Conn) bool
}

// Accept implements net.Listener.
func (l *filtered) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.admit(c) {
			return c, err
		}
		listen.Abort(c)
	}
}

// SyscallConn implements syscall.Conn, through which a storm of logins shortens the socket's backlog.
func (l *filtered) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := l.Listener.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
