package auth

import (
	"strings"
	"time"
)

// OAuthBearer is the SASL mechanism for OAuth 2.0 access tokens (RFC 7628).
const OAuthBearer = "OAUTHBEARER"

// TokenCheck validates an access token and returns its user name and expiry time. Its error must
// not contain any part of the token.
type TokenCheck func(token string) (name string, ends time.Time, err error)

// BeginToken starts an OAUTHBEARER login. The token's issuer is trusted to identify the user, so
// the user need not exist in the cluster.
func (u *Users) BeginToken(check TokenCheck) *Login {
	return &Login{Mechanism: OAuthBearer, users: u, check: check}
}

// invalidToken is the server's response to a rejected OAuth token. The client acknowledges this
// response with a one-byte message, and only then does the login fail (RFC 7628, section 3.2.3).
const invalidToken = `{"status":"invalid_token"}`

// token validates the first message of an OAUTHBEARER login. The message has this form, where ^A is
// the byte 0x01:
//
//	n,[a=name],^Aauth=Bearer token^A[key=value^A…]^A
func (l *Login) token(message string) (response []byte, who *Client, err error) {
	if l.refused != nil {
		return nil, nil, l.refused
	}
	f := strings.Split(message, "\x01")
	header := strings.Split(f[0], ",")
	if len(f) < 4 || len(header) != 3 || header[0] != "n" || f[len(f)-1] != "" || f[len(f)-2] != "" {
		return nil, nil, refuse("malformed %s message", OAuthBearer)
	}
	token := ""
	for _, pair := range f[1 : len(f)-2] {
		if value, ok := strings.CutPrefix(pair, "auth="); ok {
			scheme, rest, _ := strings.Cut(value, " ")
			if !strings.EqualFold(scheme, "bearer") {
				return nil, nil, refuse("malformed %s message", OAuthBearer)
			}
			token = strings.TrimSpace(rest)
		}
	}
	l.users.hashing.Lock()
	name, ends, err := l.check(token)
	l.users.hashing.Unlock()
	as := unescape.Replace(strings.TrimPrefix(header[1], "a="))
	switch {
	case err != nil:
		l.refused = refuse("access token: %w", err)
		return []byte(invalidToken), nil, nil
	case as != "" && as != name:
		return nil, nil, errImpersonation
	}
	l.who, l.Ends = External(name), ends
	return []byte{}, &l.who, nil
}
