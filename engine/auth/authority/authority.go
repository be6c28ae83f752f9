package authority

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"strings"
	"time"
)

// The validity period of every certificate covers any time that a clock may show, because a machine
// without a clock battery boots in 1970, and no operator is on site to renew certificates. The end
// date is RFC 5280's value for "no expiration" (section 4.1.2.5). Client certificates are revoked
// instead: by deleting the user, or by changing the id that the user's certificates must contain
// (auth.User.Certificate).
var (
	always  = time.Unix(0, 0)
	forever = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// Authority is a cluster's certificate authority (CA). During the overlap of a rotation, it also
// holds the next CA (see rotation.go). It is immutable, and safe for concurrent use.
type Authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	fingerprint string
	next        *Authority // nil outside an overlap; never has a next CA itself
}

// New creates a CA with a new key. name becomes the common name of the CA certificate.
func New(name string) (*Authority, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := create(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &Authority{certificate: certificate, key: key, fingerprint: fingerprintOf(certificate)}, nil
}

// newKey generates a P-256 key. Every TLS library of the last ten years supports that curve, and it
// is fast on small machines.
func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func create(template, issuer *x509.Certificate, key crypto.PublicKey, signer crypto.Signer) ([]byte, error) {
	template.NotBefore, template.NotAfter = always, forever
	var err error
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return nil, err
	}
	return x509.CreateCertificate(rand.Reader, template, issuer, key, signer)
}

const (
	blockCertificate = "CERTIFICATE"
	blockKey         = "PRIVATE KEY"
	// nextPrefix starts the block types of the next CA. Earlier releases ignore those blocks.
	nextPrefix = "NEXT "
)

// Parse parses the output of Text.
func Parse(text []byte) (*Authority, error) {
	a, err := parseBlocks(text, "")
	if err == nil && bytes.Contains(text, []byte("-----BEGIN "+nextPrefix)) {
		a.next, err = parseBlocks(text, nextPrefix)
	}
	if err != nil {
		return nil, err
	}
	return a, nil
}

// parseBlocks parses one CA from the PEM blocks whose types start with prefix.
func parseBlocks(text []byte, prefix string) (*Authority, error) {
	a := new(Authority)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch block.Type {
		case prefix + blockCertificate:
			certificate, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, fmt.Errorf("parse the certificate of the cluster CA: %w", err)
			}
			a.certificate, a.fingerprint = certificate, fingerprintOf(certificate)
		case prefix + blockKey:
			key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
			if err != nil {
				return nil, errors.New("the private key of the cluster CA is malformed") // omit the cause: it may quote the key
			}
			a.key, _ = key.(*ecdsa.PrivateKey)
		}
	}
	if a.certificate == nil || !a.certificate.IsCA || a.key == nil || !a.key.PublicKey.Equal(a.certificate.PublicKey) {
		return nil, errors.New("the cluster CA is incomplete: it needs a CA certificate and the matching private key")
	}
	return a, nil
}

// Text returns the private keys and certificates of the current and the next CA as PEM. The result
// is secret: it allows impersonating any node or user.
func (a *Authority) Text() (text []byte, err error) {
	prefix := ""
	for _, ca := range a.all() {
		key, err := x509.MarshalPKCS8PrivateKey(ca.key)
		if err != nil {
			return nil, err
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: prefix + blockKey, Bytes: key})...)
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: prefix + blockCertificate, Bytes: ca.certificate.Raw})...)
		prefix = nextPrefix
	}
	return text, nil
}

func keyText(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: der}), err
}

func certificateText(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: blockCertificate, Bytes: der})
}

// Certificate returns the CA certificate as PEM, for clients to trust. During an overlap, the
// certificate of the next CA follows.
func (a *Authority) Certificate() (text []byte) {
	for _, ca := range a.all() {
		text = append(text, certificateText(ca.certificate.Raw)...)
	}
	return text
}

// userURIPrefix starts the URI SAN of a client certificate. The rest of the URI is a random id,
// which must match the id stored with the user. The certificate of a deleted user is therefore not
// valid for a new user of the same name.
const userURIPrefix = "urn:cairn:user:"

// User generates a private key and a client certificate for a user, as PEM. The certificate
// contains the given id, and is accepted only while the user's record has the same id
// (auth.User.Certificate). During an overlap, the next CA signs the certificate.
func (a *Authority) User(name, id string) ([]byte, error) {
	if a.next != nil {
		return a.next.User(name, id)
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	uri, err := url.Parse(userURIPrefix + id)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, URIs: []*url.URL{uri},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := create(template, a.certificate, key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	text, err := keyText(key)
	return append(text, certificateText(der)...), err
}

// Signed reports whether c is a user certificate signed by the current or the next CA. If so, it
// returns the user's name and certificate id.
func (a *Authority) Signed(c *x509.Certificate) (name, id string, ok bool) {
	if a.signerOf(c) == "" {
		return "", "", false
	}
	return userOf(c)
}

// signerOf returns the fingerprint of the current or the next CA if that CA has signed c, and ""
// otherwise.
func (a *Authority) signerOf(c *x509.Certificate) string {
	for _, ca := range a.all() {
		if bytes.Equal(c.RawIssuer, ca.certificate.RawSubject) && c.CheckSignatureFrom(ca.certificate) == nil {
			return ca.fingerprint
		}
	}
	return ""
}

// userOf returns the user's name and certificate id in c. It does not verify the signature.
func userOf(c *x509.Certificate) (name, id string, ok bool) {
	for _, u := range c.URIs {
		if id, ok = strings.CutPrefix(u.String(), userURIPrefix); ok {
			return c.Subject.CommonName, id, true
		}
	}
	return "", "", false
}
