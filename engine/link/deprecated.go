package link

import "net"

// Listen opens the listener for other nodes. Connections are accepted after Start.
//
// Deprecated: call Open on [Link.Listener].
func (l *Link) Listen() error { return l.Listener().Open() }

// Address returns the listener's address, or nil if it is not open.
//
// Deprecated: call Address on [Link.Listener].
func (l *Link) Address() net.Addr { return l.Listener().Address() }
