// Package bearer validates the access tokens (JWTs) with which OAuth clients log in.
//
// A token is a JWS in compact serialization (RFC 7515) with JSON claims (RFC 7519). It must be
// signed by a key in the issuer's key set (RFC 7517). Unsigned tokens and tokens signed with a
// shared secret are always rejected. go-jose parses keys and tokens, and verifies signatures. The
// rules for claims are those of Kafka's BrokerJwtValidator.
//
// The package is pure: the caller supplies the current time and the keys.
//
//   - keys.go: the issuer's public keys (JWKS)
//   - token.go: validation of the signature and the claims
package bearer
