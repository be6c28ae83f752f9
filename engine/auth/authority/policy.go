package authority

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"cairn/engine/auth"
)

// Policy configures a listener's TLS and its client certificate authentication (mTLS). The function
// fields are called for every connection, so certificates and CAs can change while the listener
// runs.
type Policy struct {
	// Own returns the node's certificate.
	Own func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// Authority returns the cluster CA, or nil if there is none yet. A client certificate signed by
	// that CA identifies a cluster user, who is looked up in Users.
	Authority func() *Authority
	Users     *auth.Users
	// Trusted returns the operator's own CAs. If the function or its result is nil, there are none.
	// For a client certificate signed by one of these CAs, the Mapping field turns the subject into
	// the principal.
	Trusted func() *x509.CertPool
	Mapping Mapping
	// TrustedNames returns the DER-encoded names of the CAs in Trusted, which the server sends to
	// clients. If Trusted has CAs and this function is nil, the server sends no names.
	TrustedNames func() [][]byte
	// Clients determines whether clients must present a certificate: tls.NoClientCert,
	// tls.RequestClientCert or tls.RequireAnyClientCert.
	Clients tls.ClientAuthType
	// GoodClock reports whether the wall clock is reliable. A wrong clock would lock out every
	// client, so while it is unreliable, a certificate is refused only if it has expired before
	// Earliest. That is a time that has certainly passed. The function may be nil.
	GoodClock     func() bool
	Now, Earliest func() time.Time
	// The TLS versions and cipher suites that the operator allows. 0 and nil select Go's defaults.
	VersionMin, VersionMax uint16
	Suites                 []uint16
}

// Config returns the server's TLS configuration. Use one Config for all connections of a listener,
// so that clients can resume sessions.
func (p *Policy) Config() *tls.Config {
	c := &tls.Config{
		MinVersion: max(p.VersionMin, tls.VersionTLS12), MaxVersion: p.VersionMax, CipherSuites: p.Suites,
		// Dynamic record sizing starts with small TLS records, which only helps web pages load
		// faster, so it is disabled.
		GetCertificate: p.Own, ClientAuth: p.Clients, DynamicRecordSizingDisabled: true,
	}
	if p.Clients != tls.NoClientCert {
		// Authenticate in VerifyConnection, because it also runs for resumed TLS sessions. The user
		// may have been deleted since the original handshake.
		c.VerifyConnection = func(s tls.ConnectionState) error {
			_, err := p.Client(s)
			return err
		}
		p.announceCAs(c)
	}
	return c
}

// LenientConfig is like Config, but always requests a client certificate, and completes the handshake
// even if that certificate is invalid. The client can then authenticate in another way. The caller
// must call Client before it relies on the certificate.
func (p *Policy) LenientConfig() *tls.Config {
	c := p.Config()
	c.ClientAuth, c.VerifyConnection, c.GetConfigForClient = tls.RequestClientCert, nil, nil
	p.announceCAs(c)
	return c
}

var (
	errUntrusted = errors.New("the client certificate is not signed by a trusted CA")
	errRetiredCA = errors.New("the client certificate is from a CA that the cluster no longer uses: issue a new one with `cairn user certificate`")
)

// Client authenticates the client's certificate. It returns nil, nil if the client presented none.
func (p *Policy) Client(s tls.ConnectionState) (*auth.Client, error) {
	if len(s.PeerCertificates) == 0 {
		return nil, nil
	}
	leaf := s.PeerCertificates[0]
	signer := "" // the fingerprint of the cluster CA that signed the certificate
	if a := p.Authority(); a != nil {
		if a.namesRetiredCA(leaf) { // even if the operator's trust store still contains that CA
			return nil, errRetiredCA
		}
		signer = a.signerOf(leaf)
	}
	if name, id, ok := userOf(leaf); ok && signer != "" {
		who, err := p.Users.Shows(name, id)
		if err == nil {
			*who = who.CertifiedBy(signer)
		}
		return who, err
	}
	if p.Trusted == nil || p.Trusted() == nil {
		return nil, errUntrusted
	}
	if err := p.verifyExternal(leaf, s.PeerCertificates[1:]); err != nil {
		return nil, fmt.Errorf("%w: %w", errUntrusted, err)
	}
	subject := Subject(leaf)
	name, ok := p.Mapping.Name(subject)
	if !ok || name == "" {
		return nil, fmt.Errorf("no rule in ssl.principal.mapping.rules matches the certificate subject %q", subject)
	}
	who := auth.External(name).CertifiedBy(signer)
	return &who, nil
}

// verifyExternal verifies a certificate chain against the operator's own CAs.
func (p *Policy) verifyExternal(leaf *x509.Certificate, others []*x509.Certificate) error {
	intermediates := x509.NewCertPool()
	for _, c := range others {
		intermediates.AddCert(c)
	}
	var err error
	for _, at := range p.possibleTimes(leaf, others) {
		if _, err = leaf.Verify(x509.VerifyOptions{
			Roots: p.Trusted(), Intermediates: intermediates, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		}); err == nil {
			return nil
		}
	}
	return err
}

// possibleTimes returns the times at which to verify a chain. With an unreliable clock, the chain
// may be valid at any one time that is not known to have passed.
func (p *Policy) possibleTimes(leaf *x509.Certificate, others []*x509.Certificate) []time.Time {
	if p.GoodClock() {
		return []time.Time{p.Now()}
	}
	times := []time.Time{leaf.NotBefore, leaf.NotAfter}
	for _, c := range others {
		times = append(times, c.NotBefore)
	}
	if p.Earliest != nil {
		earliest := p.Earliest()
		for i, at := range times {
			if at.Before(earliest) {
				times[i] = earliest
			}
		}
	}
	return times
}
