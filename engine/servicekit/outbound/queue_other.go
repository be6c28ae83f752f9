//go:build !linux

package outbound

import "net"

// Unacknowledged returns 0: only Linux is asked about its send queue.
func Unacknowledged(net.Conn) int64 { return 0 }
