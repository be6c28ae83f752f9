package oauth

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/auth/bearer"
	"cairn/engine/kafka/settings"
)

var encode = base64.RawURLEncoding.EncodeToString

// signer is the private key of an issuer.
type signer ed25519.PrivateKey

func newSigner(seed byte) signer {
	return signer(ed25519.NewKeyFromSeed(append(make([]byte, 31), seed)))
}

func (s signer) jwks() string {
	return fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, encode(s[ed25519.SeedSize:]))
}

// token returns a valid token. The argument has further claims, each followed by a comma.
func (s signer) token(claims string) string {
	now := time.Now().Unix()
	text := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(fmt.Appendf(nil, `{%s"sub":"anna","iat":%d,"exp":%d}`, claims, now, now+60))
	return text + "." + encode(ed25519.Sign(ed25519.PrivateKey(s), []byte(text)))
}

// start starts the Issuer of a listener with the given JWKS URL, and names and values of settings.
func start(t *testing.T, url string, more ...string) *Issuer {
	t.Helper()
	values := map[string]string{"sasl.oauthbearer.jwks.endpoint.url": url, "sasl.oauthbearer.allow.unverified.issuer": "true"}
	for i := 0; i < len(more); i += 2 {
		values[more[i]] = more[i+1]
	}
	cfg, err := settings.Listener{Name: "OUT"}.TokensOf(values)
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := New("OUT", cfg, Deps{Now: func() (time.Time, bool) { return time.Now(), true }, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	issuer.Start(t.Context())
	return issuer
}

func (i *Issuer) accepts(token string) bool {
	_, _, err := i.CheckToken(token)
	return err == nil
}

// expect checks that the failures and the warnings contain the given texts. "" means none.
func expect(t *testing.T, i *Issuer, failure, warning string) {
	t.Helper()
	failures, warnings := i.Problems()
	for _, c := range [][2]string{{strings.Join(failures, "\n"), failure}, {strings.Join(warnings, "\n"), warning}} {
		if !strings.Contains(c[0], c[1]) || c[1] == "" && c[0] != "" {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const anyAudience = "sasl.oauthbearer.allow.unverified.audience"

// Settings: sasl.oauthbearer.allow.unverified.audience, sasl.oauthbearer.allow.unverified.issuer.
func TestMissingAudienceAndIssuer(t *testing.T) {
	s := newSigner(1)
	url := "file://" + write(t, filepath.Join(t.TempDir(), "keys.json"), "\ufeff"+s.jwks())
	payroll := s.token(`"aud":"payroll",`)

	i := start(t, url)
	expect(t, i, "", anyAudience)
	if !i.accepts(s.token("")) || i.accepts(newSigner(2).token(`"aud":"payroll",`)) {
		t.Error("a token without an audience must be accepted, and one of another issuer rejected")
	}
	expect(t, i, "", anyAudience) // a forged token does not raise an alarm
	if _, _, err := i.CheckToken(payroll); !errors.Is(err, bearer.ErrNoExpectedAudience) {
		t.Errorf("a token for another service: %v", err)
	}
	expect(t, i, "set sasl.oauthbearer.expected.audience", "")

	if i = start(t, url, anyAudience, "true"); !i.accepts(payroll) {
		t.Error("the setting does not restore the old rule")
	}
	expect(t, i, "", "")
	if start(t, url, anyAudience, "true", "listener.name.out.oauthbearer.sasl.oauthbearer.expected.audience", "cairn").accepts(payroll) {
		t.Error("an expected audience must be checked in any case")
	}
	expect(t, start(t, url, anyAudience, "true", "sasl.oauthbearer.allow.unverified.issuer", "false"), "", "iss claim")
}

// Settings: sasl.oauthbearer.jwks.endpoint.retry.backoff.ms,
// sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms.
func TestKeysAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second, path := newSigner(1), newSigner(2), filepath.Join(t.TempDir(), "keys.json")
		i := start(t, "file://"+path, anyAudience, "true",
			"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", "1000", "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "3000")
		after := func(d time.Duration, wantFirst, wantSecond bool) {
			t.Helper()
			time.Sleep(d) // virtual time
			synctest.Wait()
			if a, b := i.accepts(first.token("")), i.accepts(second.token("")); a != wantFirst || b != wantSecond {
				t.Errorf("accepted: %v and %v", a, b)
			}
		}
		after(3*time.Second, false, false) // attempts at 0, 1 and 3 s
		expect(t, i, "no such file", "")
		write(t, path, first.jwks())
		after(3*time.Second-time.Millisecond, false, false)
		after(time.Millisecond, true, false)
		expect(t, i, "", "")

		write(t, path, "<html>")
		after(fileInterval, true, false)
		expect(t, i, "", "the previous keys stay in use")
		write(t, path, second.jwks())
		after(time.Second, false, true)

		write(t, path, `{"keys":[]}`)
		after(fileInterval, false, false)
		expect(t, i, "no supported signing key", "")
	})
}

// Settings: cairn.oauthbearer.truststore.certificates, cairn.oauthbearer.truststore.location,
// cairn.oauthbearer.truststore.password.
func TestIssuerWithAPrivateCA(t *testing.T) {
	s := newSigner(1)
	serve := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, s.jwks()) })
	plain := httptest.NewServer(serve)
	defer plain.Close()
	routes := http.NewServeMux()
	routes.Handle("/keys", serve)
	routes.Handle("/downgrade", http.RedirectHandler(plain.URL, http.StatusFound))
	server := httptest.NewUnstartedServer(routes)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	const inline, location = "cairn.oauthbearer.truststore.certificates", "cairn.oauthbearer.truststore.location"

	expect(t, start(t, server.URL+"/keys", anyAudience, "true"), location, "")
	for setting, value := range map[string]string{inline: ca, location: write(t, filepath.Join(t.TempDir(), "ca.pem"), ca)} {
		if !start(t, server.URL+"/keys", setting, value).accepts(s.token("")) {
			t.Errorf("%s has no effect", setting)
		}
	}
	expect(t, start(t, server.URL+"/downgrade", inline, ca, anyAudience, "true"), "does not use HTTPS", "")
	expect(t, start(t, strings.Replace(server.URL, "//", "//u:secret@", 1), inline, ca, anyAudience, "true"), "//u:xxxxx@", "")
	const otherCA = "../../../platform/keystore/testdata/trust-new.p12"
	expect(t, start(t, server.URL+"/keys", location, otherCA, "cairn.oauthbearer.truststore.password", "changeit", anyAudience, "true"), "unknown authority", "")
	if _, err := Check("OUT", bearer.Config{Keys: server.URL, TrustPath: otherCA}); err == nil || !strings.Contains(err.Error(), otherCA) {
		t.Errorf("a trust store without its password: %v", err)
	}
}

func TestEmbeddedRootsReplaceMissingOnes(t *testing.T) {
	embedded := publicRoots(x509.NewCertPool())
	if n := len(embedded.Subjects()); n < 50 || !embedded.Equal(publicRoots(nil)) { //nolint:staticcheck // it is not the system pool
		t.Errorf("%d embedded roots", n)
	}
	system := x509.NewCertPool()
	system.AddCert(&x509.Certificate{Raw: []byte("own")})
	if publicRoots(system) != system {
		t.Error("the system's roots are not preferred")
	}
}
