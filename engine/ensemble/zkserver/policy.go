package zkserver

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"sync/atomic"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/ensemble/jute"
)

// The network rule and the security policy (package policy) secure the client port without changing it. The
// port accepts TLS as with Config.Unified, and requires a login as with Config.EnforceAuthSchemes.
// Unlike those settings, the policy can change while the server runs.

// user returns the name under which the client has authenticated with SASL or a certificate, or "".
// The ip and digest schemes do not count, because they do not prove an identity.
func (c *conn) user() (name string) {
	for _, id := range c.access.Load().IDs {
		if id.Scheme == jute.SchemeSASL {
			return id.ID
		}
		if id.Scheme == jute.SchemeX509 {
			name = id.ID
		}
	}
	return name
}

func (c *conn) encrypted() bool {
	_, ok := c.nc.(*tls.Conn)
	return ok || c.confidential
}

// rule returns what the port requires of the client. A proxied client of a service has no loopback
// address (policy.Principal.Host).
func (c *conn) rule() policy.Rule {
	return c.s.deps.Policy.For(c.port(), c.remote.Addr().IsLoopback())
}

func (c *conn) port() policy.Port {
	return policy.Port{Protocol: policy.ZooKeeper, Declared: c.declared}
}

// checkPolicy returns an error if the rule forbids serving the connection as it is now.
func (c *conn) checkPolicy() error {
	p := c.rule()
	if c.trusted || !p.Exists() {
		return nil
	}
	return p.Check(c.user() != "", c.encrypted())
}

// checkPolicyOnConnect returns an error if the client may not open or resume a session. The client
// has had no chance to log in yet, so only TLS is checked.
//
// A server accepts sessions only once its tree is up to date, so it cannot have missed a change of
// the policy. The exception is a read-only server, which applies the last policy that it saw.
func (c *conn) checkPolicyOnConnect() error {
	if c.trusted {
		return nil
	}
	return c.rule().Check(true, c.encrypted())
}

// wordAllowed reports whether the security policy allows a four-letter word. These words have no
// authentication, and most of them reveal znodes or clients.
func (c *conn) wordAllowed(name string) bool {
	return c.checkPolicy() == nil || name == "srvr" || name == "ruok" || name == "isro"
}

// logRefusal logs why the rule has refused a request, because the client is told only to log in.
func (c *conn) logRefusal() {
	err := c.checkPolicy()
	if err == nil {
		return
	}
	if times, due := c.s.failed.Due("rule", c.s.deps.Clock.Now().Mono); due {
		c.s.deps.Observer.Log.Warn("ZooKeeper client refused", "remote", c.remote.String(), "reason", err, "times", times)
	}
}

// refuseWord responds to a four-letter word that the security policy does not allow.
func (c *conn) refuseWord(name string) error {
	if _, err := fmt.Fprintf(c.nc, "%s is not executed because %v.\n", name, c.checkPolicy()); err != nil {
		return fmt.Errorf("respond to %s: %w", name, err)
	}
	c.linger()
	return errWordServed
}

// markServed records that the client has passed authentication, or needs none. It checks the policy
// again afterwards, because a concurrent ApplyPolicy may have skipped this connection.
func (c *conn) markServed() {
	if c.served.Load() {
		return
	}
	c.served.Store(true)
	// A client that has resumed its session and logged in has no connection slot yet.
	if err := cmp.Or(c.checkPolicy(), c.takeSlot()); err != nil {
		c.abort(err)
	}
}

// ApplyPolicy closes the connections that the current security policy forbids, so that their
// watches stop too. Call it after the policy has changed.
func (s *Server) ApplyPolicy() {
	for _, c := range s.open() {
		if err := c.checkPolicy(); err != nil && c.served.Load() {
			c.abort(err)
		}
	}
}

// Clients returns the TCP clients that the server is serving or has served recently.
func (s *Server) Clients() []policy.Client {
	var open []policy.Client
	for _, c := range s.open() {
		if c.served.Load() && !c.trusted {
			open = append(open, c.listEntry())
		}
	}
	return s.recent.List(open, s.deps.Clock.Now().Mono)
}

// rememberClient adds a closed connection to the recent clients.
func (s *Server) rememberClient(c *conn) {
	if c.served.Load() && !c.trusted {
		s.recent.Closed(c.listEntry(), s.deps.Clock.Now().Mono)
	}
}

// listEntry returns the connection's entry in the list of clients.
func (c *conn) listEntry() policy.Client {
	return policy.Client{
		Identity: policy.Identity{Service: policy.ZooKeeper, Address: c.remote.Addr().String(), User: c.user(), TLS: c.encrypted()},
		Port:     c.port(),
		Since:    c.connectedAt,
	}
}

// policyState is the state of a connection with respect to the security policy.
type policyState struct {
	declared    policy.Declaration
	connectedAt time.Duration // monotonic
	served      atomic.Bool   // the client has sent a request other than a login
}
