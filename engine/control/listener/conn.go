package listener

import (
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"strings"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/platform/listen"
)

const (
	// loginTimeout limits the TLS handshake, and again the time until the call of Conn.Login.
	loginTimeout = 10 * time.Second
	// refusalTimeout is how long a service has to tell a client that its login has failed.
	refusalTimeout = time.Second
	// The bounds of the limit on connections that have not called Conn.Login yet.
	unauthenticatedMin, unauthenticatedMax = 64, 1024
	// clientIDBytesMax is the length of the longest client ID that is listed in full.
	clientIDBytesMax = 128
)

// Errors of Conn.Login. ErrCredentials does not reveal whether the user exists.
var (
	ErrCredentials = errors.New("the user, password or certificate is not valid")
	ErrFull        = errors.New("too many connections")
	ErrAnonymous   = errors.New("this listener requires a login")
)

var errPlaintextAdmin = errors.New("an admin's password was sent without TLS: change it, and give the client a user without a role")

// Conn is a client's connection, after its TLS handshake if it has one. The listener closes it when
// the security policy comes to forbid it, when its user is deleted or its certificate is revoked,
// and when the node stops.
type Conn struct {
	net.Conn
	server   *server
	accepted *listen.Conn
	since    time.Duration
	expiry   *time.Timer  // closes the connection unless Login succeeds
	tried    bool         // Login has been called
	user     *auth.Client // does not change once the connection is in server.admitted
	// certificate is the ID of the user's certificates, if the client has logged in with one.
	certificate string
	clientID    string // does not change once the connection is in server.admitted
}

// SetClientID sets the ID under which the client is listed. Call it before Login.
func (c *Conn) SetClientID(id string) {
	c.clientID = strings.Clone(id[:min(len(id), clientIDBytesMax)])
}

// Encrypted reports whether the connection uses TLS.
func (c *Conn) Encrypted() bool {
	_, ok := c.Conn.(*tls.Conn)
	return ok
}

// Certified reports whether the client has presented a certificate, which may be invalid.
func (c *Conn) Certified() bool {
	secure, ok := c.Conn.(*tls.Conn)
	return ok && len(secure.ConnectionState().PeerCertificates) > 0
}

// LocalIP returns the address to which the client has connected.
func (c *Conn) LocalIP() netip.Addr {
	local, _ := c.LocalAddr().(*net.TCPAddr)
	return local.AddrPort().Addr().Unmap().WithZone("")
}

// Login authenticates the client by its password or, if name is empty, by its certificate. It
// returns nil for an anonymous client that the security policy allows. Authorization is left to
// the service. A connection has one attempt, and is closed soon after a failure.
//
// The error is ErrCredentials, ErrFull, ErrAnonymous, an error of policy.Policy.Check, or says why
// the connection is already closed.
func (c *Conn) Login(name, password string) (*auth.Client, error) {
	if c.tried {
		return nil, ErrCredentials
	}
	c.tried = true
	c.expiry.Stop() // the wait for the CPU budget has no timeout
	if err := c.admit(name, password); err != nil {
		c.expiry.Reset(refusalTimeout)
		return nil, err
	}
	return c.user, nil
}

func (c *Conn) admit(name, password string) error {
	if err := c.authenticate(name, password); err != nil {
		return err
	}
	if err := c.check(); err != nil {
		c.logRefusal(err)
		return err
	}
	if !c.accepted.Known() {
		c.logRefusal(ErrFull)
		return ErrFull
	}
	c.server.admitted.Store(c, nil)
	return c.check() // a concurrent closeForbidden may have missed this connection
}

func (c *Conn) authenticate(name, password string) error {
	var err error
	var verify func()
	switch secure, encrypted := c.Conn.(*tls.Conn); {
	case name != "":
		verify = func() { err = c.verifyPassword(name, password) }
	case encrypted:
		verify = func() { err = c.verifyCertificate(secure) }
	default:
		return nil
	}
	if dropped := c.accepted.Login.Do(verify); dropped != nil || err == nil {
		return dropped
	}
	c.accepted.Login.Fail()
	c.logRefusal(err)
	return ErrCredentials
}

func (c *Conn) verifyPassword(name, password string) error {
	user, err := c.server.passwords.Check(c.accepted.From, name, password)
	if c.user = &user; err == nil && c.isPlaintextAdmin() {
		return errPlaintextAdmin
	}
	return err
}

func (c *Conn) verifyCertificate(secure *tls.Conn) (err error) {
	if c.user, err = c.server.certificates.Client(secure.ConnectionState()); c.user != nil {
		c.certificate = c.currentCertificate()
	}
	return err
}

func (c *Conn) currentCertificate() string {
	user, _ := c.server.deps.Accounts.Users.Find(c.user.Name)
	return user.Certificate()
}

func (c *Conn) isPlaintextAdmin() bool {
	return c.server.spec.AdminsNeedTLS && !c.Encrypted() && c.server.deps.Accounts.Users.RoleOf(*c.user) == auth.Admin
}

func (c *Conn) logRefusal(err error) {
	if times, due := c.server.logLimit.Due("login", c.server.now()); due {
		c.server.deps.Log.Warn("login refused", "listener", c.server.spec.Name, "remote", c.RemoteAddr().String(), "reason", err, "times", times)
	}
}

// check returns an error if the connection may not be served now.
func (c *Conn) check() error {
	deps := c.server.deps
	switch {
	case c.user == nil && c.server.spec.Login:
		return ErrAnonymous
	case c.user == nil:
	case !deps.Accounts.Users.Is(*c.user), c.isPlaintextAdmin(), c.certificate != "" && c.certificate != c.currentCertificate():
		return ErrCredentials
	}
	return c.Rule().Check(c.user != nil, c.Encrypted())
}

// Rule returns what the network rule and the security policy require of the client now.
func (c *Conn) Rule() policy.Rule {
	return c.server.deps.Policy.For(c.server.spec.port(), c.accepted.From.IsLoopback())
}

// UnderNetworkRule reports whether the client is on another machine, and the setting anonymous does
// not open its port. The rest of its Rule is the same on all nodes of the cluster.
func (c *Conn) UnderNetworkRule() bool {
	return !c.accepted.From.IsLoopback() && !c.server.deps.Policy.Access().Opens(c.server.spec.port().Protocol)
}

func (c *Conn) abort() { listen.Abort(c.Conn) }

func (c *Conn) describe() policy.Client {
	id := policy.Identity{Service: c.server.spec.Protocol, Address: c.accepted.From.String(), TLS: c.Encrypted()}
	if c.user != nil {
		id.User = c.user.Name
	}
	return policy.Client{Identity: id, Since: c.since}
}
