package listener

import (
	"crypto/tls"
	"errors"
	"net"
	"time"

	"cairn/engine/access"
	"cairn/engine/internal/auth/policy"
	"cairn/platform/door"
)

const (
	// loginTimeout limits the TLS handshake, and again the time until the call of Conn.Login.
	loginTimeout = 10 * time.Second
	// refusalTimeout is how long a service has to tell a client that its login has failed.
	refusalTimeout = time.Second
	// unauthenticatedMax limits the connections that have not called Conn.Login yet.
	unauthenticatedMax = 64
)

// Errors of Conn.Login. ErrCredentials does not reveal whether the user exists.
var (
	ErrCredentials = errors.New("the user, password or certificate is not valid")
	ErrFull        = errors.New("too many connections")
)

// Conn is a client's connection, after its TLS handshake if it has one. The listener closes it when
// the security policy comes to forbid it, when its user is deleted, and when the node stops.
type Conn struct {
	net.Conn
	server *server
	guest  *door.Guest
	since  time.Duration
	expiry *time.Timer    // closes the connection unless Login succeeds
	tried  bool           // Login has been called
	user   *access.Client // does not change once the connection is in server.admitted
}

// Encrypted reports whether the connection uses TLS.
func (c *Conn) Encrypted() bool {
	_, ok := c.Conn.(*tls.Conn)
	return ok
}

// Login authenticates the client by its password or, if name is empty, by its certificate. It
// returns nil for an anonymous client that the security policy allows. Authorization is left to
// the service. A connection has one attempt, and is closed soon after a failure.
//
// The error is ErrCredentials, ErrFull, an error of policy.Policy.Check, or says why the connection
// is already closed.
func (c *Conn) Login(name, password string) (*access.Client, error) {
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
		return err
	}
	if !c.guest.Known() {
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
		c.user = new(access.Client)
		verify = func() { *c.user, err = c.server.passwords.Check(c.guest.From, name, password) }
	case encrypted:
		verify = func() { c.user, err = c.server.certificates.Client(secure.ConnectionState()) }
	default:
		return nil
	}
	if dropped := c.guest.Login.Do(verify); dropped != nil || err == nil {
		return dropped
	}
	c.guest.Login.Fail()
	if times, due := c.server.logLimit.Due("login", c.server.now()); due {
		c.server.deps.Log.Warn("login refused", "listener", c.server.spec.Name, "remote", c.RemoteAddr().String(), "reason", err, "times", times)
	}
	return ErrCredentials
}

// check returns an error if the connection may not be served now.
func (c *Conn) check() error {
	deps := c.server.deps
	if c.user != nil && !deps.Accounts.Users.Is(*c.user) {
		return ErrCredentials
	}
	return deps.Policy.Get().Check(c.user != nil, c.Encrypted())
}

func (c *Conn) abort() { door.Abort(c.Conn) }

func (c *Conn) describe() policy.Client {
	id := policy.Identity{Service: c.server.spec.Protocol, Address: c.guest.From.String(), TLS: c.Encrypted()}
	if c.user != nil {
		id.User = c.user.Name
	}
	return policy.Client{Identity: id, Since: c.since}
}
