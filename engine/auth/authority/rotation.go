package authority

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"strings"
)

// A CA is replaced either at once or with an overlap. During an overlap, an Authority consists of
// the current CA and the next CA:
//
//   - The current CA signs the nodes' certificates, so clients that trust only that CA keep working.
//   - The next CA signs new user certificates, so they stay valid after the overlap.
//   - User certificates of both CAs are accepted, and clients are told to trust both CAs.
//
// The CAs do not cross-sign. If the next CA certified the current key, anyone who had stolen that
// key could impersonate a node even to clients that trust only the next CA. The other direction
// would violate the current CA's path length constraint of 0.

// successorMark separates the name of the cluster's first CA from the suffix of a later CA.
const successorMark = " rotation "

// Successor creates a CA with a new key, to replace a. Its name is unique, because TLS libraries
// look up CAs and select client certificates by the CA's name.
func (a *Authority) Successor() (*Authority, error) {
	return New(firstName(a.certificate.Subject.CommonName) + successorMark + rand.Text()[:8])
}

// firstName returns the name of the cluster's first CA, given the name of any of its CAs.
func firstName(name string) string {
	first, _, _ := strings.Cut(name, successorMark)
	return first
}

// Name returns the common name of the current CA. No other CA has it.
func (a *Authority) Name() string { return a.certificate.Subject.CommonName }

// Related reports whether a name is that of a former, the current or the next CA of this cluster.
func (a *Authority) Related(name string) bool { return firstName(name) == firstName(a.Name()) }

// WithNext returns the current CA of a in an overlap with next, or alone if next is nil.
func (a *Authority) WithNext(next *Authority) *Authority {
	with := *a
	with.next = next
	return &with
}

// Next returns the CA that replaces the current CA when the overlap ends. It returns nil if there is
// no overlap.
func (a *Authority) Next() *Authority { return a.next }

// IsSuccessor reports whether the current CA has replaced an earlier CA.
func (a *Authority) IsSuccessor() bool {
	return strings.Contains(a.certificate.Subject.CommonName, successorMark)
}

// Fingerprint returns the SHA-256 fingerprint of the current CA's certificate, in the format of
// `openssl x509 -fingerprint -sha256` and keytool.
func (a *Authority) Fingerprint() string { return a.fingerprint }

func fingerprintOf(c *x509.Certificate) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(c.Raw)), " ", ":")
}

// Includes reports whether a fingerprint belongs to the current CA or to the next CA.
func (a *Authority) Includes(fingerprint string) bool {
	return a.fingerprint == fingerprint || a.next != nil && a.next.fingerprint == fingerprint
}

// all returns the current CA, followed by the next CA during an overlap.
func (a *Authority) all() []*Authority {
	if a.next == nil {
		return []*Authority{a}
	}
	return []*Authority{a, a.next}
}

// namesRetiredCA reports whether the issuer name in c is that of an earlier CA of this cluster, or of
// the next CA of a canceled overlap. It does not verify the signature.
func (a *Authority) namesRetiredCA(c *x509.Certificate) bool {
	name := c.Issuer.CommonName
	for _, ca := range a.all() {
		if name == ca.certificate.Subject.CommonName {
			return false
		}
	}
	return firstName(name) == firstName(a.certificate.Subject.CommonName)
}
