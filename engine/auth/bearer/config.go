package bearer

import "time"

// Config is a listener's configuration for validating OAuth access tokens.
type Config struct {
	Keys    string // URL of the issuer's JWKS: file, http or https
	Refresh time.Duration
	Rules   Rules
	// Backoff is the delay after a failure to load the JWKS. It doubles up to BackoffMax.
	Backoff, BackoffMax time.Duration
	// AnyIssuer means that the operator has deliberately left the iss claim unchecked.
	AnyIssuer bool
	// These fields name the trust store for the issuer's HTTPS server: a file with its password, or
	// PEM text. If they are empty, the public root CAs are trusted.
	TrustPath, TrustPassword, TrustPEM string
}
