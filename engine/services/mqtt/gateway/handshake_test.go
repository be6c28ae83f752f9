package gateway

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/service"
)

// writeCertificate writes a new certificate and its key into separate files.
func writeCertificate(t *testing.T, dir string, notAfter time.Time) *service.MQTT {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{NotAfter: notAfter, DNSNames: []string{"broker"}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	cfg := &service.MQTT{Listen: []string{":1883"}, Certificate: filepath.Join(dir, "server.crt"), Key: filepath.Join(dir, "server.key")}
	chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	if err := errors.Join(err, os.WriteFile(cfg.Certificate, chain[:len(chain)-1], 0o600), // without a final newline
		os.WriteFile(cfg.Key, append([]byte("\ufeff"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), 0o600)); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestEachHandshakeFailureHasItsCause(t *testing.T) {
	keys, err := openKeys(writeCertificate(t, t.TempDir(), time.Now().Add(time.Hour)))
	l, failed := net.Listen("tcp", "127.0.0.1:0")
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	defer l.Close()
	with := func(config *tls.Config) func(net.Conn) {
		config.ServerName = "broker"
		return func(c net.Conn) { tls.Client(c, config).Handshake() }
	}
	alert := func(code byte) func(net.Conn) { return func(c net.Conn) { c.Write([]byte{21, 3, 3, 0, 2, 2, code}) } }
	for want, client := range map[string]func(net.Conn){
		"supports only RSA":        with(&tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}}),
		"version is too old":       with(&tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}),
		"no elliptic curve":        with(&tls.Config{CurvePreferences: []tls.CurveID{tls.CurveP521}}),
		"rejected the server's":    with(&tls.Config{RootCAs: x509.NewCertPool()}),
		"not know the server's CA": alert(48), "for expired": alert(45), "not support the server's": alert(43), "sent an alert": alert(80),
		"closed the connection": func(net.Conn) {},
	} {
		go func() {
			if c, err := net.Dial("tcp", l.Addr().String()); err == nil {
				client(c)
				c.Close()
			}
		}()
		c, _ := l.Accept()
		err := tls.Server(c, &tls.Config{GetCertificate: keys.Certificate, CurvePreferences: []tls.CurveID{tls.X25519}}).Handshake()
		c.Close()
		if got := handshakeCause(err, false); !strings.Contains(got, want) {
			t.Errorf("%v has the cause %q, want %q", err, got, want)
		}
	}
}

func TestCertificateIsRenewedOnlyWithItsKey(t *testing.T) {
	now := time.Now()
	cfg, renewed := writeCertificate(t, t.TempDir(), now.Add(time.Hour)), writeCertificate(t, t.TempDir(), now.AddDate(1, 0, 0))
	keys, err := openKeys(cfg)
	if err != nil {
		t.Fatal(err)
	}
	want := func(at time.Time, codes ...doctor.Code) []doctor.Finding {
		t.Helper()
		keys.Refresh()
		found := certificateFindings(keys, at)
		for i := range max(len(codes), len(found)) {
			if len(found) != len(codes) || found[i].Code != codes[i] {
				t.Fatalf("got %v, want %v", found, codes)
			}
		}
		return found
	}
	if want(now, codeCertificateExpiring)[0].Grade != doctor.Note || want(now.Add(2*time.Hour), codeCertificateExpiring)[0].Grade != doctor.Bad {
		t.Error("only an expired certificate is bad")
	}
	os.Rename(renewed.Certificate, cfg.Certificate)
	want(now, codeCertificateInvalid, codeCertificateExpiring)
	if _, err := openKeys(cfg); err == nil || !strings.Contains(err.Error(), "server.key") {
		t.Errorf("a start with another certificate's key: %v", err)
	}
	os.Rename(renewed.Key, cfg.Key)
	want(now)
}
