package bearer

import (
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// Limits on the key set that an issuer publishes.
const (
	KeysBytesMax = 1 << 20 // size of a JWKS document
	keysMax      = 256
	rsaBitsMin   = 2048 // required by RFC 7518, section 3.3
	rsaBitsMax   = 8192 // larger keys are slow to verify
)

// ErrNoKeys means that a JWKS is well-formed, but has no key that can verify a token.
var ErrNoKeys = errors.New("the JWKS contains no supported signing key")

// Keys holds the public keys that verify an issuer's tokens.
type Keys struct{ list []jose.JSONWebKey }

// ParseKeys parses a JSON Web Key Set (JWKS). As RFC 7517, section 5, recommends, it skips keys that
// are malformed, too weak, of an unknown type, or not meant for signatures. If no key remains, the
// error wraps ErrNoKeys.
func ParseKeys(text []byte) (k Keys, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if len(text) > KeysBytesMax {
		return k, fmt.Errorf("the JWKS is larger than the limit of %d bytes", KeysBytesMax)
	}
	if err := json.Unmarshal(text, &set); err != nil {
		return k, fmt.Errorf("the JWKS is not valid JSON: %w", err)
	}
	if set.Keys == nil {
		return k, errors.New(`the document has no "keys" array, so it is not a JWKS: in an OpenID Connect discovery document, jwks_uri is the URL of the JWKS`)
	}
	noKeys := ErrNoKeys
	for i, entry := range set.Keys {
		key, err := parseKey(entry)
		if err != nil && i == 0 {
			noKeys = fmt.Errorf("%w (first key: %w)", ErrNoKeys, err)
		}
		if err == nil && len(k.list) < keysMax {
			k.list = append(k.list, key)
		}
	}
	if len(k.list) == 0 {
		return k, noKeys
	}
	return k, nil
}

// publicMembers are the members of a JWK that verification needs. go-jose would reject a key for a
// flaw in another member, such as x5c or x5t, and Kafka accepts such keys.
type publicMembers struct {
	Type       string   `json:"kty"`
	ID         string   `json:"kid,omitempty"`
	Use        string   `json:"use,omitempty"`
	Operations []string `json:"key_ops,omitempty"`
	Algorithm  string   `json:"alg,omitempty"`
	Curve      string   `json:"crv,omitempty"`
	N          string   `json:"n,omitempty"`
	E          string   `json:"e,omitempty"`
	X          string   `json:"x,omitempty"`
	Y          string   `json:"y,omitempty"`
}

// toBase64URL converts standard base64, which some issuers use in keys and Kafka accepts.
var toBase64URL = strings.NewReplacer("+", "-", "/", "_", "=", "")

// parseKey parses one JWK. It returns an error unless the key is suitable for verifying tokens.
func parseKey(entry []byte) (key jose.JSONWebKey, err error) {
	var m publicMembers
	if err := json.Unmarshal(entry, &m); err != nil {
		return key, err
	}
	if m.Use != "" && m.Use != "sig" || m.Operations != nil && !slices.Contains(m.Operations, "verify") {
		return key, errors.New("the key is not meant for verifying signatures")
	}
	if m.Type != "RSA" && m.Type != "EC" && m.Type != "OKP" {
		return key, fmt.Errorf("the key type %.20q is not supported", m.Type)
	}
	for _, number := range []*string{&m.N, &m.E, &m.X, &m.Y} {
		*number = toBase64URL.Replace(*number)
	}
	entry, _ = json.Marshal(m) // encoding strings cannot fail
	if err := key.UnmarshalJSON(entry); err != nil {
		return key, err
	}
	if r, ok := key.Key.(*rsa.PublicKey); ok && (r.N.BitLen() < rsaBitsMin || r.N.BitLen() > rsaBitsMax || r.E < 3) {
		return key, fmt.Errorf("the RSA key has %d bits (want %d to %d) or an invalid exponent", r.N.BitLen(), rsaBitsMin, rsaBitsMax)
	}
	return key, nil
}
