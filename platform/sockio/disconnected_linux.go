package sockio

import (
	"net"

	"golang.org/x/sys/unix"
)

// Disconnected reports whether the peer has closed or reset c, even if unread data precedes that. It
// does not block. The result is false if c is not an open TCP connection.
func Disconnected(c net.Conn) bool {
	info := tcpInfo(c)
	return info != nil && info.State != unix.BPF_TCP_ESTABLISHED
}
