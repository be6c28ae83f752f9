// Package netconn looks through the wrappers of a network connection, such as TLS.
package netconn

import "net"

// Innermost returns the connection beneath all wrappers of c that have a NetConn method, as
// tls.Conn does.
func Innermost(c net.Conn) net.Conn {
	for {
		wrapper, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return c
		}
		c = wrapper.NetConn()
	}
}
