package authority

import (
	"crypto/tls"

	"cairn/engine/auth"
)

// Optional returns the TLS policy of a listener that has no TLS settings of its own. The listener
// presents the node's certificate, and accepts the certificates of cluster users but does not
// require them.
func Optional(own func(*tls.ClientHelloInfo) (*tls.Certificate, error), ca func() *Authority, users *auth.Users) *Policy {
	return &Policy{Own: own, Authority: ca, Users: users, Clients: tls.RequestClientCert}
}

// Lenient is a Policy whose Config is LenientConfig.
type Lenient struct{ *Policy }

// Config returns the server's TLS configuration.
func (l Lenient) Config() *tls.Config { return l.LenientConfig() }
