package kafkaserver

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"
)

// delegatedListener is the pseudo-listener for connections that a service of a node opens for one of
// its own clients. Like localListener it advertises placeholder host names, but it grants no rights.
var delegatedListener = &listener{config: ListenerConfig{Name: "DELEGATED"}}

// delegator is the client for which a service uses the broker.
type delegator struct {
	*policy.Principal
	// planned, if not nil, replaces the stored account of the principal's user.
	planned *policy.Account
}

// roleOf returns the role of a client that has a user.
func (s *Server) roleOf(p *delegator) auth.Role {
	if p.planned != nil {
		return p.planned.Role
	}
	return s.deps.Users.RoleOf(*p.User)
}

// mechanismsOf returns the mechanisms of a client's user, and whether that user exists.
func (s *Server) mechanismsOf(p *delegator) (_ []string, exists bool) {
	if p.planned != nil {
		return p.planned.Mechanisms, true
	}
	user, exists := s.findUser(p.Name())
	return user.Mechanisms(), exists
}

// Admits returns nil if a service may use this broker for the principal. That requires a listener
// which would accept the principal's own connection, so that a service exposes nothing new. Admins
// need none, because they can download a backup of all topics in any case.
//
// The error wraps policy.ErrNoListener, or is temporary: policy.ErrStarting or net.ErrClosed.
func (s *Server) Admits(p *policy.Principal) error { return s.admits(&delegator{Principal: p}) }

func (s *Server) admits(p *delegator) error {
	if p.Owner {
		return nil
	}
	if s.awaitCatchUp(context.Background()) != nil {
		return policy.ErrStarting
	}
	if err := s.deps.Policy.Get().Check(p.User != nil, p.User != nil || p.Encrypted); err != nil {
		return fmt.Errorf("%w: %w", policy.ErrNoListener, err)
	}
	if p.User != nil && s.roleOf(p) == auth.Admin {
		return nil
	}
	if s.listenerFor(p) != nil {
		return nil
	}
	if slices.ContainsFunc(s.listeners, func(l *listener) bool { return l.acceptor.Address() == nil }) {
		return fmt.Errorf("node %d is stopping: %w", s.cfg.BrokerID, net.ErrClosed)
	}
	if slices.ContainsFunc(s.listeners, func(l *listener) bool { return p.Reaches(l.acceptor.Address()) }) {
		if p.User == nil && !p.Local() {
			return fmt.Errorf("%w: topics and schemas need a login unless Kafka is open too: log in, or add kafka to the setting anonymous", policy.ErrNoListener)
		}
		return fmt.Errorf("%w: the Kafka listeners of node %d require a kind of authentication or encryption that this request lacks", policy.ErrNoListener, s.cfg.BrokerID)
	}
	return fmt.Errorf("%w: no Kafka listener of node %d can be reached from the client's address", policy.ErrNoListener, s.cfg.BrokerID)
}

// listenerFor returns the listener that would give the principal the most rights, or nil if none
// would accept it.
func (s *Server) listenerFor(p *delegator) (best *listener) {
	for _, l := range s.listeners {
		usable := p.Reaches(l.acceptor.Address()) && s.accepts(l, p)
		if usable && (best == nil || s.ruleFor(&l.config, p.Local()).ACLs != policy.Required) {
			best = l
		}
	}
	return best
}

// accepts reports whether the principal could pass a listener's authentication.
func (s *Server) accepts(l *listener, p *delegator) bool {
	if s.ruleFor(&l.config, p.Local()).Check(p.User != nil, p.User != nil || p.Encrypted) != nil {
		return false
	}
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
	mechanisms, ok := s.mechanismsOf(p)
	return ok && slices.ContainsFunc(l.config.Login, func(m string) bool { return m == auth.Plain || slices.Contains(mechanisms, m) })
}

// knowsUser reports whether the principal could authenticate as its user on a listener that it reaches.
// If not, its own connection would be anonymous, and ACLs for the user would not allow it anything.
func (s *Server) knowsUser(p *delegator) bool {
	if p.User == nil || p.Local() || s.roleOf(p) == auth.Admin {
		return p.User != nil
	}
	return slices.ContainsFunc(s.listeners, func(l *listener) bool {
		cfg := &l.config
		byCertificate := p.Certified && (cfg.CertificateLogin || cfg.TLS != nil && cfg.TLS.Config().ClientAuth != tls.NoClientCert)
		return (s.ruleFor(cfg, false).Exists() || len(cfg.Login) > 0 || byCertificate) && p.Reaches(l.acceptor.Address()) && s.accepts(l, p)
	})
}

// restrict adds the restrictions of a service's client to the identity of its connection. These are
// the user's role and Deny ACLs, even if the connection is anonymous, and the Deny ACLs of all
// addresses that the client may have.
func (who *principal) restrict(s *Server, p *delegator, config *acl.Config) {
	names := []string{who.Principal}
	if p.User != nil && who.Principal != acl.UserPrefix+p.User.Name {
		names = append(names, acl.UserPrefix+p.User.Name)
		if s.roleOf(p) == auth.Viewer {
			who.role = auth.Viewer
		}
	}
	for _, name := range names {
		for _, host := range p.Hosts() {
			if name != who.Principal || host != p.Host() {
				who.aliases = append(who.aliases, config.Client(name, host))
			}
		}
	}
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
	c.delegate(&delegator{Principal: p})
	s.serve(c)
}

// delegate gives the connection the identity of a service's client.
func (c *conn) delegate(p *delegator) {
	s := c.server
	c.localHost, c.localPort, c.clientAddr = LocalHost(s.cfg.BrokerID), localPort, p.Host()
	c.login.via, c.login.local = &delegatedListener.config, p.Local()
	if l := s.listenerFor(p); l != nil {
		c.login.via = &l.config
	}
	c.login.known = func() bool { return true } // the service limits its connections
	c.login.encrypted = p.User != nil || p.Encrypted
	if c.login.delegator = p; s.knowsUser(p) {
		c.login.who.Store(p.User)
	}
}

// Permits returns a function that authorizes the principal's operations as ServeAs would, by the
// current ACLs. It is for a service whose own resources belong to topics. The error is that of Admits.
func (s *Server) Permits(p *policy.Principal) (func(acl.Operation, acl.ResourceType, string) bool, error) {
	return s.permits(&delegator{Principal: p}, &s.deps.Catalog.Current().ACLs)
}

// WouldPermit is like Permits for the time when the principal's user has the account, and the cluster
// has the ACLs. That user need not exist yet.
func (s *Server) WouldPermit(p *policy.Principal, account policy.Account, acls *acl.Set) (func(acl.Operation, acl.ResourceType, string) bool, error) {
	return s.permits(&delegator{p, &account}, acls)
}

func (s *Server) permits(p *delegator, acls *acl.Set) (func(acl.Operation, acl.ResourceType, string) bool, error) {
	c := &conn{server: s}
	err := s.admits(p)
	c.delegate(p)
	who := c.principal()
	return func(o acl.Operation, t acl.ResourceType, name string) bool {
		return p.Owner || err == nil && who.authorize(acls, o, t, name).Allowed()
	}, err
}

// PermitsAny is like Permits, and its function reports whether the principal may perform an operation
// on at least one resource of a type.
func (s *Server) PermitsAny(p *policy.Principal) (func(acl.Operation, acl.ResourceType) bool, error) {
	permits, err := s.Permits(p)
	c := &conn{server: s}
	c.delegate(&delegator{Principal: p})
	who, acls := c.principal(), &s.deps.Catalog.Current().ACLs
	return func(o acl.Operation, t acl.ResourceType) bool {
		return permits(o, t, "") || (err == nil && who.under != nil && acls.AuthorizeAny(&who.Client, o, t))
	}, err
}
