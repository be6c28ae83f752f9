package uplink_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/outbound/peertest"
	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

const secret = "correct horse:&"

// selfSigned returns a certificate for 127.0.0.1 and its key, as PEM text.
func selfSigned(t *testing.T, name string) (certificate, key string) {
	private := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{{127, 0, 0, 1}},
	}
	der := must(x509.CreateCertificate(rand.Reader, template, template, private.Public(), private))(t)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(private))(t)}))
}

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(0, os.WriteFile(path, []byte(content), 0o600))(t)
	return path
}

// startIssuer returns the URL of a token endpoint for the client shop, and a file with its keys.
func startIssuer(t *testing.T, certificate, key string) (url, keys string) {
	private := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: private, KeyID: "1"}}, nil))(t)
	claims := fmt.Sprintf(`{"sub":"shop","iss":"login","aud":"center","iat":%d,"exp":%d}`, time.Now().Unix(), time.Now().Add(time.Hour).Unix())
	token := must(must(signer.Sign([]byte(claims)))(t).CompactSerialize())(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id, password, _ := r.BasicAuth(); id != "shop" || password != "correct+horse%3A%26" || r.FormValue("grant_type") != "client_credentials" || r.FormValue("scope") != "kafka" {
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"access_token":%q,"expires_in":"3600"}`, token)
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair([]byte(certificate), []byte(key)))(t)}}
	server.StartTLS()
	t.Cleanup(server.Close)
	set := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: private.Public(), KeyID: "1"}}}
	return server.URL, writeFile(t, string(must(json.Marshal(set))(t)))
}

func with(base keyValues, pairs ...string) keyValues {
	all := maps.Clone(base)
	for i := 0; i < len(pairs); i += 2 {
		all[pairs[i]] = pairs[i+1]
	}
	return all
}

func failuresOf(checks []task.Check) (text string) {
	for _, c := range checks {
		if c.Err != nil {
			text += c.Name + ": " + c.Err.Error() + "\n"
		}
	}
	return text
}

// Each mechanism delivers to a center whose ACLs grant the site nothing but Write.
func TestLogins(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	serverCertificate, serverKey := selfSigned(t, "center")
	clientCertificate, clientKey := selfSigned(t, "shop")
	tokenURL, keys := startIssuer(t, serverCertificate, serverKey)
	unauthenticatedURL, _ := startIssuer(t, serverCertificate, serverKey)
	edge := connecttest.Start(t, connecttest.Options{})
	center := connecttest.Start(t, connecttest.Options{Configure: func(_ int, cfg *node.Config, _ *node.Deps) {
		maps.Copy(cfg.Kafka.Settings, keyValues{
			"listeners":               "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0",
			"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "listener.name.ssl.ssl.client.auth": "required",
			"ssl.keystore.location": writeFile(t, serverKey+serverCertificate), "ssl.truststore.location": writeFile(t, clientCertificate),
			"sasl.oauthbearer.jwks.endpoint.url": "file://" + keys, "sasl.oauthbearer.expected.issuer": "login", "sasl.oauthbearer.expected.audience": "center",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
		})
	}})
	admin := kafkaOf(t, center).admin
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		users := []kadm.UpsertSCRAM{{User: "shop", Mechanism: mechanism, Iterations: 4096, Password: secret}}
		must(0, must(admin.AlterUserSCRAMs(t.Context(), nil, users))(t).Error())(t)
	}
	must(admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:shop", "User:CN=shop").AllowHosts().Topics("shop7.").
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpWrite)))(t)

	trusting := keyValues{"ssl.truststore.certificates": serverCertificate}
	sasl := with(trusting, "bootstrap.servers", center.Address(1, node.KafkaLogin), "security.protocol", "SASL_SSL")
	user := with(sasl, "sasl.username", "shop", "sasl.password", secret, "sasl.mechanism", "SCRAM-SHA-512")
	oauth := with(sasl, "sasl.mechanism", "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url", tokenURL, "sasl.oauthbearer.scope", "kafka",
		"sasl.oauthbearer.client.credentials.client.id", "shop", "sasl.oauthbearer.client.credentials.client.secret", secret)
	anonymous := with(trusting, "bootstrap.servers", center.Address(1, node.KafkaLogin+" ssl"), "security.protocol", "SSL")

	for name, login := range map[string]keyValues{
		"plain": with(user, "sasl.mechanism", "PLAIN"), "scram256": with(user, "sasl.mechanism", "SCRAM-SHA-256"), "scram512": user, "oauth": oauth,
		"mtls": with(anonymous, "ssl.keystore.certificate.chain", clientCertificate, "ssl.keystore.key", clientKey),
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, edge, center)
			s.edge.create(s.topic, 1)
			s.edge.produce(s.topic, "a", "b")
			if got := failuresOf(s.typ.Test(t.Context(), s.env(login))); !strings.Contains(got, "create topic "+s.target) {
				t.Errorf("without the topic, the test reports %q", got)
			}
			s.center.create(s.target, 1)
			if got := failuresOf(s.typ.Test(t.Context(), s.env(login))); got != "" {
				t.Errorf("the test reports %s", got)
			}
			s.start(nil, login).await(sent(2))
			s.center.want(s.target, "a", "b")
		})
	}

	for _, scheme := range []string{"http", "socks5"} {
		t.Run(scheme, func(t *testing.T) {
			s, proxy := newScene(t, edge, center), peertest.Proxy(t, scheme, "shop", secret)
			login := with(oauth, "proxy.url", proxy.URL, "proxy.username", "shop", "proxy.password", secret)
			s.edge.create(s.topic, 1)
			s.center.create(s.target, 1)
			s.edge.produce(s.topic, "a")
			if got := failuresOf(s.typ.Test(t.Context(), s.env(login))); got != "" || proxy.Tunnels.Load() != 2 {
				t.Errorf("the test reports %q, with %d tunnels for the broker and the issuer", got, proxy.Tunnels.Load())
			}
			l := s.start(nil, with(login, "proxy.password", "wrong"))
			l.await(reports("through proxy"))
			s.start(l.shutDown(), login).await(sent(1))
			s.center.want(s.target, "a")
		})
	}

	for name, c := range map[string]struct {
		login keyValues
		clock clock.Clock
		want  string
	}{
		"password":    {login: with(user, "sasl.password", "wrong "+secret), want: "authenticate with SCRAM-SHA-512: SASL_AUTHENTICATION_FAILED"},
		"secret":      {login: with(oauth, "sasl.oauthbearer.client.credentials.client.secret", "wrong "+secret), want: `401 and error "invalid_client"`},
		"issuer":      {login: with(oauth, "sasl.oauthbearer.token.endpoint.url", unauthenticatedURL), want: "the broker refuses the token"},
		"certificate": {login: anonymous, want: "client certificate"},
		"authority":   {login: with(user, "ssl.truststore.certificates", clientCertificate), want: "put the server's CA certificate into"},
		"clock":       {login: user, clock: clock.NewVirtual(time.UnixMilli(0)), want: "this node's clock shows 1970"},
		"no-tls":      {login: keyValues{"bootstrap.servers": sasl["bootstrap.servers"]}, want: "security.protocol"},
		"no-login":    {login: with(anonymous, "bootstrap.servers", sasl["bootstrap.servers"]), want: "sasl.mechanism"},
		"permission":  {login: with(user, "site", "shop8"), want: "write to topic shop8.permission"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, edge, center)
			if c.clock != nil {
				s.clock = c.clock
			}
			s.edge.create(s.topic, 1)
			s.edge.produce(s.topic, "a")
			tested := failuresOf(s.typ.Test(t.Context(), s.env(c.login)))
			st := s.start(nil, c.login).await(reports(c.want))
			if !strings.Contains(tested, c.want) || strings.Contains(fmt.Sprint(tested, st), secret) || !st.findings[0].Bad {
				t.Errorf("the test reports %q, and the status %+v", tested, st)
			}
		})
	}
}
