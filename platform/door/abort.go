package door

import "net"

// Abort closes a connection with a TCP reset, which is sent immediately. A normal close would queue
// behind unacknowledged data, so during a one-way network failure the peer would not learn that its
// packets are being lost. Abort unwraps TLS connections, because close_notify would queue too.
func Abort(c net.Conn) {
	for {
		inner, wrapped := c.(interface{ NetConn() net.Conn })
		if !wrapped {
			break
		}
		c = inner.NetConn()
	}
	if t, ok := c.(interface{ SetLinger(seconds int) error }); ok {
		_ = t.SetLinger(0) // on failure the close is merely slower
	}
	_ = c.Close()
}
