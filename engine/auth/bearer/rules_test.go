package bearer

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"
)

// The expected results are those of Kafka's BrokerJwtValidator.
func TestAudiences(t *testing.T) {
	all, now := signers(t), time.Unix(1_800_000_000, 0)
	s := all[len(all)-1]
	keys := keysOf(t, s)
	expected, unset, unverified := Rules{Audiences: []string{"cairn"}, StrictAudience: true}, Rules{StrictAudience: true}, Rules{}
	for _, c := range []struct {
		aud                         any
		expected, unset, unverified bool
	}{
		{nil, false, true, true},
		{"cairn", true, false, true},
		{[]string{"payroll", "cairn"}, true, false, true},
		{"payroll", false, false, true},
		{"Cairn", false, false, true},
		{[]string{}, false, false, true},
		{7, false, false, false},
	} {
		claims := map[string]any{"sub": "anna", "iat": now.Unix(), "exp": now.Unix() + 60}
		if c.aud != nil {
			claims["aud"] = c.aud
		}
		token := s.sign(t, claims)
		for rules, want := range map[*Rules]bool{&expected: c.expected, &unset: c.unset, &unverified: c.unverified} {
			if _, _, err := keys.Check(token, *rules, now); (err == nil) != want {
				t.Errorf("aud %v with %+v: %v", c.aud, *rules, err)
			}
		}
	}
}

func TestKeySetsAsIssuersPublishThem(t *testing.T) {
	s, now := signers(t)[0], time.Unix(1_800_000_000, 0)
	token := s.sign(t, map[string]any{"sub": "anna", "iat": now.Unix(), "exp": now.Unix() + 60})
	modulus, _ := base64.RawURLEncoding.DecodeString(s.public["n"])
	for name, c := range map[string]struct {
		change map[string]any
		want   error
	}{
		"plain":                {nil, nil},
		"standard base64":      {map[string]any{"n": base64.StdEncoding.EncodeToString(append([]byte{0}, modulus...))}, nil},
		"a flawed x5c and x5t": {map[string]any{"x5c": []string{"AAAA"}, "x5t": "?"}, nil},
		"key_ops verify":       {map[string]any{"key_ops": []string{"verify"}, "kid": "1", "alg": "RS256"}, nil},
		"key_ops encrypt":      {map[string]any{"key_ops": []string{"encrypt"}}, ErrNoKeys},
		"for encryption":       {map[string]any{"use": "enc"}, ErrNoKeys},
		"another key ID":       {map[string]any{"kid": "2"}, ErrKey},
		"another algorithm":    {map[string]any{"alg": "PS256"}, ErrKey},
	} {
		key := map[string]any{"kty": "RSA", "n": s.public["n"], "e": "AQAB"}
		maps.Copy(key, c.change)
		// The unusable keys must not invalidate the set (RFC 7517, section 5).
		set, _ := json.Marshal(map[string]any{"keys": []any{
			map[string]any{"kty": "RSA", "n": text(modulus[:128]), "e": "AQAB"}, map[string]any{"kty": "EC", "crv": "secp256k1"},
			map[string]any{"kty": "RSA", "kid": 7}, "key", nil, key,
		}})
		keys, err := ParseKeys(set)
		if err == nil {
			_, _, err = keys.Check(token, Rules{}, now)
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if _, err := ParseKeys([]byte(`{"jwks_uri":"x"}`)); err == nil || errors.Is(err, ErrNoKeys) || !strings.Contains(err.Error(), "jwks_uri") {
		t.Errorf("a discovery document: %v", err)
	}
}

// No key set makes the RFC's token valid, because it has no iat claim. No token is valid for the
// RFC's key, whose private key the fuzzer does not have.
func FuzzKeysAndTokens(f *testing.F) {
	f.Add([]byte(rfcKeys), rfc)
	f.Fuzz(func(t *testing.T, set []byte, token string) {
		for _, c := range []struct{ set, token string }{{string(set), rfc}, {rfcKeys, token}} {
			keys, _ := ParseKeys([]byte(c.set))
			if name, _, err := keys.Check(c.token, Rules{}, time.Unix(1300819000, 0)); err == nil {
				t.Errorf("accepted as %q", name)
			}
		}
	})
}
