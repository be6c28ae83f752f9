package kafkaserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/platform/admission"
	"cairn/platform/listen"
	"cairn/platform/observe"
	"cairn/platform/sockio"
)

// ListenerConfig configures one listener.
type ListenerConfig struct {
	// Name is the listener's name in upper case, such as PLAINTEXT. Clients are given the addresses
	// of the other brokers' listeners with the same name.
	Name string
	// Address is the host:port to listen on. Port 0 picks a free port.
	Address string
	// AdvertisedHost and AdvertisedPort are the address given to clients. Empty and 0 mean the
	// address that the client connected to, which is correct unless there is NAT in between.
	AdvertisedHost string
	AdvertisedPort int32
	// Login lists the enabled SASL mechanisms, as named in package auth. If it is nil, the
	// listener does not use SASL.
	Login []string
	// Token validates access tokens if Login includes auth.OAuthBearer.
	Token auth.TokenCheck
	// TLS configures TLS, and is nil for an unencrypted listener. Without SASL, clients are
	// identified by their certificates.
	TLS TLS
	// CertificateLogin lets a cluster user's certificate replace SASL on a listener that has both
	// Login and TLS.
	CertificateLogin bool
	// Declared is policy.Port.Declared.
	Declared policy.Declaration
}

func (c *ListenerConfig) port() policy.Port {
	return policy.Port{Protocol: policy.Kafka, Declared: c.Declared}
}

// TLS provides a listener's TLS configuration and maps client certificates to identities.
// *authority.Policy implements it.
type TLS interface {
	// Config returns the server-side TLS configuration, which also verifies client certificates.
	Config() *tls.Config
	// Client returns the identity in the client's certificate, or nil if it presented none.
	Client(tls.ConnectionState) (*auth.Client, error)
}

// unauthenticatedShare limits unauthenticated connections to ConnectionsMax/unauthenticatedShare.
const unauthenticatedShare = 8

type listener struct {
	config   ListenerConfig
	acceptor *listen.Listener
}

func (s *Server) openListeners() {
	m := s.deps.Observer.Metrics
	refused := map[listen.Reason]*observe.Counter{
		listen.Full:        m.Counter("cairn_kafka_connections_refused_total", "reason", "total"),
		listen.FullAddress: m.Counter("cairn_kafka_connections_refused_total", "reason", "address"),
	}
	slots := &listen.Slots{
		Max: s.limits.ConnectionsMax, PerAddressMax: s.limits.ConnectionsPerAddressMax, UnauthenticatedMax: max(s.limits.ConnectionsMax/unauthenticatedShare, 1),
	}
	for _, lc := range s.cfg.Listeners {
		l := &listener{config: lc}
		cfg := listen.Config{
			What: "Kafka connection", Address: lc.Address, Listen: s.deps.Listen, Slots: slots, Log: s.log, Logins: s.deps.Logins,
			Open: lc.Login == nil && lc.TLS == nil, Refused: func(why listen.Reason) { refused[why].Inc() },
		}
		cfg.Closed = func(from netip.Addr) bool { return s.ruleFor(&l.config, from.IsLoopback()).Check(false, false) != nil }
		if lc.TLS != nil {
			cfg.Handshake = overTLS(lc.TLS.Config())
		} else {
			cfg.Handshake = s.detectTLS(&l.config)
		}
		cfg.Handshake, cfg.HandshakeTimeout = s.afterCatchUp(s.limitConnectionRate(cfg.Handshake)), loginTime
		l.acceptor = listen.New(cfg, func(g *listen.Conn) { s.serveAccepted(l, g) })
		s.listeners = append(s.listeners, l)
	}
}

// overTLS returns a TLS handshake that uses cfg, which also verifies client certificates.
func overTLS(cfg *tls.Config) listen.Handshake {
	return func(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) {
		t, err := admission.Handshake(ctx, sockio.NewRecords(c), cfg)
		return t, nil, err
	}
}

// serveAccepted serves a connection that a listener has accepted.
func (s *Server) serveAccepted(l *listener, g *listen.Conn) {
	s.accepted.Inc()
	c := newConn(s, l, g.Conn)
	if !c.admit(g) {
		c.cancel()
		return
	}
	s.serve(c)
}

func (s *Server) closeListeners() {
	for _, l := range s.listeners {
		_ = l.acceptor.Close() // accepted connections stay open
	}
}

// Address returns the bound address of the named listener, or nil if there is no such listener.
func (s *Server) Address(name string) net.Addr {
	for _, l := range s.listeners {
		if l.config.Name == name {
			return l.acceptor.Address()
		}
	}
	return nil
}

// advertised returns the address of this node to advertise to the connection's client.
func (c *conn) advertised() (host string, port int32) {
	host, port = c.listener.config.AdvertisedHost, c.listener.config.AdvertisedPort
	if host == "" {
		host = c.localHost
	}
	if port == 0 {
		port = c.localPort
	}
	return host, port
}
