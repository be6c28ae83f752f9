package kafkaserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/kafka/wire"
	"cairn/platform/listen"
)

// The network rule and the security policy (package policy) secure a listener without changing its port:
//
//  1. A listener without TLS reads the client's first byte, and accepts TLS as well as plaintext.
//  2. On a listener without SASL, the first request after ApiVersions decides how the client
//     authenticates. SaslHandshake starts SASL. After any other request, the client is the user in
//     its certificate, or anonymous if it presented none.
//  3. Every request is checked against the current policy, and ApplyPolicy closes the connections
//     that a new policy forbids.
//
// Where neither applies, an open listener takes the first two steps once the cluster has users, so that
// the login that the HTTP port then requires works here too. As on that port, a remote client can
// log in only over TLS.

// policyState is the state of a connection with respect to the security policy. Except for its atomic
// field, only the reader goroutine changes it.
type policyState struct {
	encrypted bool
	// via is the listener whose rule applies, and local means that the client is on this machine.
	// Neither changes once the connection is served.
	via   *ListenerConfig
	local bool
	// undecided means that the client may still choose SASL (step 2 above).
	undecided bool
	// certificate is the user in the client's certificate. That user applies unless the client
	// chooses SASL.
	certificate *auth.Client
	// servedSince is the monotonic time of the first request that was served after authentication,
	// plus 1 ns, or 0 before that request.
	servedSince atomic.Int64
}

// replayed is a plaintext connection whose first byte has been read. The server reads the byte
// from here, and writes to the socket directly, so that sendfile keeps working.
type replayed struct {
	net.Conn
	first byte
}

// ruleFor returns what a listener requires of a client, besides its own security protocol.
func (s *Server) ruleFor(cfg *ListenerConfig, local bool) policy.Rule {
	return s.deps.Policy.For(cfg.port(), local)
}

func (c *conn) rule() policy.Rule { return c.server.ruleFor(c.login.via, c.login.local) }

// offersLogin reports whether a listener without TLS accepts TLS and logins. Unless the rule says so,
// a listener does not if it has its own authentication, or if ACLs restrict its anonymous clients.
func (s *Server) offersLogin(cfg *ListenerConfig, rule policy.Rule) bool {
	open := cfg.Login == nil && cfg.TLS == nil && s.authorizer == nil
	return rule.Exists() || (open && s.deps.Users != nil && s.deps.Users.AnyLogin())
}

// detectTLS returns the handshake of a listener without TLS.
func (s *Server) detectTLS(cfg *ListenerConfig) listen.Handshake {
	var secure listen.Handshake
	if s.deps.PolicyTLS != nil {
		secure = overTLS(s.deps.PolicyTLS.Config())
	}
	return func(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) {
		rule := s.ruleFor(cfg, addrOf(c.RemoteAddr()).IsLoopback())
		if !s.offersLogin(cfg, rule) {
			return c, nil, nil
		}
		first, err := listen.FirstByte(ctx, c)
		switch {
		case errors.Is(err, io.EOF): // for example, a load balancer's health check
			return c, nil, nil
		case errors.Is(err, os.ErrDeadlineExceeded) && !rule.Exists(): // a plaintext client may be idle
			return c, nil, c.SetReadDeadline(time.Time{})
		case err != nil:
			return nil, nil, err
		case first == listen.TLSFirst && secure != nil: // no valid frame length starts with this byte
			return secure(ctx, listen.Unread(c, first))
		case rule.TLS == policy.Required:
			if first == 0 { // how the length of a client's first request begins, unlike other protocols
				if isAddressCheck(ctx, c) {
					return nil, nil, listen.ErrExpected
				}
				s.noteRemoteRefusal(cfg, addrOf(c.RemoteAddr()))
			}
			return nil, nil, rule.Check(false, false)
		}
		return &replayed{c, first}, nil, nil
	}
}

// isAddressCheck reports whether a request, of which the first byte has been read, is a node's check
// of its advertised address. Behind NAT, that check comes from a foreign address. It reads only once,
// so that a client with a shorter request does not wait for its refusal.
func isAddressCheck(ctx context.Context, c net.Conn) bool {
	defer context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) })() // fails only after Close
	const idAt = 3 + wire.HeaderMin + 2
	var b [idAt + len(settings.AddressCheckClientID)]byte
	_, err := c.Read(b[:])
	return err == nil && string(b[idAt:]) == settings.AddressCheckClientID
}

// admit sets up the authentication of a new connection. It returns false if the connection must be
// dropped: its user was deleted after the TLS handshake, or the connection limit is reached.
func (c *conn) admit(g *listen.Conn) bool {
	cfg, l, p := &c.listener.config, &c.login, c.rule()
	l.known, l.budget = g.Known, g.Login
	t, encrypted := g.Conn.(*tls.Conn)
	l.encrypted = encrypted
	switch {
	case !encrypted:
	case cfg.TLS == nil:
		l.certificate = clusterUser(c.server.deps.PolicyTLS, t)
	case cfg.CertificateLogin:
		l.certificate = clusterUser(cfg.TLS, t)
	case !c.requiresSASL():
		who, err := cfg.TLS.Client(t.ConnectionState())
		if err != nil {
			return false
		}
		l.who.Store(who)
	}
	if c.requiresSASL() && l.certificate == nil {
		return true
	}
	mayLogIn := p.Exists() || ((encrypted || c.clientAddr.IsLoopback()) && c.server.offersLogin(cfg, p))
	l.undecided = l.certificate != nil || (l.who.Load() == nil && mayLogIn)
	return c.mustAuthenticate() || g.Known()
}

// clusterUser returns the cluster user in the client's certificate, or nil. Any other certificate
// is ignored, because the client may be about to authenticate with SASL.
func clusterUser(from TLS, t *tls.Conn) *auth.Client {
	if who, err := from.Client(t.ConnectionState()); err == nil && who != nil && who.IsUser() {
		return who
	}
	return nil
}

// mustAuthenticate reports whether the client must authenticate and has not yet done so.
func (c *conn) mustAuthenticate() bool {
	l := &c.login
	return l.who.Load() == nil && l.certificate == nil && (c.requiresSASL() || c.rule().Authentication == policy.Required)
}

// decide chooses how the client authenticates, given the API key of its first request after
// ApiVersions.
func (c *conn) decide(key int16) error {
	l := &c.login
	certificate := l.certificate
	l.undecided, l.certificate = false, nil
	defer c.identity.Store(nil)
	switch {
	case key == keySASLHandshake:
		if !c.requiresSASL() {
			l.mechanisms = auth.Stored
		}
		return nil
	case certificate != nil:
		l.mechanisms = nil
		l.who.Store(certificate)
		if !c.server.deps.Users.Is(*certificate) { // closeDeletedUsers may have missed this connection
			return errUserGone
		}
	}
	if !c.mustAuthenticate() && !l.known() {
		return fmt.Errorf("%w: the connection limit is reached", errLogin)
	}
	return nil
}

// checkPolicy returns an error if the security policy forbids a request.
func (c *conn) checkPolicy(key int16, length int) error {
	l := &c.login
	if c.hasFullAccess() {
		return nil
	}
	if l.undecided && key != wire.KeyApiVersions {
		if err := c.decide(key); err != nil {
			return err
		}
	}
	beforeLogin := key == wire.KeyApiVersions || c.requiresSASL() && (key == keySASLHandshake || key == keySASLAuthenticate)
	if most := c.server.limits.FrameBytesBeforeLoginMax; beforeLogin && length > most && c.mustAuthenticate() {
		return fmt.Errorf("%w: request of %d bytes exceeds the limit of %d for unauthenticated clients", wire.ErrFrame, length, most)
	}
	// Set servedSince first. Then either ApplyPolicy sees this connection, or the check below sees
	// the new policy.
	if !beforeLogin && l.servedSince.Load() == 0 && !c.mustAuthenticate() {
		l.servedSince.Store(int64(c.server.deps.Clock.Now().Mono) + 1)
	}
	if err := c.rule().Check(beforeLogin || l.who.Load() != nil, l.encrypted); err != nil {
		return fmt.Errorf("%w: %w", errLogin, err)
	}
	return nil
}

// endpointOf returns the endpoint of another broker that this connection's client should use.
func (c *conn) endpointOf(b *catalog.Broker) (catalog.Endpoint, bool) {
	name := c.listener.config.Name
	if !c.rule().Exists() {
		return b.Endpoint(name)
	}
	return b.EndpointUnderPolicy(name, policy.KafkaProtocol(c.requiresSASL(), c.login.encrypted), c.clientAddr.IsLoopback())
}

// ApplyPolicy closes the connections that the current security policy forbids. Call it after the
// policy has changed.
func (s *Server) ApplyPolicy() {
	for _, c := range s.served() {
		if err := c.rule().Check(c.login.who.Load() != nil, c.login.encrypted); err != nil {
			c.shut(fmt.Errorf("%w: %w", errLogin, err))
		}
	}
}

// served returns the connections of TCP clients that have passed authentication, or need none.
func (s *Server) served() (list []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns.all() {
		if c.login.servedSince.Load() != 0 {
			list = append(list, c)
		}
	}
	return list
}
