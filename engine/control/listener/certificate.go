package listener

import (
	"crypto/tls"
	"slices"

	"cairn/engine/auth/authority"
	"cairn/platform/keystore"
)

// deviceSuites are the cipher suites that small devices need with an RSA certificate, and that Go
// disables by default. crypto/tls chooses one only if the client offers nothing better.
var deviceSuites = []uint16{
	tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,
	tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_RSA_WITH_AES_128_CBC_SHA256, tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA,
}

// presentOwn makes a listener present the operator's certificate. A client that cannot use that
// type of key gets the node's certificate instead.
func presentOwn(p *authority.Policy, keys *keystore.Keys) {
	p.Suites = slices.Clone(deviceSuites)
	for _, suite := range tls.CipherSuites() {
		p.Suites = append(p.Suites, suite.ID)
	}
	node := p.Own
	p.Own = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		anyName := *hello // many devices do not verify the name that they ask for
		anyName.ServerName = ""
		own, err := keys.Certificate(&anyName)
		if err != nil || anyName.SupportsCertificate(own) == nil {
			return own, err
		}
		if other, err := node(hello); err == nil && anyName.SupportsCertificate(other) == nil {
			return other, nil
		}
		return own, nil
	}
}
