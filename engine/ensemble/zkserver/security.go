package zkserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/admission"
	"cairn/platform/listen"
	"cairn/platform/observe"
)

// Security configures SASL and client certificate authentication.
type Security struct {
	// SASL and X509 allow the sasl and x509 schemes in ACLs. If the cluster has user accounts, both
	// schemes are allowed regardless of these fields.
	SASL, X509 bool
	// SuperSubject is the certificate subject of the super user, in Java's format. Empty means
	// none.
	SuperSubject string
	// Passwords maps user names to SASL passwords. These users come from the JAAS file, and are
	// separate from the users that the cluster stores.
	Passwords map[string]string
	// SuperUsers lists the SASL user names that may do everything.
	SuperUsers []string
	// AllowFailed treats a client whose SASL login failed as unauthenticated, instead of
	// disconnecting it.
	AllowFailed bool
	// Unified accepts TLS on the plaintext listener too (port unification).
	Unified bool
	// FromAddress requires a client's certificate to list the IP address that the client connects
	// from.
	FromAddress bool
	// Declared is policy.Port.Declared for the plaintext listener.
	Declared policy.Declaration
}

// SecurePort is the kind of the listener that requires TLS, which only a zoo.cfg can define.
var SecurePort = policy.Port{Protocol: policy.ZooKeeper, Declared: policy.Protected}

func (s *Server) clientPort() policy.Port {
	return policy.Port{Protocol: policy.ZooKeeper, Declared: s.cfg.Declared}
}

// unidentifiedShare limits the connections that have sent nothing yet or are still in their TLS
// handshake: there may be at most ConnectionsMax/unidentifiedShare of them. The limit is generous
// because all clients of a server may reconnect at once.
const unidentifiedShare = 2

// NewSlots returns connection limits that several listeners can share.
func NewSlots(bounds limits.ZooKeeper) *listen.Slots {
	return &listen.Slots{
		Max: bounds.ConnectionsMax, PerAddressMax: bounds.ConnectionsPerAddressMax, UnauthenticatedMax: max(bounds.ConnectionsMax/unidentifiedShare, 1),
	}
}

// NewListener creates the plaintext client listener. The listener can be opened before the Server
// exists, so that a port conflict is reported early. That is why the Server is passed as a
// function, which is not called until the listener is started.
func NewListener(cfg listen.Config, bounds limits.ZooKeeper, o *observe.Observer, server func() *Server) *listen.Listener {
	return newListener(cfg, bounds, o, server, (*Server).clientPort, func(ctx context.Context, s *Server, c net.Conn) (net.Conn, error) {
		// With users, the HTTP port requires TLS of remote clients, and one login must fit all ports.
		rule := s.deps.Policy.For(s.clientPort(), remoteAddress(c).Addr().IsLoopback())
		if unified := s.cfg.Unified || rule.Exists() || s.members.Load(); s.deps.TLS == nil || !unified {
			return c, nil
		}
		return detectTLS(ctx, c, s.tls)
	})
}

// NewSecureListener creates a client listener that requires TLS.
func NewSecureListener(cfg listen.Config, bounds limits.ZooKeeper, o *observe.Observer, server func() *Server) *listen.Listener {
	return newListener(cfg, bounds, o, server, func(*Server) policy.Port { return SecurePort }, func(ctx context.Context, s *Server, c net.Conn) (net.Conn, error) {
		if s.deps.TLS == nil {
			return nil, errors.New("TLS is not configured: this node has no certificate")
		}
		return admission.Handshake(ctx, c, s.tls)
	})
}

func newListener(cfg listen.Config, bounds limits.ZooKeeper, o *observe.Observer, server func() *Server,
	port func(*Server) policy.Port, greet func(context.Context, *Server, net.Conn) (net.Conn, error),
) *listen.Listener {
	rejected := o.Metrics.Counter(metricRejected)
	cfg.What, cfg.Log = "ZooKeeper connection", o.Log
	if cfg.Slots == nil {
		cfg.Slots = NewSlots(bounds)
	}
	cfg.Refused = func(listen.Reason) { rejected.Inc() }
	cfg.HandshakeTimeout = handshakeTimeoutDefault
	cfg.Closed = func(from netip.Addr) bool {
		return server().deps.Policy.For(port(server()), from.IsLoopback()).Check(false, false) != nil
	}
	cfg.Handshake = func(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) {
		s := server()
		c, err := greet(ctx, s, c)
		if errors.Is(err, net.ErrClosed) {
			err = errDisplaced
		}
		if err != nil {
			s.stats.authFailed.Add(1)
		}
		return c, nil, err
	}
	return listen.New(cfg, func(g *listen.Conn) {
		s := server()
		c := newConn(s, g.Conn, remoteAddress(g.Conn))
		c.belongs, c.budget = g.Known, g.Login
		c.declared = port(s).Declared
		s.serve(c)
	})
}

var errDisplaced = errors.New("closed before its handshake completed, to make space for newer connections")

// detectTLS peeks at the first byte and performs a TLS handshake if the client starts one. A
// plaintext request starts with a zero byte, and a four-letter word with a letter.
func detectTLS(ctx context.Context, c net.Conn, cfg *tls.Config) (net.Conn, error) {
	first, err := listen.FirstByte(ctx, c)
	if errors.Is(err, io.EOF) { // a health check is no failed login
		return c, nil
	}
	if err != nil {
		return nil, err
	}
	r := listen.Unread(c, first)
	if first != listen.TLSFirst {
		return r, nil
	}
	return admission.Handshake(ctx, r, cfg)
}

// identify adds the identities from the client's certificate (X509AuthenticationProvider).
func (c *conn) identify() error {
	t, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	who, err := c.s.deps.TLS.Client(t.ConnectionState())
	if who == nil || err != nil {
		return err
	}
	leaf := t.ConnectionState().PeerCertificates[0]
	if c.s.cfg.FromAddress {
		if err := leaf.VerifyHostname(c.remote.Addr().String()); err != nil {
			return err
		}
	}
	subject := authority.Subject(leaf)
	if subject == c.s.cfg.SuperSubject && subject != "" {
		c.addID(jute.ID{Scheme: jute.SchemeSuper, ID: subject})
	}
	c.addID(jute.ID{Scheme: jute.SchemeX509, ID: subject})
	if who.IsUser() {
		// The certificate belongs to one of the cluster's user accounts. Give the client the same
		// sasl identity as if it had logged in with that user's password.
		c.addID(jute.ID{Scheme: jute.SchemeSASL, ID: who.Name})
		return c.addUser(*who)
	}
	return nil
}

// addUser notes that the client has authenticated as a cluster user, and applies the user's role. A
// client can be logged in as two users at once: one by certificate and another by password.
func (c *conn) addUser(who auth.Client) error {
	now := append(slices.Clone(c.members()), member{who, c.s.deps.Users.RoleOf(who)})
	c.who.Store(&now)
	c.s.members.Store(true)
	if now[len(now)-1].role == auth.Admin {
		c.addID(jute.ID{Scheme: jute.SchemeSuper})
	}
	if now[len(now)-1].role == auth.Viewer {
		c.viewer = true
	}
	c.restrict()
	if c.outdated() { // the user may have been deleted or changed during the login
		return errUserGone
	}
	return nil
}

// isViewer reports whether the client has the role viewer, and is not also a super user. A viewer
// changes no znode, whatever its ACL: most znodes are open to every client.
func (c *conn) isViewer() bool {
	isSuper := func(id jute.ID) bool { return id.Scheme == jute.SchemeSuper }
	return c.viewer && !slices.ContainsFunc(c.access.Load().IDs, isSuper)
}

// identified is the authentication state of a connection.
type identified struct {
	policyState
	who   atomic.Pointer[[]member] // accounts logged in to; the slice is replaced, never modified
	login *auth.DigestLogin        // owned by the reader goroutine
	// viewer means that the client has logged in as a viewer. The reader goroutine owns this field.
	viewer bool
	// unauthenticated means that the client must authenticate and has not done so yet. Until it
	// does, its session exists only on this server, and ends with the connection. The reader
	// goroutine owns this field.
	unauthenticated bool
	// belongs is a callback that asks the listener to count the connection as established. It
	// returns false if the connection limit is reached. Until the callback is called, the listener
	// may close the connection to make space for newer connections.
	belongs func() bool
	budget  *admission.Login // nil unless a listener has accepted the connection
}

var errConnectionLimit = errors.New("the connection limit is reached")

// takeSlot counts the connection as established. It is called once the client has authenticated, or
// immediately if authentication is optional.
func (c *conn) takeSlot() error {
	if c.belongs != nil && !c.belongs() {
		return errConnectionLimit
	}
	return nil
}

// promote takes effect at a client's first request after a required login. Until the login, the
// client has only a provisional session that is local to this server. promote upgrades that session
// to a global (replicated) session, unless the server is configured to use local sessions.
func (c *conn) promote() {
	c.markServed()
	if !c.unauthenticated {
		return
	}
	c.unauthenticated = false
	if err := c.takeSlot(); err != nil {
		c.abort(err)
		return
	}
	if c.s.cfg.Admin.LocalSessions {
		return
	}
	c.local.Store(false)
	c.s.deps.Ensemble.Upgrade(c.session.Load(), c, func(err error) {
		if err != nil {
			c.abort(err) // it is unknown whether the session was upgraded
		}
	})
}

// member is a cluster user, with the role that the user had at login.
type member struct {
	auth.Client
	role auth.Role
}

func (c *conn) members() []member {
	if who := c.who.Load(); who != nil {
		return *who
	}
	return nil
}

// outdated reports whether a user that the client is logged in as has since been deleted or given a
// different role.
func (c *conn) outdated() bool {
	users := c.s.deps.Users
	return slices.ContainsFunc(c.members(), func(m member) bool { return !users.Is(m.Client) || users.RoleOf(m.Client) != m.role })
}

// restrict hides the znodes that hold Kafka's metadata from the client, unless the client is logged
// in to an account that has a role. Nothing is hidden if the cluster has no user accounts.
func (c *conn) restrict() {
	if c.s.deps.Users == nil || c.trusted {
		return
	}
	barred := c.s.deps.Users.Any() && !slices.ContainsFunc(c.members(), func(m member) bool { return m.role != auth.NoRole })
	c.alter(func(a *znode.Access) { a.Barred = barred })
}

// alter applies the change function to a copy of the connection's identities and rights, and
// installs the copy atomically. Pending requests keep the previous identities and rights.
func (c *conn) alter(change func(*znode.Access)) {
	for {
		was := c.access.Load()
		next := &znode.Access{IDs: was.IDs, SkipACL: was.SkipACL, Barred: was.Barred}
		change(next)
		if c.access.CompareAndSwap(was, next) {
			return
		}
	}
}

var errUserGone = errors.New("the user was deleted, the user's role has changed, or the client certificate was revoked, or its CA was replaced")

// followUsers closes the connections of deleted users and of users whose role has changed. It runs
// until the server closes.
func (s *Server) followUsers(changes <-chan struct{}) {
	for {
		s.members.Store(s.deps.Users.Any())
		select {
		case <-s.over:
			return
		case <-changes:
		}
		for _, c := range s.open() {
			if c.outdated() {
				c.abort(errUserGone)
				continue
			}
			c.restrict()
		}
	}
}

// acceptSASL handles one SASL message (ZooKeeperServer.processSasl). If SASL is not enabled, it
// responds as ZooKeeper does without a JAAS file: with no token, and without adding an identity.
func (c *conn) acceptSASL(r *jute.Reader) (last bool, err error) {
	token := r.Buffer()
	if token == nil {
		r.Fail("null token")
	}
	if r.Err() != nil {
		return false, r.Err()
	}
	response := &slot{request: c.request, state: slotDone, body: jute.AppendBuffer(nil, nil), noZxid: true}
	if !c.servesSASL() {
		c.park(response)
		return false, nil
	}
	if c.login == nil {
		c.login = c.s.deps.Users.BeginDigestMD5(c.remote.Addr(), c.s.deps.Clock.Now().Mono, c.s.cfg.Passwords)
		if _, encrypted := c.nc.(*tls.Conn); encrypted {
			c.login.OfferPlain()
		}
	}
	var text []byte
	var who *auth.Client
	if dropped := c.budget.Do(func() { text, who, err = c.login.Step(token) }); dropped != nil {
		return false, dropped
	}
	if err != nil {
		c.budget.Fail()
		c.s.stats.authFailed.Add(1)
		if times, due := c.s.failed.Due(c.remote.Addr().String(), c.s.deps.Clock.Now().Mono); due {
			c.s.deps.Observer.Log.Warn("SASL authentication failed", "remote", c.remote.String(), "session", sessionName(c.session.Load()), "reason", err, "times", times)
		}
		required := slices.Contains(c.s.cfg.EnforceAuthSchemes, jute.SchemeSASL)
		if !required && c.s.cfg.AllowFailed {
			c.park(response)
			return false, nil
		}
		code := jute.AuthFailed
		if required {
			code = jute.SessionClosedRequireSASLAuth
		}
		response.outcome, response.last = failure(code), true
		c.park(response)
		return true, nil
	}
	if who != nil {
		if err := c.takeSlot(); err != nil {
			return false, err
		}
		if !c.addID(jute.ID{Scheme: jute.SchemeSASL, ID: who.Name}) {
			return false, fmt.Errorf("the connection has too many identities (the limit is %d)", c.s.cfg.Limits.AuthIDsMax)
		}
		if slices.Contains(c.s.cfg.SuperUsers, who.Name) {
			c.addID(jute.ID{Scheme: jute.SchemeSuper})
		}
		if who.IsUser() {
			if err := c.addUser(*who); err != nil {
				return false, err
			}
		}
	}
	response.body = jute.AppendBuffer(nil, text)
	c.park(response)
	return false, nil
}

// servesSASL reports whether SASL logins are enabled. The generated admin alone enables them only
// where a login is required, so that it changes nothing for the clients of an open port.
func (c *conn) servesSASL() bool {
	s := c.s
	return s.deps.Users != nil && (s.cfg.SASL || s.cfg.Passwords != nil || s.deps.Users.Any() || (c.enforced() && s.deps.Users.AnyLogin()))
}

// schemes returns the flags for a write's raft entry that say whether its ACLs may use the sasl and
// x509 schemes.
func (s *Server) schemes() (f znode.Flags) {
	users := s.members.Load()
	if s.cfg.SASL || users {
		f |= znode.FlagSASL
	}
	if s.cfg.X509 || users {
		f |= znode.FlagX509
	}
	return f
}
