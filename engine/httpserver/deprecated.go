package httpserver

import (
	"log/slog"
	"net"

	"cairn/platform/listen"
)

// Serve serves the sections on a listener, without authentication, and takes ownership of the
// listener.
//
// Deprecated: use [Open], which supports authentication and TLS.
func Serve(listener net.Listener, sections []Section) *Server {
	// Open fails only if Listen does.
	c, _ := Open(Config{Sections: sections, Listener: listen.Config{
		Address: listener.Addr().String(),
		Listen:  func(string, string) (net.Listener, error) { return listener, nil },
		Log:     slog.New(slog.DiscardHandler),
	}})
	return c
}
