package auth

import (
	"crypto/md5" // ZooKeeper's clients know no other way to log in by a password
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/netip"
	"strings"
	"time"
)

// DigestMD5 is the SASL mechanism that ZooKeeper clients use (RFC 2831). It needs a stored MD5 hash
// of the password. Anyone who steals that hash can log in, and can cheaply guess the password. The
// hash is therefore stored only for users who are explicitly enabled for ZooKeeper.
const DigestMD5 = "DIGEST-MD5"

// The realm and digest URI that ZooKeeper servers use (ZooKeeperSaslServer).
const (
	digestRealm = "zk-sasl-md5"
	digestURI   = "zookeeper/" + digestRealm
)

// WithZooKeeper returns a copy of the user with a DIGEST-MD5 credential for ZooKeeper clients.
func (u User) WithZooKeeper(password string) User {
	return u.with(DigestMD5, hex.EncodeToString(digestSecret(u.Name, password)))
}

// ZooKeeper reports whether the user has a DIGEST-MD5 credential for ZooKeeper clients.
func (u User) ZooKeeper() bool {
	return u.config[DigestMD5] != "" && u.config[DigestMD5] != staleDigest
}

// digestSecret returns the hash of name, realm and password that client and server share.
func digestSecret(name, password string) []byte {
	sum := md5.Sum([]byte(latin(name) + ":" + digestRealm + ":" + latin(password)))
	return sum[:]
}

// latin encodes text in ISO 8859-1 if possible and in UTF-8 otherwise, as RFC 2831, section
// 2.1.2.1, requires for hashing.
func latin(text string) string {
	b := make([]byte, 0, len(text))
	for _, r := range text {
		if r > 0xff {
			return text
		}
		b = append(b, byte(r))
	}
	return string(b)
}

// DigestLogin is the server side of one DIGEST-MD5 login. It is not safe for concurrent use.
type DigestLogin struct {
	users     *Users
	passwords map[string]string
	from      netip.Addr
	now       time.Duration
	nonce     string // the server's nonce; empty before the first message
	over      bool
	// offersPlain lets the client respond with a PLAIN message; see OfferPlain.
	offersPlain bool
}

// BeginDigestMD5 starts a login for a client at the given address. The argument now is monotonic
// time. The passwords map holds externally configured users, such as those in a JAAS file. These
// users take precedence over the cluster's own users.
func (u *Users) BeginDigestMD5(from netip.Addr, now time.Duration, passwords map[string]string) *DigestLogin {
	return &DigestLogin{users: u, passwords: passwords, from: from, now: now}
}

var errUnexpectedMessage = refuse("unexpected DIGEST-MD5 message at this step of the login")

// Step processes one message from the client, and has the same results as Login.Step. A user found
// in the externally configured passwords, such as a JAAS file, is returned as an external client
// (see External) and not as one of the users that the cluster stores.
func (l *DigestLogin) Step(message []byte) (response []byte, who *Client, err error) {
	switch {
	case l.over, l.nonce == "" && len(message) > 0:
		return nil, nil, errUnexpectedMessage
	case len(message) > MessageMax:
		return nil, nil, refuse("SASL message of %d bytes is too large", len(message))
	case l.nonce == "":
		random := make([]byte, 24)
		_, _ = rand.Read(random) // never fails
		l.nonce = base64.StdEncoding.EncodeToString(random)
		challenge := `realm="` + digestRealm + `",nonce="` + l.nonce + `",charset=utf-8,algorithm=md5-sess`
		if l.offersPlain {
			challenge += "," + plainDirective + "=true"
		}
		return []byte(challenge), nil, nil
	}
	l.over = true
	if l.offersPlain && len(message) > 0 && message[0] == 0 {
		return l.plain(string(message))
	}
	fields, err := parseDirectives(string(message))
	if err != nil {
		return nil, nil, &Refusal{err}
	}
	name := fields["username"]
	_, configured := l.passwords[name]
	_, stored := l.users.Find(name)
	response, who, err = l.verify(name, fields)
	if err = l.users.settle(loginAttempt{name: name, exists: configured || stored, from: l.from, now: l.now}, err); err != nil {
		return nil, nil, err
	}
	return response, who, nil
}

func (l *DigestLogin) verify(name string, fields map[string]string) ([]byte, *Client, error) {
	qop := fields["qop"]
	if qop == "" {
		qop = "auth"
	}
	switch {
	case fields["nonce"] != l.nonce || fields["nc"] != "00000001" || fields["cnonce"] == "":
		return nil, nil, refuse("DIGEST-MD5 response has a wrong nonce or nonce count, or no cnonce")
	case fields["realm"] != digestRealm || !strings.EqualFold(fields["digest-uri"], digestURI):
		return nil, nil, refuse("DIGEST-MD5 response has a realm or digest-uri other than ZooKeeper's")
	case qop != "auth":
		return nil, nil, refuse("SASL signing and encryption (qop other than auth) are not supported: use TLS")
	case fields["authzid"] != "" && fields["authzid"] != name:
		return nil, nil, errImpersonation
	}
	secret, who := l.secret(name)
	session := string(secret) + ":" + l.nonce + ":" + fields["cnonce"]
	if fields["authzid"] != "" {
		session += ":" + fields["authzid"]
	}
	proof := func(method string) string {
		return hashed(hashed(session) + ":" + l.nonce + ":00000001:" + fields["cnonce"] + ":auth:" + hashed(method+":"+fields["digest-uri"]))
	}
	ok := subtle.ConstantTimeCompare([]byte(proof("AUTHENTICATE")), []byte(fields["response"])) == 1
	switch {
	case who == nil:
		return nil, nil, errUnknownUser
	case !ok:
		return nil, nil, refuse("wrong password for user %q", name)
	}
	return []byte("rspauth=" + proof("")), who, nil
}

// secret returns the password hash and the identity of the named user. For an unknown user it
// returns a nil client and a fake hash that matches no password, so that the login takes the same
// steps as for a known user.
func (l *DigestLogin) secret(name string) ([]byte, *Client) {
	if password, ok := l.passwords[name]; ok {
		who := External(name)
		return digestSecret(name, password), &who
	}
	if user, e, ok := l.users.find(name); ok {
		if secret, err := hex.DecodeString(user.config[DigestMD5]); err == nil && len(secret) == md5.Size {
			return secret, &Client{Name: name, created: e.Created}
		}
	}
	return mac(sha256.New, l.users.decoyKey(), "digest "+name)[:md5.Size], nil
}

func hashed(text string) string {
	sum := md5.Sum([]byte(text))
	return hex.EncodeToString(sum[:])
}

var errDirectives = errors.New("malformed DIGEST-MD5 message")

// parseDirectives parses a comma-separated list of name=value and name="value" pairs (RFC 2831,
// section 7.1).
func parseDirectives(text string) (map[string]string, error) {
	all := map[string]string{}
	for text = strings.TrimLeft(text, " \t\r\n,"); text != ""; text = strings.TrimLeft(text, " \t\r\n,") {
		name, rest, ok := strings.Cut(text, "=")
		if !ok {
			return nil, errDirectives
		}
		name = strings.ToLower(strings.TrimSpace(name))
		if _, twice := all[name]; twice {
			return nil, errDirectives
		}
		if !strings.HasPrefix(rest, `"`) {
			end := strings.IndexByte(rest+",", ',')
			all[name], text = strings.TrimSpace(rest[:end]), rest[end:]
			continue
		}
		value, end := []byte(nil), 1
		for ; end < len(rest) && rest[end] != '"'; end++ {
			if rest[end] == '\\' && end+1 < len(rest) {
				end++
			}
			value = append(value, rest[end])
		}
		if end >= len(rest) {
			return nil, errDirectives
		}
		all[name], text = string(value), rest[end+1:]
	}
	return all, nil
}

// IsUser reports whether the client is one of the users that the cluster stores. It is false for a
// client that the operator's own CA, token issuer or password list authenticated (see External).
func (c Client) IsUser() bool { return !c.foreign }
