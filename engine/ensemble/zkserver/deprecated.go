package zkserver

import (
	"net"
	"net/netip"
)

// ServeConn serves one connection from the given client address in the background, and closes the
// connection when it ends. If the server is closed, ServeConn returns ErrClosed, and the caller
// must close the connection.
//
// Deprecated: use [Server.Serve] with a listener of package listen, which enforces connection limits.
func (s *Server) ServeConn(nc net.Conn, remote netip.AddrPort) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	go func() { s.serve(newConn(s, nc, remote)) }()
	return nil
}
