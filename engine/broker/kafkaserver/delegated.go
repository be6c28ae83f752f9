package kafkaserver

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"time"

	"cairn/engine/access"
	"cairn/engine/internal/policy"
)

// delegatedListener is the pseudo-listener for connections that a service of a node opens for one of
// its own clients. Like localListener it advertises placeholder host names, but it grants no rights.
var delegatedListener = &listener{config: ListenerConfig{Name: "DELEGATED"}}

// Admits returns nil if a service may use this broker for the principal. That requires a listener
// which would accept the principal's own connection, so that a service exposes nothing new. Admins
// need none, because they can download a backup of all topics in any case.
//
// The error wraps policy.ErrNoListener or policy.ErrStarting.
func (s *Server) Admits(p *policy.Principal) error {
	if p.Owner {
		return nil
	}
	select {
	case <-s.caughtUp:
	case <-time.After(catchUpMax):
		return policy.ErrStarting
	}
	if err := s.deps.Policy.Get().Check(p.User != nil, p.User != nil || p.Encrypted); err != nil {
		return fmt.Errorf("%w: %w", policy.ErrNoListener, err)
	}
	if p.User != nil && s.deps.Users.RoleOf(*p.User) == access.Admin {
		return nil
	}
	reached := false
	for _, l := range s.listeners {
		if p.Reaches(l.door.Address()) {
			if reached = true; s.accepts(l, p) {
				return nil
			}
		}
	}
	if reached {
		return fmt.Errorf("%w: the Kafka listeners of node %d require a kind of authentication or encryption that this request lacks", policy.ErrNoListener, s.cfg.BrokerID)
	}
	return fmt.Errorf("%w: no Kafka listener of node %d can be reached from the client's address", policy.ErrNoListener, s.cfg.BrokerID)
}

// accepts reports whether the principal could pass a listener's authentication.
func (s *Server) accepts(l *listener, p *policy.Principal) bool {
	if l.config.CertificateLogin && p.Certified {
		return true
	}
	if cfg := l.config.TLS; cfg != nil {
		mode := cfg.Config().ClientAuth
		if !p.Confidential() || mode == tls.RequireAnyClientCert || mode == tls.RequireAndVerifyClientCert {
			return false
		}
	}
	if len(l.config.Login) == 0 {
		return true
	}
	user, ok := s.findUser(p.Name())
	return ok && slices.ContainsFunc(l.config.Login, func(m string) bool { return m == access.Plain || slices.Contains(user.Mechanisms(), m) })
}

// ServeAs serves a connection that a service has opened for the principal, or closes the connection
// if Admits fails. ACLs, roles, quotas and the security policy apply as they do to a TCP client.
// ServeAs returns when the connection closes, at the latest when the server stops.
func (s *Server) ServeAs(nc net.Conn, p *policy.Principal) {
	switch {
	case p.Owner:
		s.ServeLocal(nc)
		return
	case s.Admits(p) != nil:
		_ = nc.Close() // nothing has been sent on it
		return
	}
	c := newConn(s, delegatedListener, nc)
	c.localHost, c.localPort, c.clientAddr = LocalHost(s.cfg.BrokerID), localPort, p.Host()
	c.login.known = func() bool { return true } // the service limits its connections
	c.login.encrypted = p.User != nil || p.Encrypted
	c.login.who.Store(p.User)
	s.serve(c)
}
