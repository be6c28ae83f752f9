package node

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/platform/keystore"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// brokersOver is an error where a client with that configuration of TLS is not served.
func brokersOver(t *testing.T, at net.Addr, cfg *tls.Config, options ...kgo.Opt) error {
	t.Helper()
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(at.String()), kgo.DialTLSConfig(cfg), kgo.RequestRetries(0))...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	got, err := kadm.NewClient(cl).ListBrokers(inTime(t))
	if err == nil && len(got) != 1 {
		err = errors.New("no broker is named")
	}
	return err
}

// A node without any file for TLS has a certificate that clients know by the cluster's authority, at
// each of its addresses. A user's certificate lets the user in, until there are others.
//
// Settings: listener.security.protocol.map, ssl.client.auth, ssl.enabled.protocols, ssl.cipher.suites.
func TestCertificatesOfTheCluster(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	for name, value := range map[string]string{
		"listeners": "SASL_SSL://127.0.0.1:0,MACHINES://127.0.0.1:0", "listener.security.protocol.map": "MACHINES:SSL", "ssl.client.auth": "required",
		"ssl.enabled.protocols": "TLSv1.2", "ssl.cipher.suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
	} {
		cfg.Kafka.Settings[name] = value
	}
	n := open(t, cfg)
	defer closeNode(t, n)
	if err := n.accounts.Users.Create(t.Context(), "anna", "correct horse", auth.Admin, false); err != nil {
		t.Fatal(err)
	}
	get := func(path string, body any, out any) []byte {
		t.Helper()
		method, text := http.MethodGet, []byte(nil)
		if body != nil {
			method = http.MethodPost
			text, _ = json.Marshal(body)
		}
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.Addresses()["http"].String()+path, bytes.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		r.SetBasicAuth("anna", "correct horse")
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		b, err := io.ReadAll(resp.Body)
		if err == nil && out != nil {
			err = json.Unmarshal(b, out)
		}
		if err != nil || resp.StatusCode/100 != 2 {
			t.Fatalf("%s: %d %s %v", path, resp.StatusCode, b, err)
		}
		return b
	}
	var anna, others api.UserCertificate
	get("/api/v1/users/anna/certificates", struct{}{}, &anna)
	trust := x509.NewCertPool()
	if authority := get("/ca.pem", nil, nil); !trust.AppendCertsFromPEM(authority) || string(authority) != anna.CA {
		t.Fatalf("%s", authority)
	}
	pair := func(c api.UserCertificate) tls.Certificate {
		out, err := tls.X509KeyPair([]byte(c.Key), []byte(c.Key))
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	machines, login := n.Addresses()[KafkaLogin+" machines"], n.Addresses()[KafkaLogin]
	if err := brokersOver(t, login, &tls.Config{RootCAs: trust}, kgo.SASL(scram.Auth{User: "anna", Pass: "correct horse"}.AsSha256Mechanism())); err != nil {
		t.Errorf("by a password: %v", err)
	}
	with := func(c api.UserCertificate) error {
		return brokersOver(t, machines, &tls.Config{RootCAs: trust, Certificates: []tls.Certificate{pair(c)}})
	}
	if err := with(anna); err != nil {
		t.Errorf("by a certificate: %v", err)
	}
	for name, cfg := range map[string]*tls.Config{
		"without a certificate": {RootCAs: trust}, "with TLS 1.3 alone": {RootCAs: trust, Certificates: []tls.Certificate{pair(anna)}, MinVersion: tls.VersionTLS13},
		"with another suite": {RootCAs: trust, Certificates: []tls.Certificate{pair(anna)}, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384}},
		"without trust":      {Certificates: []tls.Certificate{pair(anna)}},
	} {
		if brokersOver(t, machines, cfg) == nil {
			t.Errorf("%s a client is served", name)
		}
	}
	get("/api/v1/users/anna/certificates?revoke_others=true", struct{}{}, &others)
	if with(anna) == nil || with(others) != nil {
		t.Error("the certificate that was replaced still counts, or the new one does not")
	}
}

// Kafka's tools name other files with keys while a node runs. One that cannot be read is refused, and
// changes nothing.
func TestKeysChangeByKafkasTools(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Kafka.Settings["listeners"] = "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0"
	n := open(t, cfg)
	defer closeNode(t, n)
	stores, err := filepath.Abs("../../platform/keystore/testdata/")
	if err != nil {
		t.Fatal(err)
	}
	admin := kadm.NewClient(kafkaClient(t, n))
	set := func(value string) error {
		got, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "listener.name.ssl.ssl.keystore.location", Value: &value}}, 1)
		if err == nil {
			err = got[0].Err
		}
		return err
	}
	shown := func() string {
		c, err := tls.Dial("tcp", n.Addresses()["kafka ssl"].String(), &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // it looks at what is shown
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		return c.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	if err := set(filepath.Join(stores, "missing.pem")); err == nil || shown() != "cairn" {
		t.Errorf("a file that is not there: %v, and %s is shown", err, shown())
	}
	if err := set(filepath.Join(stores, "plain.pem")); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(timeout); shown() != "node-1"; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s is shown", shown())
		}
	}
	described, err := admin.DescribeBrokerConfigs(t.Context(), 1)
	if err != nil || !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == "listener.name.ssl.ssl.keystore.location" && strings.HasSuffix(c.MaybeValue(), "plain.pem")
	}) {
		t.Errorf("it is not shown: %v", err)
	}
}

// Key stores and trust stores are read as Kafka's settings name them. Who a client is by another
// authority's certificate follows from the rules. New files count without a restart.
//
// Settings: ssl.keystore.location, ssl.keystore.type, ssl.keystore.password, ssl.key.password,
// ssl.keystore.key, ssl.keystore.certificate.chain, ssl.truststore.location, ssl.truststore.type,
// ssl.truststore.password, ssl.truststore.certificates, ssl.principal.mapping.rules.
func TestKeysOfTheOperator(t *testing.T) {
	t.Parallel()
	const stores = "../../platform/keystore/testdata/"
	read := func(name string) string {
		b, err := os.ReadFile(stores + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	dir := t.TempDir()
	changing := filepath.Join(dir, "changing.pem")
	for from, to := range map[string]string{"plain.pem": changing, "node.jks": filepath.Join(dir, "node.jks"), "trust-new.p12": filepath.Join(dir, "trust.p12")} {
		if err := os.WriteFile(to, []byte(read(from)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	key, chain, _ := strings.Cut(read("plain.pem"), "-----END PRIVATE KEY-----")
	client, err := keystore.Source{Path: stores + "plain.pem"}.Certificates()
	if err != nil {
		t.Fatal(err)
	}
	trust := x509.NewCertPool()
	trust.AppendCertsFromPEM([]byte(read("ca.pem")))
	for name, c := range map[string]struct {
		settings map[string]string
		served   bool
	}{
		"JKS and PKCS12": {map[string]string{
			"ssl.keystore.location": filepath.Join(dir, "node.jks"), "ssl.keystore.type": "JKS", "ssl.keystore.password": "changeit", "ssl.key.password": "schlüssel",
			"ssl.truststore.location": filepath.Join(dir, "trust.p12"), "ssl.truststore.type": "PKCS12", "ssl.truststore.password": "changeit",
			"ssl.principal.mapping.rules": "RULE:^.*CN=([^,]*)$/$1/",
		}, true},
		"texts": {map[string]string{
			"ssl.keystore.key": key + "-----END PRIVATE KEY-----", "ssl.keystore.certificate.chain": chain, "ssl.keystore.type": "PEM",
			"ssl.truststore.certificates": read("ca.pem"), "ssl.truststore.type": "PEM",
		}, true},
		"a rule that is about nobody": {map[string]string{
			"ssl.keystore.location": changing, "ssl.truststore.certificates": read("ca.pem"), "ssl.principal.mapping.rules": "RULE:^CN=nobody$/x/",
		}, false},
		"no trust": {map[string]string{"ssl.keystore.location": changing}, false},
	} {
		cfg := testConfig(t.TempDir())
		cfg.Kafka.Settings["listeners"], cfg.Kafka.Settings["ssl.client.auth"] = "SSL://127.0.0.1:0", "required"
		for name, value := range c.settings {
			cfg.Kafka.Settings[name] = value
		}
		n := open(t, cfg)
		err := brokersOver(t, n.Addresses()[KafkaLogin], &tls.Config{RootCAs: trust, ServerName: "node-1", Certificates: client, InsecureSkipVerify: true}) //nolint:gosec // the store's certificate has no host name
		if (err == nil) != c.served {
			t.Errorf("%s: %v", name, err)
		}
		if name == "no trust" {
			shown := func() *x509.Certificate {
				c, err := tls.Dial("tcp", n.Addresses()[KafkaLogin].String(), &tls.Config{InsecureSkipVerify: true, Certificates: client, MaxVersion: tls.VersionTLS13}) //nolint:gosec // it looks at what is shown
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = c.Close() }()
				return c.ConnectionState().PeerCertificates[0]
			}
			was := shown()
			fresh, err := n.accounts.CA.Authority().User("other", "1")
			if err == nil {
				err = os.WriteFile(changing, fresh, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			for deadline := time.Now().Add(timeout); shown().Equal(was); time.Sleep(50 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatal("the new key is not shown")
				}
			}
		}
		closeNode(t, n)
	}
}
