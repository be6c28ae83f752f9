package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"
)

// contents are the entries of a store.
type contents struct {
	keys    []tls.Certificate
	trusted []*x509.Certificate
	// skipped describes the entries that cannot be used. They do not make the whole store
	// unusable: a large trust store often has a CA that only Java can parse.
	skipped []error
}

// parseCertificate parses a certificate. If that fails, it records the certificate as skipped and
// returns nil. The name identifies the certificate in messages.
func (c *contents) parseCertificate(der []byte, name string) *x509.Certificate {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		c.skipped = append(c.skipped, fmt.Errorf("certificate %s cannot be parsed: %w", name, err))
		return nil
	}
	return cert
}

// chainFunc selects the certificates that a server sends, starting with its own.
type chainFunc func(leaf *x509.Certificate, all []*x509.Certificate) []*x509.Certificate

// addKey adds a private key with the certificate that matches it, and that certificate's chain.
func (c *contents) addKey(key crypto.PrivateKey, certs []*x509.Certificate, chain chainFunc) {
	i := slices.IndexFunc(certs, func(cert *x509.Certificate) bool { return matches(key, cert) })
	if i < 0 {
		c.skipped = append(c.skipped, ErrKeyMismatch)
		return
	}
	pair := tls.Certificate{PrivateKey: key, Leaf: certs[i]}
	for _, cert := range chain(certs[i], certs) {
		pair.Certificate = append(pair.Certificate, cert.Raw)
	}
	c.keys = append(c.keys, pair)
}

func matches(key crypto.PrivateKey, cert *x509.Certificate) bool {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return false
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(cert.PublicKey)
}

// fileOrder is the chainFunc for formats that store a chain. It keeps all certificates, in order.
func fileOrder(leaf *x509.Certificate, all []*x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{leaf}
	for _, cert := range all {
		if !slices.ContainsFunc(chain, cert.Equal) {
			chain = append(chain, cert)
		}
	}
	return chain
}

// issuerOrder is the chainFunc for PKCS12, which stores an unordered set of certificates.
func issuerOrder(leaf *x509.Certificate, all []*x509.Certificate) (chain []*x509.Certificate) {
	for cert := leaf; cert != nil && !slices.ContainsFunc(chain, cert.Equal); cert = issuer(cert, all) {
		chain = append(chain, cert)
	}
	return chain
}

// issuer searches a list for the issuer of a certificate. It returns nil if the certificate is
// self-signed or its issuer is not in the list. Among certificates with the issuer's name, it
// prefers one that verifies the signature. It does not require that, because Go cannot verify every
// signature that clients can, such as those with SHA-1.
func issuer(of *x509.Certificate, among []*x509.Certificate) (found *x509.Certificate) {
	if bytes.Equal(of.RawIssuer, of.RawSubject) {
		return nil
	}
	for _, c := range among {
		if bytes.Equal(of.RawIssuer, c.RawSubject) && (found == nil || of.CheckSignatureFrom(found) != nil) {
			found = c
		}
	}
	return found
}

const supportedKeys = "use an RSA key, an EC key on P-256, P-384 or P-521, or an Ed25519 key"

// unsupportedKeys names the key algorithms that Java reads and crypto/tls cannot use, by OID.
var unsupportedKeys = map[string]string{
	"1.2.840.10040.4.1": "a DSA key", "1.2.840.113549.1.1.10": "an RSASSA-PSS key", "1.3.101.113": "an Ed448 key",
	"1.2.840.10045.2.1": "an EC key on an unsupported curve",
}

// parsePlainKey parses an unencrypted key in the format of PKCS #8, PKCS #1 or SEC 1. It tries all
// three, because PEM labels are often wrong. Its error deliberately contains no part of the key.
func parsePlainKey(der []byte) (crypto.PrivateKey, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	var info struct {
		Version   int
		Algorithm pkix.AlgorithmIdentifier
	}
	if unmarshal(der, &info) == nil && unsupportedKeys[info.Algorithm.Algorithm.String()] != "" {
		return nil, fmt.Errorf("the private key is %s: %s", unsupportedKeys[info.Algorithm.Algorithm.String()], supportedKeys)
	}
	return nil, errors.New("the private key is corrupt or of an unsupported type: " + supportedKeys)
}
