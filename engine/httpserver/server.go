package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/platform/descriptors"
	"cairn/platform/listen"
)

// Section is one HTTP route. If the path ends in a slash, it matches all paths below it.
type Section struct {
	Path    string
	Handler http.Handler
	// Title describes the section on the index page. A section without a title is not listed there.
	Title string
	// For says who may use the section. The default is admins only. Where the port serves anonymous
	// clients, they may use all sections but those for admins (see anonymous.go).
	For Audience
	// Upstream marks a section for admins that ZooKeeper's AdminServer serves without a login.
	Upstream bool
	// StreamBytesMax, if not 0, makes this a streaming route and is its maximum body size. A
	// request to a streaming route has no overall timeout, as long as data keeps flowing. With 0,
	// the server's default limits on size and time apply.
	StreamBytesMax int64
	// Router, if not nil, replaces Handler with one that has many routes. That handler limits the
	// body itself, and must call the Gate before it serves a request.
	Router Router
}

// Config configures a server.
type Config struct {
	// Listener provides the listen address, the listen function and the logger.
	Listener listen.Config
	Sections []Section
	// Passwords authenticates the cluster's users; nil disables authentication.
	Passwords *auth.Passwords
	// Access and Port decide which clients need a login while the cluster has no users.
	Access *policy.Live
	Port   policy.Port
	// IsOperator reports whether the client of a loopback connection may open the node's Unix socket.
	// If it is nil, no anonymous client may use the sections for admins.
	IsOperator func(client, server netip.AddrPort) bool
	// Data, unless it is empty, is the value for api.DataHeader.
	Data string
	// Refused, if not nil, is called for each failed password login.
	Refused func()
	// Trusted disables authentication: every client is treated as an admin who connects from the
	// node's own machine.
	Trusted bool
	// TLS returns the configuration for a new TLS connection, or nil while TLS is not available.
	// The same port always accepts plain HTTP too. If the function itself is nil, the port accepts
	// only plain HTTP.
	TLS func() *tls.Config
	// Certificate maps a client certificate to a user; nil disables certificate logins.
	Certificate func(tls.ConnectionState) (*auth.Client, error)
	// AdminByKey, if not nil, reports whether a connection's TLS handshake has made its client an admin
	// for a path.
	AdminByKey func(c *tls.Conn, path string) bool
	// HostNames, if not nil, returns the host names by which browsers may reach this port, besides
	// localhost and IP addresses. The name *.example.com matches every subdomain of example.com.
	HostNames func() []string
}

// Server is a running HTTP server.
type Server struct {
	server  *http.Server
	address net.Addr
	served  chan error
}

// Limits of the server. The server is meant for operators and monitoring on the local network, not
// for the internet.
const (
	headerBytesMax = 16 << 10
	bodyBytesMax   = 1 << 20
	connectionsMax = 128
	// unauthenticatedMax limits the connections that have not yet made an authorized request to a
	// non-public route. They are counted separately from connectionsMax, so that they cannot lock
	// out authenticated clients.
	unauthenticatedMax = 64
	requestTime        = 30 * time.Second
	idleTime           = 2 * time.Minute
)

// Open starts an HTTP server for the configured routes.
func Open(cfg Config) (*Server, error) {
	at := cfg.Listener
	at.What, at.Priority, at.Slots = "HTTP connection", descriptors.Operator, &listen.Slots{Max: connectionsMax, UnauthenticatedMax: unauthenticatedMax}
	accepted, err := listen.NewQueue(at)
	if err != nil {
		return nil, err
	}
	var listener net.Listener = accepted
	if cfg.TLS != nil {
		listener = sniffListener{accepted, cfg.TLS}
	}
	mux, guard := http.NewServeMux(), newGuard(&cfg)
	for _, s := range cfg.Sections {
		if s.Router != nil {
			mux.Handle(s.Path, s.Router.Handler(guard.admit))
			continue
		}
		mux.Handle(s.Path, guard.protect(&s, s.bounded()))
	}
	if !slices.ContainsFunc(cfg.Sections, func(s Section) bool { return s.Path == "/" && s.Router != nil }) {
		mux.Handle("/{$}", guard.protect(&Section{For: Public}, index(cfg.Sections)))
	}
	c := &Server{
		address: accepted.Addr(),
		served:  make(chan error, 1),
		server: &http.Server{
			Handler:           mux,
			MaxHeaderBytes:    headerBytesMax,
			ReadHeaderTimeout: requestTime,
			ReadTimeout:       requestTime,
			WriteTimeout:      requestTime,
			IdleTimeout:       idleTime,
			ConnContext:       withConnection,
		},
	}
	go func() { c.served <- c.server.Serve(listener) }()
	return c, nil
}

// bounded wraps the route's handler with its limits on body size and time.
func (s *Section) bounded() http.Handler {
	if s.StreamBytesMax == 0 {
		return http.MaxBytesHandler(s.Handler, bodyBytesMax)
	}
	return http.MaxBytesHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := &stream{ResponseWriter: w, control: http.NewResponseController(w), body: r.Body}
		// This is a streaming route, so clear the server's deadlines for the whole request. The
		// handler may need a long time between reading the body and responding.
		if err := errors.Join(f.control.SetReadDeadline(time.Time{}), f.control.SetWriteDeadline(time.Time{})); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		r.Body = f
		s.Handler.ServeHTTP(f, r)
	}), s.StreamBytesMax)
}

// stream applies a timeout to each read and each write, instead of to the whole request.
type stream struct {
	http.ResponseWriter
	control *http.ResponseController
	body    io.ReadCloser
}

// Read implements io.Reader for the body.
func (f *stream) Read(p []byte) (int, error) {
	if err := f.control.SetReadDeadline(time.Now().Add(requestTime)); err != nil {
		return 0, err
	}
	n, err := f.body.Read(p)
	if err == io.EOF {
		if failed := f.control.SetReadDeadline(time.Time{}); failed != nil {
			return n, failed
		}
	}
	return n, err
}

// Close implements io.Closer for the body.
func (f *stream) Close() error { return f.body.Close() }

// Write implements http.ResponseWriter.
func (f *stream) Write(p []byte) (int, error) {
	if err := f.control.SetWriteDeadline(time.Now().Add(requestTime)); err != nil {
		return 0, err
	}
	return f.ResponseWriter.Write(p)
}

// Addr returns the address on which the server listens.
func (c *Server) Addr() net.Addr { return c.address }

// Close stops listening, gives requests in progress one second to finish, and returns when the
// server has stopped.
func (c *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if c.server.Shutdown(ctx) != nil {
		_ = c.server.Close()
	}
	if err := <-c.served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("HTTP server: %w", err)
	}
	return nil
}

// index lists the sections. If one of them is the web console, it redirects browsers there.
func index(sections []Section) http.Handler {
	const web = "ui/" // relative, so that it holds below a reverse proxy's sub-path
	hasWeb := slices.ContainsFunc(sections, func(s Section) bool { return s.Path == "/"+web })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hasWeb && fromBrowser(r.Header) && strings.Contains(r.Header.Get("Accept"), "text/html") {
			w.Header().Set("Location", web)
			w.WriteHeader(http.StatusFound)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		for _, s := range sections {
			if s.Title != "" {
				_, _ = fmt.Fprintf(w, "%-24s %s\n", s.Path, s.Title)
			}
		}
	})
}
