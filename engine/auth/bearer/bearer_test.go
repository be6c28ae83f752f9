package bearer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// The key and the token of RFC 7515, A.3 (ES256), whose claims are of 2011.
const (
	rfcKeys = `{"keys":[{"kty":"EC","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU","y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}]}`
	rfc     = "eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ." +
		"DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q"
)

func TestTokenOfTheRFC(t *testing.T) {
	keys, err := ParseKeys([]byte(rfcKeys))
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := keys.Check(rfc, Rules{}, time.Unix(1300819000, 0)); err == nil || !strings.Contains(err.Error(), "has no iat claim") {
		t.Errorf("%v: its signature is right, and it has no iat", err)
	}
	if _, _, err := keys.Check(rfc[:len(rfc)-3]+"AAA", Rules{}, time.Unix(1300819000, 0)); !errors.Is(err, ErrKey) {
		t.Errorf("another signature: %v", err)
	}
}

// signer makes tokens by one algorithm.
type signer struct {
	algorithm string
	key       crypto.Signer
	public    map[string]string
}

func text(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

func signers(t *testing.T) (list []signer) {
	t.Helper()
	r, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	for _, alg := range []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"} {
		list = append(list, signer{alg, r, map[string]string{"kty": "RSA", "n": text(r.N.Bytes()), "e": "AQAB", "use": "sig"}})
	}
	for alg, curve := range map[string]elliptic.Curve{"ES256": elliptic.P256(), "ES384": elliptic.P384(), "ES512": elliptic.P521()} {
		k, err := ecdsa.GenerateKey(curve, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		point, err := k.PublicKey.Bytes()
		if err != nil {
			t.Fatal(err)
		}
		half := len(point) / 2
		list = append(list, signer{alg, k, map[string]string{"kty": "EC", "crv": curve.Params().Name, "x": text(point[1 : 1+half]), "y": text(point[1+half:])}})
	}
	public, ed, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return append(list, signer{"EdDSA", ed, map[string]string{"kty": "OKP", "crv": "Ed25519", "x": text(public)}})
}

func (s signer) sign(t *testing.T, claims map[string]any) string {
	t.Helper()
	body, err := json.Marshal(claims)
	if err != nil {
		t.Fatal(err)
	}
	signed := text([]byte(fmt.Sprintf(`{"alg":%q,"kid":"1","typ":"JWT"}`, s.algorithm))) + "." + text(body)
	hash := map[string]crypto.Hash{"256": crypto.SHA256, "384": crypto.SHA384, "512": crypto.SHA512}[s.algorithm[2:]]
	sum := []byte(signed)
	if hash != 0 {
		h := hash.New()
		h.Write(sum)
		sum = h.Sum(nil)
	}
	var signature []byte
	switch k := s.key.(type) {
	case *ecdsa.PrivateKey:
		size := (k.Curve.Params().BitSize + 7) / 8
		a, b, err := ecdsa.Sign(rand.Reader, k, sum)
		if err != nil {
			t.Fatal(err)
		}
		signature = make([]byte, 2*size)
		a.FillBytes(signature[:size])
		b.FillBytes(signature[size:])
	case *rsa.PrivateKey:
		if s.algorithm[0] == 'P' {
			signature, err = rsa.SignPSS(rand.Reader, k, hash, sum, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash})
		} else {
			signature, err = rsa.SignPKCS1v15(nil, k, hash, sum)
		}
	default:
		signature, err = s.key.Sign(nil, sum, hash)
	}
	if err != nil {
		t.Fatal(err)
	}
	return signed + "." + text(signature)
}

func keysOf(t *testing.T, s signer) Keys {
	t.Helper()
	set, err := json.Marshal(map[string]any{"keys": []any{s.public, map[string]string{"kty": "oct", "k": "c2VjcmV0"}}})
	if err != nil {
		t.Fatal(err)
	}
	keys, err := ParseKeys(set)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestEveryAlgorithm(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	all := signers(t)
	for i, s := range all {
		token := s.sign(t, map[string]any{"sub": "anna", "iat": now.Unix(), "exp": now.Unix() + 60})
		name, ends, err := keysOf(t, s).Check(token, Rules{}, now)
		if err != nil || name != "anna" || !ends.Equal(now.Add(time.Minute)) {
			t.Errorf("%s: %q %v %v", s.algorithm, name, ends, err)
		}
		for j, other := range all {
			if _, _, err := keysOf(t, other).Check(token, Rules{}, now); i != j && other.key != s.key && !errors.Is(err, ErrKey) {
				t.Errorf("%s by a key for %s: %v", s.algorithm, other.algorithm, err)
			}
		}
	}
}

func TestClaims(t *testing.T) {
	s, now := signers(t)[0], time.Unix(1_800_000_000, 0)
	keys := keysOf(t, s)
	rules := Rules{Audiences: []string{"shop", "lab"}, Issuer: "https://login.example", Skew: 30 * time.Second}
	good := func() map[string]any {
		return map[string]any{"sub": "anna", "iat": now.Unix(), "exp": now.Unix() + 60, "iss": "https://login.example", "aud": []string{"x", "lab"}, "mail": "a@b.example"}
	}
	for name, change := range map[string]func(map[string]any){
		"":                              func(map[string]any) {},
		"token is expired":              func(c map[string]any) { c["exp"] = now.Unix() - 31 },
		"has no exp claim":              func(c map[string]any) { delete(c, "exp") },
		"issued in the future":          func(c map[string]any) { c["iat"] = now.Unix() + 31 },
		"not valid yet":                 func(c map[string]any) { c["nbf"] = now.Unix() + 31 },
		"unexpected issuer":             func(c map[string]any) { c["iss"] = "https://login.example/" },
		"unexpected audience":           func(c map[string]any) { c["aud"] = "x" },
		"no user name in its sub claim": func(c map[string]any) { c["sub"] = 7 },
	} {
		claims := good()
		change(claims)
		who, _, err := keys.Check(s.sign(t, claims), rules, now)
		if (err == nil) != (name == "") || err != nil && !strings.Contains(err.Error(), name) || err == nil && who != "anna" {
			t.Errorf("%q: %q %v", name, who, err)
		}
	}
	late := good()
	late["exp"] = now.Unix() - 29
	if _, _, err := keys.Check(s.sign(t, late), rules, now); err != nil {
		t.Errorf("within the skew: %v", err)
	}
	if who, _, err := keys.Check(s.sign(t, good()), Rules{Subject: "mail"}, now); who != "a@b.example" || err != nil {
		t.Errorf("%q %v", who, err)
	}
}

// Tokens that say themselves how little is to be checked.
func TestTokensThatLie(t *testing.T) {
	s, now := signers(t)[0], time.Unix(1_800_000_000, 0)
	keys := keysOf(t, s)
	body := text([]byte(fmt.Sprintf(`{"sub":"anna","iat":%d,"exp":%d}`, now.Unix(), now.Unix()+60)))
	shared := text([]byte(`{"alg":"HS256"}`)) + "." + body
	mac := hmac.New(sha256.New, []byte("secret"))
	mac.Write([]byte(shared))
	for _, token := range []string{
		"", ".", "..", text([]byte(`{"alg":"none"}`)) + "." + body + ".", text([]byte(`{}`)) + "." + body + ".",
		shared + "." + text(mac.Sum(nil)), text([]byte(`{"alg":"RS256","crit":["x"]}`)) + "." + body + ".AA", strings.Repeat("a", TokenBytesMax+1),
	} {
		if who, _, err := keys.Check(token, Rules{}, now); err == nil {
			t.Errorf("%.40q is %q", token, who)
		}
	}
	for _, set := range []string{"", "{}", `{"keys":[]}`, `{"keys":[{"kty":"RSA","n":"AQAB","e":"AQAB"}]}`, `{"keys":[{"kty":"EC","crv":"P-256","x":"AA","y":"AA"}]}`, `{"keys":[{"kty":"oct","k":"AA"}]}`} {
		if _, err := ParseKeys([]byte(set)); err == nil {
			t.Errorf("%s is a set of keys", set)
		}
	}
}
