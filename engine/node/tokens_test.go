package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// issuer signs access tokens, and publishes its key.
type issuer struct {
	key *ecdsa.PrivateKey
	id  string
}

func newIssuer(t *testing.T, id string) *issuer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &issuer{key, id}
}

func (i *issuer) keys(t *testing.T) []byte {
	t.Helper()
	point, err := i.key.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(map[string]any{"keys": []any{map[string]string{
		"kty": "EC", "crv": "P-256", "kid": i.id, "x": base64.RawURLEncoding.EncodeToString(point[1:33]), "y": base64.RawURLEncoding.EncodeToString(point[33:]),
	}}})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (i *issuer) token(t *testing.T, claims map[string]any) string {
	t.Helper()
	head, _ := json.Marshal(map[string]string{"alg": "ES256", "kid": i.id})
	body, err := json.Marshal(claims)
	if err != nil {
		t.Fatal(err)
	}
	signed := base64.RawURLEncoding.EncodeToString(head) + "." + base64.RawURLEncoding.EncodeToString(body)
	sum := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, i.key, sum[:])
	if err != nil {
		t.Fatal(err)
	}
	signature := make([]byte, 64)
	r.FillBytes(signature[:32])
	s.FillBytes(signature[32:])
	return signed + "." + base64.RawURLEncoding.EncodeToString(signature)
}

// A client with an access token is let in as the one that the token names, if the token is of the
// right issuer, for this audience and of this time. New keys of the issuer count without a restart.
//
// Settings: sasl.oauthbearer.clock.skew.seconds, sasl.oauthbearer.expected.audience,
// sasl.oauthbearer.expected.issuer, sasl.oauthbearer.jwks.endpoint.refresh.ms,
// sasl.oauthbearer.jwks.endpoint.url, sasl.oauthbearer.sub.claim.name.
func TestAccessTokens(t *testing.T) {
	t.Parallel()
	first, second := newIssuer(t, "1"), newIssuer(t, "2")
	var published atomic.Pointer[issuer]
	published.Store(first)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(published.Load().keys(t)) }))
	defer web.Close()
	cfg := testConfig(t.TempDir())
	cfg.ClockTrusted = true
	for name, value := range map[string]string{
		"listeners": loginAnywhere, "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": web.URL,
		"sasl.oauthbearer.jwks.endpoint.refresh.ms": "1000", "sasl.oauthbearer.expected.issuer": "login", "sasl.oauthbearer.expected.audience": "shop,lab",
		"sasl.oauthbearer.sub.claim.name": "who", "sasl.oauthbearer.clock.skew.seconds": "100",
	} {
		cfg.Kafka.Settings[name] = value
	}
	n := open(t, cfg)
	defer closeNode(t, n)
	with := func(i *issuer, change map[string]any) error {
		now := time.Now().Unix()
		claims := map[string]any{"who": "anna", "iss": "login", "aud": "lab", "iat": now, "exp": now + 60}
		for name, value := range change {
			claims[name] = value
		}
		_, err := brokersSeen(t, n.Addresses()[KafkaLogin], oauth.Auth{Token: i.token(t, claims)}.AsMechanism())
		return err
	}
	now := time.Now().Unix()
	for name, c := range map[string]struct {
		change map[string]any
		ok     bool
	}{
		"right": {nil, true}, "just over": {map[string]any{"exp": now - 50}, true}, "over": {map[string]any{"exp": now - 200}, false},
		"of another issuer": {map[string]any{"iss": "x"}, false}, "for others": {map[string]any{"aud": "x"}, false}, "of nobody": {map[string]any{"who": ""}, false},
	} {
		if err := with(first, c.change); (err == nil) != c.ok {
			t.Errorf("a token that is %s: %v", name, err)
		}
	}
	if with(second, nil) == nil {
		t.Error("a key that is not published counts")
	}
	published.Store(second)
	for deadline := time.Now().Add(timeout); with(second, nil) != nil; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the new key does not count")
		}
	}
	if with(first, nil) == nil {
		t.Error("the old key still counts")
	}
}
