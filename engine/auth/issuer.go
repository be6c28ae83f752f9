package auth

// issuerKey is the key in User.config for the fingerprint of the next CA, if that CA has signed a
// certificate for the user during the overlap of a CA rotation.
const issuerKey = "issuer"

// Issuer returns the fingerprint of the CA that last signed a certificate for the user during the
// overlap of a CA rotation, or "" if there was none. It shows which users still need a new
// certificate, and has no effect on authentication.
func (u User) Issuer() string { return u.config[issuerKey] }

// WithIssuer returns a copy of the user with a new value for Issuer.
func (u User) WithIssuer(fingerprint string) User { return u.with(issuerKey, fingerprint) }

// CertifiedBy returns a copy of the client that remains valid only as long as the cluster CA with
// the given fingerprint does (see Users.ValidCA). An empty fingerprint sets no such condition.
func (c Client) CertifiedBy(fingerprint string) Client {
	c.issuer = fingerprint
	return c
}

// issuerRetired reports whether the client presented a certificate from a cluster CA that has since
// been replaced.
func (u *Users) issuerRetired(c Client) bool {
	return c.issuer != "" && u.ValidCA != nil && !u.ValidCA(c.issuer)
}
