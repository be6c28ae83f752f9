package kafkaserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// withTLS is a server with the listeners SSL, whose clients show certificates, and SASL_SSL.
func withTLS(t *testing.T, options ...rigOption) (r *rig, a *authority.Authority, trust *x509.CertPool) {
	t.Helper()
	a, err := authority.New("test")
	if err != nil {
		t.Fatal(err)
	}
	s, err := a.Server(func() []string { return nil })
	if err != nil {
		t.Fatal(err)
	}
	trust = x509.NewCertPool()
	trust.AppendCertsFromPEM(a.Certificate())
	policy := authority.Policy{Own: s.Certificate, Authority: func() *authority.Authority { return a }, Clients: tls.RequireAnyClientCert}
	login := policy
	login.Clients = tls.NoClientCert
	r = withLogin(t, func(c *Config) {
		c.Listeners = []ListenerConfig{
			{Name: "SSL", Address: "127.0.0.1:0", TLS: &policy}, {Name: "SASL_SSL", Address: "127.0.0.1:0", Login: auth.Stored, TLS: &login},
		}
	}, options...)
	policy.Users = r.deps.Users
	return r, a, trust
}

// certificateFor is one of a user as clients are given it.
func certificateFor(t *testing.T, a *authority.Authority, name, id string) tls.Certificate {
	t.Helper()
	text, err := a.User(name, id)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := pem.Decode(text)
	c, err := tls.X509KeyPair(text, pem.EncodeToMemory(key))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func metadataOver(t *testing.T, r *rig, listener string, options ...kgo.Opt) error {
	t.Helper()
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.Address(listener).String()), kgo.RequestRetries(0))...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	return err
}

// Clients that check the server's name and certificate log in by a password or by a certificate of
// their own. Nobody else gets beyond the handshake.
func TestClientsOverTLS(t *testing.T) {
	var log lines
	r, a, trust := withTLS(t, withLog(&log))
	id, err := r.deps.Users.NewCertificates(t.Context(), "anna", false)
	if err != nil {
		t.Fatal(err)
	}
	overTLS := func(c ...tls.Certificate) kgo.Opt {
		return kgo.DialTLSConfig(&tls.Config{RootCAs: trust, Certificates: c})
	}
	anna := kgo.SASL(scram.Auth{User: "anna", Pass: password}.AsSha256Mechanism())
	if err := metadataOver(t, r, "SASL_SSL", overTLS(), anna); err != nil {
		t.Errorf("by a password: %v", err)
	}
	if err := metadataOver(t, r, "SSL", overTLS(certificateFor(t, a, "anna", id))); err != nil {
		t.Errorf("by a certificate: %v", err)
	}
	other, err := authority.New("test")
	if err != nil {
		t.Fatal(err)
	}
	for name, option := range map[string]kgo.Opt{
		"no certificate":             overTLS(),
		"one that counts no more":    overTLS(certificateFor(t, a, "anna", "old")),
		"one of nobody":              overTLS(certificateFor(t, a, "bert", id)),
		"one of another authority":   overTLS(certificateFor(t, other, "anna", id)),
		"a protocol that is too old": kgo.DialTLSConfig(&tls.Config{RootCAs: trust, Certificates: []tls.Certificate{certificateFor(t, a, "anna", id)}, MaxVersion: tls.VersionTLS11, MinVersion: tls.VersionTLS10}), //nolint:gosec // on purpose
	} {
		if err := metadataOver(t, r, "SSL", option); err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if text := log.String(); !strings.Contains(text, "Kafka connection refused") {
		t.Errorf("the log says %s", text)
	}
}

// Who was let in by a certificate goes when the user does.
func TestCertificateEndsWithTheUser(t *testing.T) {
	r, a, trust := withTLS(t)
	id, err := r.deps.Users.NewCertificates(t.Context(), "anna", false)
	if err != nil {
		t.Fatal(err)
	}
	c, err := tls.Dial("tcp", r.Address("SSL").String(), &tls.Config{RootCAs: trust, Certificates: []tls.Certificate{certificateFor(t, a, "anna", id)}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	s := speaker{c, t}
	if err := s.logRejected(kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()); err != nil {
		t.Fatal(err)
	}
	if err := r.deps.Users.Delete(t.Context(), "anna"); err != nil {
		t.Fatal(err)
	}
	r.deps.Users.Changed()
	if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the connection goes on: %v", err)
	}
}

// The read buffer of a TLS connection is replaced while the client is sending.
func TestPipeliningOverTLSKeepsEveryRequest(t *testing.T) {
	const n = 100
	r, a, trust := withTLS(t)
	r.topic("t", 1)
	id, err := r.deps.Users.NewCertificates(t.Context(), "anna", false)
	if err != nil {
		t.Fatal(err)
	}
	nc, err := tls.Dial("tcp", r.Address("SSL").String(), &tls.Config{RootCAs: trust, Certificates: []tls.Certificate{certificateFor(t, a, "anna", id)}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(30 * time.Second))
	c, held := &client{t: t, conn: nc}, r.holdAppends()
	c.flood(n, produceRequest("t", 0, -1, batchOf(nil, "v")))
	r.wait("all appends", func() bool { return held.count() == n })
	held.release(false)
	for i := range int64(n) {
		if p := receive(c, 9, kmsg.NewPtrProduceResponse()).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != i {
			t.Fatalf("response %d: %+v", i, p)
		}
	}
}

// judgedThen is a policy, after whose judgement something happens.
type judgedThen struct {
	TLS
	then func()
}

func (j judgedThen) Client(s tls.ConnectionState) (*auth.Client, error) {
	who, err := j.TLS.Client(s)
	j.then()
	return who, err
}

// A user who is deleted right after the certificate was looked at does not stay: nobody else would
// end the connection.
func TestDeletedAfterTheHandshake(t *testing.T) {
	r, a, trust := withTLS(t)
	id, err := r.deps.Users.NewCertificates(t.Context(), "anna", false)
	if err != nil {
		t.Fatal(err)
	}
	l := r.listeners[0]
	l.config.TLS = judgedThen{l.config.TLS, func() {
		if err := r.deps.Users.Delete(t.Context(), "anna"); err != nil {
			t.Error(err)
		}
	}}
	if err := metadataOver(t, r, "SSL", kgo.DialTLSConfig(&tls.Config{RootCAs: trust, Certificates: []tls.Certificate{certificateFor(t, a, "anna", id)}})); err == nil {
		t.Error("a deleted user is served")
	}
}

// Handshakes that nobody ends do not keep others out.
func TestHalfOpenHandshakesTakeNoPlace(t *testing.T) {
	r, _, trust := withTLS(t, func(c *rigConfig) { c.config.Limits.ConnectionsMax, c.config.Limits.ConnectionsPerAddressMax = 64, 64 })
	address := r.Address("SASL_SSL").String()
	for range 200 {
		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if _, err := io.WriteString(c, "\x16\x03\x01"); err != nil {
			t.Fatal(err)
		}
	}
	if err := metadataOver(t, r, "SASL_SSL", kgo.DialTLSConfig(&tls.Config{RootCAs: trust}),
		kgo.SASL(scram.Auth{User: "anna", Pass: password}.AsSha256Mechanism())); err != nil {
		t.Error(err)
	}
}
