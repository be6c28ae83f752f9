package bearer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	_ "crypto/sha256" // registers what algorithms names
	_ "crypto/sha512"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"
)

// Rules are the requirements on a token's claims.
type Rules struct {
	Audiences []string      // aud must contain one of these; nil accepts any
	Issuer    string        // required iss; empty accepts any
	Skew      time.Duration // tolerated clock skew between issuer and node
	Subject   string        // the claim that holds the user name; empty means sub
}

// TokenBytesMax is the maximum size of a token.
const TokenBytesMax = 16 << 10

// Errors of Check. If Check returns ErrKey, reloading the key set may help, because the issuer may
// have rotated its keys.
var (
	ErrKey       = errors.New("no key in the issuer's JWKS verifies the token's signature")
	errMalformed = errors.New("token is not a well-formed signed JWT")
)

// algorithms maps the supported alg header values to their hashes (RFC 7518, section 3.1; RFC
// 8037).
var algorithms = map[string]crypto.Hash{
	"RS256": crypto.SHA256, "RS384": crypto.SHA384, "RS512": crypto.SHA512, "PS256": crypto.SHA256, "PS384": crypto.SHA384, "PS512": crypto.SHA512,
	"ES256": crypto.SHA256, "ES384": crypto.SHA384, "ES512": crypto.SHA512, "EdDSA": 0,
}

// Check validates a token and returns its user name and expiry time. Errors never contain any part
// of the token.
func (k Keys) Check(token string, r Rules, now time.Time) (name string, ends time.Time, err error) {
	f := strings.Split(token, ".")
	if len(token) > TokenBytesMax || len(f) != 3 {
		return "", ends, errMalformed
	}
	var head struct {
		Alg  string          `json:"alg"`
		ID   string          `json:"kid"`
		Crit json.RawMessage `json:"crit"`
	}
	text, err := decode(f[0])
	if err != nil || json.Unmarshal(text, &head) != nil || head.Crit != nil {
		return "", ends, errMalformed
	}
	hash, known := algorithms[head.Alg]
	if !known {
		return "", ends, errors.New("token is signed with an unsupported algorithm")
	}
	signature, serr := decode(f[2])
	body, berr := decode(f[1])
	if serr != nil || berr != nil {
		return "", ends, errMalformed
	}
	signed := []byte(token[:len(f[0])+1+len(f[1])])
	if !slices.ContainsFunc(k.list, func(c key) bool {
		return (head.ID == "" || c.id == "" || c.id == head.ID) && (c.algorithm == "" || c.algorithm == head.Alg) && verify(c.public, head.Alg, hash, signed, signature)
	}) {
		return "", ends, ErrKey
	}
	return r.checkClaims(body, now)
}

func verify(public crypto.PublicKey, algorithm string, hash crypto.Hash, signed, signature []byte) bool {
	sum := signed
	if hash != 0 {
		h := hash.New()
		h.Write(signed)
		sum = h.Sum(nil)
	}
	switch public := public.(type) {
	case *rsa.PublicKey:
		switch algorithm[:2] {
		case "RS":
			return rsa.VerifyPKCS1v15(public, hash, sum, signature) == nil
		case "PS":
			return rsa.VerifyPSS(public, hash, sum, signature, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash}) == nil
		}
	case *ecdsa.PublicKey:
		size := (public.Curve.Params().BitSize + 7) / 8
		fits := map[string]int{"ES256": 32, "ES384": 48, "ES512": 66}[algorithm] == size
		return fits && len(signature) == 2*size &&
			ecdsa.Verify(public, sum, new(big.Int).SetBytes(signature[:size]), new(big.Int).SetBytes(signature[size:]))
	case ed25519.PublicKey:
		return algorithm == "EdDSA" && ed25519.Verify(public, signed, signature)
	}
	return false
}

// checkClaims validates the claims as Kafka does (ValidatorAccessTokenValidator).
func (r Rules) checkClaims(body []byte, now time.Time) (name string, ends time.Time, err error) {
	var claims map[string]any
	if json.Unmarshal(body, &claims) != nil {
		return "", ends, errMalformed
	}
	at := func(claim string) (time.Time, bool) {
		seconds, ok := claims[claim].(float64)
		return time.Unix(int64(min(max(seconds, 0), 1<<40)), 0), ok
	}
	ends, has := at("exp")
	if !has || now.After(ends.Add(r.Skew)) {
		return "", ends, errors.New("token is expired or has no exp claim")
	}
	if made, has := at("iat"); !has || now.Add(r.Skew).Before(made) {
		return "", ends, errors.New("token was issued in the future or has no iat claim")
	}
	if from, has := at("nbf"); has && now.Add(r.Skew).Before(from) {
		return "", ends, errors.New("token is not valid yet (nbf claim)")
	}
	if issuer, _ := claims["iss"].(string); r.Issuer != "" && issuer != r.Issuer {
		return "", ends, errors.New("token has an unexpected issuer (iss claim)")
	}
	if r.Audiences != nil && !slices.ContainsFunc(texts(claims["aud"]), func(a string) bool { return slices.Contains(r.Audiences, a) }) {
		return "", ends, errors.New("token has an unexpected audience (aud claim)")
	}
	subject := r.Subject
	if subject == "" {
		subject = "sub"
	}
	if name, _ = claims[subject].(string); strings.TrimSpace(name) == "" {
		return "", ends, fmt.Errorf("token has no user name in its %s claim", subject)
	}
	return strings.TrimSpace(name), ends.Add(r.Skew), nil
}

// texts returns the values of a claim that is a string or an array of strings.
func texts(claim any) (list []string) {
	switch c := claim.(type) {
	case string:
		return []string{c}
	case []any:
		for _, one := range c {
			if text, ok := one.(string); ok {
				list = append(list, text)
			}
		}
	}
	return list
}
