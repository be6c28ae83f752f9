package bearer

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json" // case-sensitive, and rejects duplicate claims
	"github.com/go-jose/go-jose/v4/jwt"
)

// Rules are the requirements on a token's claims.
type Rules struct {
	Audiences []string      // aud must contain one of these; for nil, see StrictAudience
	Issuer    string        // required iss; empty accepts any
	Skew      time.Duration // tolerated clock skew between issuer and node
	Subject   string        // the claim that holds the user name; empty means sub
	// StrictAudience applies if Audiences is nil. If it is true, a token that has an aud claim is
	// rejected, as RFC 7519, section 4.1.3, requires. If it is false, any audience is accepted.
	StrictAudience bool
}

// TokenBytesMax is the maximum size of a token.
const TokenBytesMax = 16 << 10

// Errors of Check. If Check returns ErrKey, reloading the key set may help, because the issuer may
// have rotated its keys.
var (
	ErrKey                = errors.New("no key in the issuer's JWKS verifies the token's signature")
	ErrNoExpectedAudience = errors.New("token has an aud claim, but sasl.oauthbearer.expected.audience is not set")
	errMalformed          = errors.New("token is not a well-formed signed JWT")
)

// signatureAlgorithms are the accepted values of the alg header (RFC 7518, section 3.1; RFC 8037).
var signatureAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Check validates a token and returns its user name and expiry time. Errors never contain any part
// of the token.
func (k Keys) Check(token string, r Rules, now time.Time) (name string, ends time.Time, err error) {
	if len(token) > TokenBytesMax {
		return "", ends, fmt.Errorf("token is larger than the limit of %d bytes", TokenBytesMax)
	}
	signed, err := jose.ParseSignedCompact(token, signatureAlgorithms)
	if _, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return "", ends, errors.New("token is signed with an unsupported algorithm")
	}
	if err != nil {
		return "", ends, errMalformed
	}
	header := signed.Signatures[0].Protected
	if _, critical := header.ExtraHeaders["crit"]; critical { // no JWS extension applies to a JWT
		return "", ends, errMalformed
	}
	for _, key := range k.list {
		if header.KeyID != "" && key.KeyID != "" && key.KeyID != header.KeyID || key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if body, err := signed.Verify(key.Key); err == nil {
			return r.checkClaims(body, now)
		}
	}
	return "", ends, ErrKey
}

// checkClaims validates the claims of a token whose signature has been verified.
func (r Rules) checkClaims(body []byte, now time.Time) (name string, ends time.Time, err error) {
	var all map[string]any
	var claims struct {
		Expiry    *float64 `json:"exp"`
		IssuedAt  *float64 `json:"iat"`
		NotBefore *float64 `json:"nbf"`
		// A pointer distinguishes an empty list from a missing claim.
		Audience *jwt.Audience `json:"aud"`
	}
	if json.Unmarshal(body, &all) != nil || json.Unmarshal(body, &claims) != nil {
		return "", ends, errMalformed
	}
	switch issuer, _ := all["iss"].(string); {
	case claims.Expiry == nil || now.After(timeOf(*claims.Expiry).Add(r.Skew)):
		return "", ends, errors.New("token is expired or has no exp claim")
	case claims.IssuedAt == nil || now.Add(r.Skew).Before(timeOf(*claims.IssuedAt)):
		return "", ends, errors.New("token was issued in the future or has no iat claim")
	case claims.NotBefore != nil && now.Add(r.Skew).Before(timeOf(*claims.NotBefore)):
		return "", ends, errors.New("token is not valid yet (nbf claim)")
	case r.Issuer != "" && issuer != r.Issuer:
		return "", ends, errors.New("token has an unexpected issuer (iss claim)")
	case r.Audiences != nil && (claims.Audience == nil || !slices.ContainsFunc(r.Audiences, claims.Audience.Contains)):
		return "", ends, errors.New("token has an unexpected audience (aud claim)")
	case r.Audiences == nil && r.StrictAudience && claims.Audience != nil:
		return "", ends, ErrNoExpectedAudience
	}
	subject := r.Subject
	if subject == "" {
		subject = "sub"
	}
	if name, _ = all[subject].(string); strings.TrimSpace(name) == "" {
		return "", ends, fmt.Errorf("token has no user name in its %s claim", subject)
	}
	return strings.TrimSpace(name), timeOf(*claims.Expiry).Add(r.Skew), nil
}

// timeOf converts seconds since 1970. It clamps values that time.Time cannot represent.
func timeOf(seconds float64) time.Time { return time.Unix(int64(min(max(seconds, 0), 1<<40)), 0) }
