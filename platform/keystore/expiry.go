package keystore

import (
	"crypto/x509"
	"time"
)

// Ends returns the earliest expiry time of the certificates in the key store, or zero if there are
// none.
func (k *Keys) Ends() (first time.Time) {
	for _, c := range k.Certificates() {
		for _, der := range c.Certificate {
			if one, err := x509.ParseCertificate(der); err == nil && (first.IsZero() || one.NotAfter.Before(first)) {
				first = one.NotAfter
			}
		}
	}
	return first
}
