package listen

import (
	"net"

	"cairn/platform/netconn"
)

// Abort closes a connection with a TCP reset, which is sent immediately. A normal close sends a
// FIN, which would queue behind unacknowledged data. So if packets were lost in only one direction,
// the peer would not learn that the connection has failed. For a TLS connection, Abort closes the
// underlying TCP connection, because the close_notify alert would queue too.
func Abort(c net.Conn) {
	c = netconn.Innermost(c)
	if t, ok := c.(interface{ SetLinger(seconds int) error }); ok {
		_ = t.SetLinger(0) // on failure the close is merely slower
	}
	_ = c.Close()
}
