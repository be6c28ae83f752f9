// Package listener runs the client listeners of services, and applies the cluster's users, CA and
// security policy to them. It knows no protocol but TLS; package httpserver serves HTTP.
//
// An empty Set has no goroutine. Close stops those of the listeners and their connections.
package listener

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"cairn/engine/auth/policy"
	"cairn/engine/control/accounts"
	"cairn/engine/httpserver"
	"cairn/platform/clock"
	"cairn/platform/keystore"
	"cairn/platform/listen"
)

// MQTT is the Spec.Protocol of MQTT listeners.
const MQTT = policy.MQTT

// Spec describes a listener that a service wants.
type Spec struct {
	// Name is unique among the node's listeners. Flag is the flag that sets Address.
	Name, Flag string
	// Address is the host:port to listen on; empty disables the listener.
	Address string
	// Protocol is policy.HTTP, or the name of the protocol that Serve speaks.
	Protocol string
	// Sections are the routes of an HTTP listener, which has the rules of the node's HTTP port.
	Sections []httpserver.Section
	// Serve serves one connection of any other protocol, in which the client must send first. It
	// must call Conn.Login before it serves a request, and return once the connection is closed.
	Serve func(*Conn)
	// ConnectionsMax limits the connections that have passed Conn.Login. Listeners of the same
	// protocol share the limit.
	ConnectionsMax int
	// Login makes Conn.Login refuse anonymous clients even without a security policy.
	Login bool
	// AdminsNeedTLS refuses an admin's password on a plaintext connection.
	AdminsNeedTLS bool
	// Keys, if set, has the operator's certificate, which the listener prefers to the node's.
	Keys *keystore.Keys
	// HandshakeFailed, if set, is called for a client that fails its TLS handshake, or lacks required TLS.
	HandshakeFailed func(from net.Addr, err error)
}

// port returns the listener's kind for the network rule. An HTTP listener is opened by its name.
func (s *Spec) port() policy.Port {
	if s.Protocol == policy.HTTP {
		return policy.Port{Protocol: s.Name}
	}
	return policy.Port{Protocol: s.Protocol}
}

// Error reports a listener that cannot be opened.
type Error struct {
	Flag, Address string
	Err           error
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("listen on %s: %v", e.Address, e.Err) }

// Deps are the dependencies of a Set.
type Deps struct {
	Listen func(network, address string) (net.Listener, error)
	// OpenHTTP opens an HTTP server. HTTPLogin means that it always requires a login.
	OpenHTTP  func(address string, port policy.Port, sections []httpserver.Section) (*httpserver.Server, error)
	HTTPLogin bool
	Accounts  *accounts.Accounts
	Policy    *policy.Live
	Clock     clock.Clock
	Log       *slog.Logger
	// Ready is closed once the node knows the current users and policy.
	Ready <-chan struct{}
}

// Set holds the listeners of a node's services. Open and Close must not run concurrently; the other
// methods may be called from any goroutine.
type Set struct {
	deps Deps
	open atomic.Pointer[[]entry] // never nil
	// unauthorized is set by ReportUnauthorized.
	unauthorized atomic.Pointer[func() []policy.Client]
}

type entry struct {
	Status
	io.Closer
	stream *server // nil for HTTP
}

// Status describes an open listener.
type Status struct {
	policy.Listener
	Bound net.Addr
	// OwnKeys means that the listener prefers the operator's certificate to the node's.
	OwnKeys bool
}

// NewSet returns a Set without listeners.
func NewSet(deps Deps) *Set {
	s := &Set{deps: deps}
	s.open.Store(new([]entry))
	return s
}

// Open opens a listener. If its address is not available, the error is an *Error.
func (s *Set) Open(spec Spec) error {
	all := *s.open.Load()
	e := entry{Status: Status{Listener: policy.Listener{Service: spec.Protocol, Name: spec.Name, Address: spec.Address, Port: spec.port()}, OwnKeys: spec.Keys != nil}}
	switch {
	case spec.Address == "":
		return nil
	case slices.ContainsFunc(all, func(e entry) bool { return e.Name == spec.Name }):
		return fmt.Errorf("two listeners have the name %q", spec.Name)
	case spec.Protocol == policy.HTTP:
		c, err := s.deps.OpenHTTP(spec.Address, spec.port(), spec.Sections)
		if err != nil {
			return &Error{spec.Flag, spec.Address, err}
		}
		e.Closer, e.Bound = c, c.Addr()
	case spec.ConnectionsMax <= 0:
		return fmt.Errorf("listener %s has no connection limit", spec.Name)
	default:
		stream, err := openServer(spec, slotsFor(spec, all), &s.deps)
		if err != nil {
			return &Error{spec.Flag, spec.Address, err}
		}
		e.Closer, e.Bound, e.stream = stream, stream.acceptor.Address(), stream
	}
	mode := policy.RequiredIf(spec.Protocol == policy.HTTP && s.deps.HTTPLogin)
	e.Authentication, e.TLS = policy.RequiredIf(spec.Login || mode == policy.Required), mode
	s.open.Store(new(append(slices.Clip(all), e)))
	return nil
}

// slotsFor returns the connection limits of a new listener.
func slotsFor(spec Spec, open []entry) *listen.Slots {
	for _, e := range open {
		if e.Service == spec.Protocol {
			return e.stream.slots
		}
	}
	// After a failover, all clients connect at once.
	return &listen.Slots{Max: spec.ConnectionsMax, UnauthenticatedMax: min(max(spec.ConnectionsMax/4, unauthenticatedMin), unauthenticatedMax)}
}

// Settings returns what the listeners require of clients by the node's own settings.
func (s *Set) Settings() (list []policy.Listener) {
	for _, e := range *s.open.Load() {
		list = append(list, e.Listener)
	}
	return list
}

// Status returns what the listeners require of clients now.
func (s *Set) Status() (list []Status) {
	for _, e := range *s.open.Load() {
		access := s.deps.Policy.Access()
		own := policy.Node{Listeners: []policy.Listener{e.Listener}, Anonymous: access.Anonymous}
		list = append(list, Status{own.Under(access, s.deps.Accounts.Users.Any()).Listeners[0], e.Bound, e.OwnKeys})
	}
	return list
}

// ReportUnauthorized sets the function that lists the clients which lack a service's ACL. They may
// be connected to other nodes.
func (s *Set) ReportUnauthorized(list func() []policy.Client) { s.unauthorized.Store(&list) }

// Clients returns the current and recent clients, except those of HTTP listeners.
func (s *Set) Clients() (list []policy.Client) {
	for _, e := range *s.open.Load() {
		if e.stream != nil {
			list = append(list, e.stream.clients()...)
		}
	}
	if unauthorized := s.unauthorized.Load(); unauthorized != nil {
		for _, c := range (*unauthorized)() {
			list = addUnauthorized(list, c)
		}
	}
	return list
}

// addUnauthorized marks the entries of a client that has no ID, or adds the client if there are none.
func addUnauthorized(list []policy.Client, c policy.Client) []policy.Client {
	listed := false
	for i, own := range list {
		own.ID = ""
		if own.Identity == c.Identity {
			list[i].MissingACL = c.MissingACL
			listed = true
		}
	}
	if listed {
		return list
	}
	return append(list, c)
}

// ApplyPolicy closes the connections that the current security policy forbids. HTTP listeners
// check each request instead.
func (s *Set) ApplyPolicy() {
	for _, e := range *s.open.Load() {
		if e.stream != nil {
			e.stream.closeForbidden()
		}
	}
}

// Disconnect resets the connections to one of this machine's addresses, except those of HTTP
// listeners.
func (s *Set) Disconnect(local netip.Addr) {
	for _, e := range *s.open.Load() {
		if e.stream != nil {
			e.stream.abortIf(func(c *Conn) bool { return c.LocalIP() == local })
		}
	}
}

// Close closes the listeners and their connections, and waits for each call of Spec.Serve.
func (s *Set) Close() (err error) {
	for _, e := range *s.open.Swap(new([]entry)) {
		err = errors.Join(err, e.Close())
	}
	return err
}
