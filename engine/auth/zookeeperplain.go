package auth

import (
	"crypto/subtle"
	"net/netip"
	"strings"
	"time"
)

// DIGEST-MD5 works only for users who have a DIGEST-MD5 hash, which most admins do not. So that the
// cairn commands work for every admin, a server offers an extension on TLS connections: its
// challenge contains plainDirective, and the client may then respond with a PLAIN message (RFC
// 4616). Other clients ignore the directive, as RFC 2831, section 2.1.1, requires.
const plainDirective = "cairn-plain"

// OfferPlain lets the client respond with a PLAIN message. Call it before the first Step, and only
// if the connection is encrypted.
func (l *DigestLogin) OfferPlain() { l.offersPlain = true }

// RespondPlain returns the PLAIN response to a DIGEST-MD5 challenge, or nil if the server does not
// offer that extension. The response contains the password, so send it only over TLS.
func RespondPlain(challenge []byte, name, password string) []byte {
	if fields, _ := parseDirectives(string(challenge)); fields[plainDirective] != "true" {
		return nil
	}
	return []byte("\x00" + name + "\x00" + password)
}

// plain checks a PLAIN response. It admits the users that DIGEST-MD5 is enabled for, and admins.
func (l *DigestLogin) plain(message string) ([]byte, *Client, error) {
	name, password, _ := strings.Cut(message[1:], "\x00")
	if want, ok := l.passwords[name]; ok {
		if err := l.users.LimitGuesses(name, l.from, l.now, subtle.ConstantTimeCompare([]byte(password), []byte(want)) == 1); err != nil {
			return nil, nil, err
		}
		who := External(name)
		return []byte{}, &who, nil
	}
	login := Login{Mechanism: Plain, users: l.users, from: l.from, now: l.now}
	response, who, err := login.plain(message)
	if err != nil {
		return nil, nil, err
	}
	if user, _ := l.users.Find(name); user.config[DigestMD5] == "" && user.Role() != Admin {
		return nil, nil, refuse("user %q may not log in to ZooKeeper: run `cairn user passwd --zookeeper` for that user", name)
	}
	return response, who, nil
}

// LimitGuesses applies the limit on failed logins to a password that is not stored in the cluster
// and that the caller has checked itself. It returns nil if the password was right and the attempt
// is within the limit. Otherwise it returns a *Refusal. The argument now is monotonic time.
func (u *Users) LimitGuesses(name string, from netip.Addr, now time.Duration, right bool) error {
	return u.limiter.settle(loginAttempt{name: name, exists: true, from: from, now: now}, passwordResult(name, right))
}
