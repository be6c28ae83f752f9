package auth

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
)

// DigestResponse is the client side of a DIGEST-MD5 login to ZooKeeper (RFC 2831, section 2.1).
type DigestResponse struct {
	proof func(method string) string
}

// RespondDigestMD5 computes the client's response to a server's challenge.
func RespondDigestMD5(challenge []byte, name, password string) (*DigestResponse, []byte, error) {
	fields, err := parseDirectives(string(challenge))
	if err != nil || fields["nonce"] == "" {
		return nil, nil, errors.New("the server sent a malformed DIGEST-MD5 challenge")
	}
	if fields["realm"] != digestRealm {
		return nil, nil, fmt.Errorf("the server's DIGEST-MD5 realm is %q, which is not ZooKeeper's realm", fields["realm"])
	}
	nonce, own := fields["nonce"], rand.Text()
	session := hashed(string(digestSecret(name, password)) + ":" + nonce + ":" + own)
	a := &DigestResponse{func(method string) string {
		return hashed(session + ":" + nonce + ":00000001:" + own + ":auth:" + hashed(method+":"+digestURI))
	}}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	return a, fmt.Appendf(nil, `charset=utf-8,username="%s",realm="%s",nonce="%s",nc=00000001,cnonce="%s",digest-uri="%s",response=%s,qop=auth`,
		escape(name), digestRealm, escape(nonce), own, digestURI, a.proof("AUTHENTICATE")), nil
}

// Check reports whether the server's final message proves that the server knows the password.
func (a *DigestResponse) Check(last []byte) bool {
	return subtle.ConstantTimeCompare(last, []byte("rspauth="+a.proof(""))) == 1
}
