package authority

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"testing"
)

// handshake connects a client to a server. It returns the CA names that the server sent with its
// certificate request, and whether the session was resumed.
func handshake(t *testing.T, server *tls.Config, sessions tls.ClientSessionCache) (names [][]byte, resumed bool) {
	t.Helper()
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		_, _ = tls.Server(far, server).Write([]byte("x")) // the client reports a failure
		_ = far.Close()
	}()
	client := tls.Client(near, &tls.Config{
		InsecureSkipVerify: true, ServerName: "node", ClientSessionCache: sessions,
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			names = request.AcceptableCAs
			return &tls.Certificate{}, nil
		},
	})
	if _, err := client.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return names, client.ConnectionState().DidResume
}

func TestCertificateRequestNamesTheCAs(t *testing.T) {
	a, err := New("cluster")
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := a.Server(func() []string { return nil })
	if err != nil {
		t.Fatal(err)
	}
	var trusted [][]byte
	p := &Policy{
		Own: issuer.Certificate, Authority: func() *Authority { return a }, Clients: tls.RequestClientCert,
		Trusted: x509.NewCertPool, TrustedNames: func() [][]byte { return trusted },
	}
	own, plant := a.certificate.RawSubject, []byte("plant")
	var tooMany [][]byte
	for i := range 400 {
		tooMany = append(tooMany, fmt.Appendf(nil, "%100d", i))
	}
	for _, p.VersionMax = range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		server := p.Config()
		for name, c := range map[string]struct{ trusted, want [][]byte }{
			"no trust store":  {nil, [][]byte{own}},
			"a trust store":   {[][]byte{plant, own, plant}, [][]byte{own, plant}},
			"too many to fit": {tooMany, nil},
		} {
			trusted = c.trusted
			if got, _ := handshake(t, server, nil); !slices.EqualFunc(got, c.want, bytes.Equal) {
				t.Errorf("%s, %s: %q, want %q", tls.VersionName(p.VersionMax), name, got, c.want)
			}
		}
		sessions := tls.NewLRUClientSessionCache(1)
		handshake(t, server, sessions)
		if _, resumed := handshake(t, server, sessions); !resumed {
			t.Errorf("%s: the session was not resumed", tls.VersionName(p.VersionMax))
		}
	}
	p.TrustedNames = nil
	if got, _ := handshake(t, p.Config(), nil); len(got) > 0 {
		t.Errorf("the names of the trust store are unknown, but the server sent %q", got)
	}
}

func TestCertificateSkipsNamesThatItCannotHold(t *testing.T) {
	a, err := New("cluster")
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := a.Server(func() []string { return []string{"küche.lan", "Node-1", "fe80::1%eth0", "192.0.2.7", "0.0.0.0"} })
	if err != nil {
		t.Fatal(err)
	}
	c, err := issuer.Certificate(&tls.ClientHelloInfo{})
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(c.Certificate[0])
	if want := []string{"192.0.2.7", "fe80::1", "node-1"}; err != nil || !slices.Equal(leaf.DNSNames, want) || len(leaf.IPAddresses) != 2 {
		t.Errorf("%v, %v, want %v", leaf, err, want)
	}
}
