package bearer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
)

// Limits on the key set that an issuer publishes.
const (
	KeysBytesMax = 1 << 20 // size of a JWKS document
	keysMax      = 256
	rsaBitsMin   = 2048 // required by RFC 7518, section 3.3
	rsaBitsMax   = 8192 // larger keys are slow to verify
)

// Keys holds the public keys that verify an issuer's tokens.
type Keys struct{ list []key }

type key struct {
	id, algorithm string // empty if the JWK does not specify it
	public        crypto.PublicKey
}

// ParseKeys parses a JSON Web Key Set (JWKS). It skips keys that are not for signatures and keys of
// unknown types.
func ParseKeys(text []byte) (k Keys, err error) {
	var set struct {
		Keys []struct {
			Kind  string `json:"kty"`
			ID    string `json:"kid"`
			Use   string `json:"use"`
			Alg   string `json:"alg"`
			N, E  string
			Curve string `json:"crv"`
			X, Y  string
		} `json:"keys"`
	}
	if len(text) > KeysBytesMax {
		return k, fmt.Errorf("the JWKS has %d bytes; the maximum is %d", len(text), KeysBytesMax)
	}
	if err := json.Unmarshal(text, &set); err != nil {
		return k, fmt.Errorf("the JWKS is not valid JSON: %w", err)
	}
	for _, j := range set.Keys {
		if j.Use != "" && j.Use != "sig" || len(k.list) == keysMax {
			continue
		}
		var public crypto.PublicKey
		var err error
		switch j.Kind {
		case "RSA":
			public, err = rsaKey(j.N, j.E)
		case "EC":
			public, err = curveKey(j.Curve, j.X, j.Y)
		case "OKP":
			if x, xerr := decode(j.X); j.Curve == "Ed25519" && xerr == nil && len(x) == ed25519.PublicKeySize {
				public = ed25519.PublicKey(x)
			}
		}
		if err != nil {
			return Keys{}, fmt.Errorf("key %q: %w", j.ID, err)
		}
		if public != nil {
			k.list = append(k.list, key{j.ID, j.Alg, public})
		}
	}
	if len(k.list) == 0 {
		return k, errors.New("the JWKS contains no supported signing key")
	}
	return k, nil
}

func decode(text string) ([]byte, error) { return base64.RawURLEncoding.DecodeString(text) }

func rsaKey(modulus, exponent string) (crypto.PublicKey, error) {
	n, nerr := decode(modulus)
	e, eerr := decode(exponent)
	if err := errors.Join(nerr, eerr); err != nil {
		return nil, err
	}
	k := &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: int(new(big.Int).SetBytes(e).Int64())}
	if bits := k.N.BitLen(); bits < rsaBitsMin || bits > rsaBitsMax || k.E < 3 || len(e) > 4 {
		return nil, fmt.Errorf("the RSA key has %d bits (want %d to %d) or an invalid exponent", bits, rsaBitsMin, rsaBitsMax)
	}
	return k, nil
}

func curveKey(name, x, y string) (crypto.PublicKey, error) {
	curve := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}[name]
	if curve == nil {
		return nil, nil
	}
	size := (curve.Params().BitSize + 7) / 8
	xs, xerr := decode(x)
	ys, yerr := decode(y)
	if err := errors.Join(xerr, yerr); err != nil {
		return nil, err
	}
	if len(xs) != size || len(ys) != size {
		return nil, fmt.Errorf("the %s key has coordinates of the wrong size (%d and %d bytes)", name, len(xs), len(ys))
	}
	return ecdsa.ParseUncompressedPublicKey(curve, append(append([]byte{4}, xs...), ys...))
}
