package outbound_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/platform/clock"
)

// selfSigned returns a certificate for the name "server" and its key, as PEM text.
func selfSigned(t *testing.T) (certificate, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"server"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(err, keyErr); err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

// handshake returns the errors of both sides.
func handshake(client, server *tls.Config) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	served := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err == nil {
			defer c.Close()
			err = tls.Server(c, server).Handshake()
		}
		served <- err
	}()
	c, err := tls.Dial("tcp", l.Addr().String(), client)
	if err != nil {
		return err
	}
	defer c.Close()
	return <-served
}

func TestACertificateWithOnlyACommonNameIsExplained(t *testing.T) {
	err := outbound.Remote{}.ExplainTLS(x509.HostnameError{Certificate: &x509.Certificate{}, Host: "server"})
	if !strings.Contains(err.Error(), "subject alternative name") {
		t.Error(err)
	}
}

func TestTLS(t *testing.T) {
	const trusted, chain, key, identify = "ssl.truststore.certificates", "ssl.keystore.certificate.chain", "ssl.keystore.key", "ssl.endpoint.identification.algorithm"
	serverCert, serverKey := selfSigned(t)
	clientCert, clientKey := selfSigned(t)
	clientType := settings.Schema{Settings: outbound.ClientTLSSettings(), Validate: outbound.ValidateTLS}
	serverType := settings.Schema{Settings: outbound.ServerTLSSettings(), Validate: outbound.ValidateTLS}
	server, err := remote(t, serverType, map[string]string{chain: serverCert, key: serverKey, trusted: clientCert, "ssl.client.auth": "required"}).ServerTLS(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		host, ca, identify, want string
		anonymous, wrongClock    bool
	}{
		{host: "server", ca: serverCert, want: "<nil>"},
		{host: "server", ca: "\ufeff" + strings.ReplaceAll(serverCert, "\n", "\r\n"), want: "<nil>"},
		{host: "other", ca: serverCert, want: "connect with a name"},
		{host: "other", ca: serverCert, identify: "none", want: "<nil>"},
		{host: "other", ca: clientCert, identify: "none", want: trusted},
		{host: "server", want: trusted},
		{host: "server", ca: serverCert, anonymous: true, want: "didn't provide a certificate"},
		{host: "server", ca: serverCert, wrongClock: true, want: "clock shows 1970-01-01"},
	} {
		values := map[string]string{trusted: c.ca, identify: c.identify}
		if !c.anonymous {
			values[chain], values[key] = clientCert, clientKey
		}
		env := remote(t, clientType, values)
		if c.wrongClock {
			env.Clock = clock.NewVirtual(time.Unix(60, 0))
		}
		client, err := env.ClientTLS()
		if err == nil {
			client.ServerName = c.host
			err = env.ExplainTLS(handshake(client, server))
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
	for setting, values := range map[string]map[string]string{
		trusted: {trusted: "/etc/ca.pem"}, chain: {key: serverKey}, key: {key: clientKey, chain: serverCert}, "ssl.client.auth": {"ssl.client.auth": "required"},
	} {
		if _, err := serverType.Parse(values, false); len(settings.SettingErrors(err)) != 1 || settings.SettingErrors(err)[0].Setting != setting {
			t.Errorf("got %v, want an error about %s", err, setting)
		}
	}
}

func remote(t *testing.T, schema settings.Schema, values map[string]string) outbound.Remote {
	config, err := schema.Parse(values, false)
	if err != nil {
		t.Fatal(err)
	}
	return outbound.Remote{Config: config, Clock: clock.System(), Log: slog.New(slog.DiscardHandler), Dial: new(net.Dialer).DialContext}
}
