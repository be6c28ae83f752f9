package auth

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// MessageMax is the maximum size of a SASL message, in bytes.
const MessageMax = 20 << 10 // access tokens can be long

// Refusal is the reason for a failed login. It is meant for the log and is never sent to the
// client. It contains no password and no unknown user name, because an unknown name may be a
// password typed into the wrong field.
type Refusal struct{ Reason error }

// Error returns the reason for the refusal.
func (r *Refusal) Error() string { return r.Reason.Error() }

func refuse(format string, args ...any) error { return &Refusal{fmt.Errorf(format, args...)} }

// Login is the server side of one SASL login. It is not safe for concurrent use.
type Login struct {
	Mechanism string
	// Ends is the time at which a completed login expires. Zero means never.
	Ends time.Time
	// ByToken is true if the client logs in with a delegation token.
	//
	// Now is the wall-clock time against which a delegation token's expiry is checked. A server
	// that accepts delegation tokens must set Now before the first call to Step.
	ByToken bool
	Now     time.Time

	users   *Users
	from    netip.Addr
	now     time.Duration
	attempt loginAttempt // what the rate limiter knows of this login; the name is empty until the client sends it
	scram   *exchange    // SCRAM state; nil before the first message, and with PLAIN
	known   bool         // the user exists
	who     Client
	mqtt    bool // a PLAIN login may use an imported password

	check   TokenCheck // validates the token of an OAUTHBEARER login
	refused error      // why the OAUTHBEARER token was rejected
}

// Begin starts a login for a client at the given address. The mechanism must be listed in
// Mechanisms. The argument now is monotonic time.
func (u *Users) Begin(mechanism string, from netip.Addr, now time.Duration) (*Login, error) {
	if !slices.Contains(Mechanisms, mechanism) {
		return nil, refuse("SASL mechanism %q is not supported", mechanism)
	}
	return &Login{Mechanism: mechanism, users: u, from: from, now: now}, nil
}

// credential returns the SCRAM credential of the named user or delegation token. For an unknown
// name it returns a fake credential that matches no password, so that a client cannot tell whether
// the name exists.
func (l *Login) credential(mechanism, name string) Credential {
	if l.scram != nil && l.scram.token {
		if l.users.Tokens != nil {
			l.users.hashing.Lock()
			c, t, ok := l.users.Tokens.credential(name, mechanism, l.Now)
			l.users.hashing.Unlock()
			if ok && l.users.Is(t.owner()) {
				l.known, l.who, l.ByToken, l.Ends = true, t.owner(), true, t.Expires
				return c
			}
		}
		return l.users.decoyFor(mechanism, name)
	}
	user, e, ok := l.users.find(name)
	if ok {
		if c, has := user.Credential(mechanism); has {
			l.known, l.who = true, Client{Name: name, created: e.Created}
			return c
		}
	}
	return l.users.decoyFor(mechanism, name)
}

// Step processes one message from the client and returns the response. If it returns a Client, the
// login has succeeded. If it returns an error, which is always a *Refusal, the login has failed.
// Otherwise the client must send another message.
func (l *Login) Step(message []byte) (response []byte, who *Client, err error) {
	if len(message) > MessageMax {
		return nil, nil, refuse("SASL message of %d bytes is too large", len(message))
	}
	switch {
	case l.Mechanism == OAuthBearer:
		return l.token(string(message))
	case l.Mechanism == Plain:
		return l.plain(string(message))
	case l.scram == nil:
		l.scram = new(exchange)
		name, as, nonce, err := l.scram.parseFirst(string(message))
		if err != nil {
			return nil, nil, refuse("%s: %w", l.Mechanism, err)
		}
		if as != "" && as != name {
			return nil, nil, errImpersonation
		}
		l.attempt = loginAttempt{name: name, from: l.from, now: l.now}
		if !l.scram.token {
			_, l.attempt.exists = l.users.Find(name)
		}
		if !l.users.limiter.admits(l.attempt) {
			return nil, nil, errRateLimited
		}
		return []byte(l.scram.challenge(nonce, l.credential(l.Mechanism, name))), nil, nil
	}
	signature, err := l.prove(string(message))
	if err = l.users.settle(l.attempt, err); err != nil {
		l.Ends = time.Time{}
		return nil, nil, err
	}
	return []byte(signature), &l.who, nil
}

// prove checks the final message of a SCRAM login, and returns the server's signature.
func (l *Login) prove(message string) (signature string, err error) {
	signature, ok, err := l.scram.prove(l.Mechanism, message)
	switch {
	case err != nil:
		return "", refuse("%s: %w", l.Mechanism, err)
	case !l.known:
		return "", errUnknownUser
	case !ok:
		return "", refuse("wrong password for user %q", l.who.Name)
	case !l.ByToken && !l.users.stillHas(l.who.Name, l.Mechanism, l.scram.credential):
		return "", refuse("the password of user %q was changed during the login", l.who.Name)
	}
	return signature, nil
}

// stillHas reports whether c is the user's current credential for a mechanism.
func (u *Users) stillHas(name, mechanism string, c Credential) bool {
	user, _ := u.Find(name)
	current, _ := user.Credential(mechanism)
	return bytes.Equal(current.StoredKey, c.StoredKey)
}

var (
	errUnknownUser   = refuse("unknown user, or the user has no credential for this mechanism")
	errImpersonation = refuse("the authorization id differs from the user name: impersonation is not supported")
	// errRateLimited rejects an attempt whether or not its password is right; see loginLimiter.
	errRateLimited = refuse("too many recent failed logins from this address; try again later")
)

// plain checks a PLAIN message (RFC 4616). The check takes the same time whether or not the user
// exists.
func (l *Login) plain(message string) ([]byte, *Client, error) {
	f := strings.Split(message, "\x00")
	if len(f) != 3 {
		return nil, nil, refuse("malformed PLAIN message")
	}
	as, name, password := f[0], f[1], f[2]
	if as != "" && as != name {
		return nil, nil, errImpersonation
	}
	user, entry, exists := l.users.find(name)
	mechanism := user.plainMechanism()
	c := l.credential(mechanism, name)
	imported, hash, isImported := user.importedPassword()
	if isImported = isImported && l.mqtt && !l.known; isImported {
		c, l.known, l.who = imported, true, Client{Name: name, created: entry.Created}
	}
	// The stored key makes the fingerprint differ once the user's password has changed.
	a := loginAttempt{name: name, exists: exists, from: l.from, now: l.now, fingerprint: [32]byte(mac(sha256.New, c.StoredKey, password))}
	if !l.users.limiter.admits(a) {
		return nil, nil, errRateLimited
	}
	result := errUnknownUser
	// A flood of invented names must not keep a CPU busy. Such a login fails with errRateLimited,
	// and the servers hide how long that took.
	if l.known || !l.users.limiter.isSuspect(a) {
		l.users.hashing.Lock()
		if isImported {
			password = string(hash.digestOf(password))
		}
		matches := c.matches(mechanism, password)
		l.users.hashing.Unlock()
		if l.known {
			result = passwordResult(name, matches)
		} else if user.MQTTOnly() {
			result = refuse("user %q was imported from Mosquitto, and can use only MQTT until an admin sets a new password", name)
		}
	}
	if err := l.users.settle(a, result); err != nil {
		return nil, nil, err
	}
	return []byte{}, &l.who, nil
}

// passwordResult returns the Refusal for a wrong password, or nil for the right one.
func passwordResult(name string, right bool) error {
	if right {
		return nil
	}
	return refuse("wrong password for user %q", name)
}

// IsRefusal reports whether err is an authentication failure, that is, a *Refusal.
func IsRefusal(err error) bool {
	r := (*Refusal)(nil)
	return errors.As(err, &r)
}
