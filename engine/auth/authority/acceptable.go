package authority

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync/atomic"
)

// acceptableBytesMax limits the total size of the CA names in a TLS CertificateRequest. By default,
// Java clients reject a handshake message above 32 KiB (jdk.tls.maxHandshakeMessageSize).
const acceptableBytesMax = 30 << 10

// announceCAs makes a server configuration list the acceptable CAs whenever it requests a client
// certificate (RFC 8446, section 4.2.4). Clients that hold several keys select a key by that list.
// The CAs can change while the listener is open. Until then, connections share one configuration,
// because each keeps it in memory.
func (p *Policy) announceCAs(c *tls.Config) {
	type announcement struct {
		names  [][]byte
		config *tls.Config
	}
	var last atomic.Pointer[announcement]
	base := c.Clone()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		names := p.acceptableCAs()
		if a := last.Load(); a != nil && slices.EqualFunc(a.names, names, bytes.Equal) {
			return a.config, nil
		}
		next := base.Clone()
		next.ClientCAs = namePool(names)
		last.Store(&announcement{names, next})
		return next, nil
	}
}

// acceptableCAs returns the DER-encoded names of the CAs whose client certificates Client accepts.
func (p *Policy) acceptableCAs() (names [][]byte) {
	if a := p.Authority(); a != nil {
		for _, ca := range a.all() {
			names = append(names, ca.certificate.RawSubject)
		}
	}
	switch {
	case p.TrustedNames != nil:
		return append(names, p.TrustedNames()...)
	case p.Trusted != nil && p.Trusted() != nil:
		return nil // an incomplete list would make clients withhold valid certificates
	}
	return names
}

// namePool returns a pool from which crypto/tls takes the given names. The pool cannot verify any
// certificate; Policy.Client does the verification. If the names exceed acceptableBytesMax, namePool
// returns nil, so that the server sends no list and clients may present any certificate.
func namePool(names [][]byte) *x509.CertPool {
	pool, size := x509.NewCertPool(), 0
	for _, name := range names {
		if size += 2 + len(name); size > acceptableBytesMax {
			return nil
		}
		pool.AddCert(&x509.Certificate{Raw: name, RawSubject: name})
	}
	return pool
}
