package keystore

import (
	"crypto"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"

	"cairn/platform/pemtext"
)

// readPEM parses the certificates in a PEM file, and also the private keys if the caller asks for
// keys. It returns all certificates both as a key's chain and as trusted certificates; the caller
// uses whichever it needs.
func readPEM(data []byte, with secrets) (c contents, err error) {
	var blocks []*pem.Block
	var keys []crypto.PrivateKey
	blocks, c.skipped = pemtext.Decode(data)
	work, certificates := with.iterations, 0
	for _, b := range blocks {
		switch b.Type {
		case "CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE":
			certificates++
			if cert := c.parseCertificate(withoutTrailer(b.Bytes), fmt.Sprint(certificates)); cert != nil {
				c.trusted = append(c.trusted, cert)
			}
		case "PRIVATE KEY", "ENCRYPTED PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY", "DSA PRIVATE KEY", "OPENSSH PRIVATE KEY":
			if !with.keys {
				continue
			}
			key, err := parseKey(b, with.key, &work)
			if err != nil {
				return c, err
			}
			keys = append(keys, key)
		}
	}
	if len(c.trusted) == 0 {
		return c, noCertificate(blocks, c.skipped)
	}
	for _, key := range keys {
		c.addKey(key, c.trusted, fileOrder)
	}
	return c, nil
}

// withoutTrailer removes the trust settings that OpenSSL appends to a TRUSTED CERTIFICATE.
func withoutTrailer(der []byte) []byte {
	var first asn1.RawValue
	if _, err := asn1.Unmarshal(der, &first); err != nil {
		return der
	}
	return first.FullBytes
}

// noCertificate returns the error for a file without certificates. It explains the common mistakes.
func noCertificate(blocks []*pem.Block, damaged []error) error {
	if len(blocks)+len(damaged) == 0 {
		return ErrUnknownFormat
	}
	const problem = "no PEM certificate found"
	for _, b := range blocks {
		switch b.Type {
		case "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST":
			return errors.New(problem + ": the file contains a certificate signing request; use the certificate that the CA issued for that request")
		case "PKCS7":
			return errors.New(problem + ": the file contains a PKCS #7 bundle; convert it with openssl pkcs7 -print_certs")
		case "PRIVATE KEY", "ENCRYPTED PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY":
			return fmt.Errorf("%s: %w; append the certificate and its chain to the file", problem, ErrOnlyKey)
		}
	}
	return errors.New(problem)
}

func parseKey(b *pem.Block, password string, work *int) (crypto.PrivateKey, error) {
	switch {
	case b.Headers["DEK-Info"] != "":
		return nil, errors.New("the key uses insecure legacy PEM encryption: convert it with openssl pkcs8 -topk8")
	case b.Type == "DSA PRIVATE KEY", b.Type == "OPENSSH PRIVATE KEY":
		return nil, fmt.Errorf("a PEM block of type %s cannot be used for TLS: %s", b.Type, supportedKeys)
	case b.Type != "ENCRYPTED PRIVATE KEY":
		return parsePlainKey(b.Bytes)
	case password == "":
		return nil, fmt.Errorf("the key is encrypted, but %w", ErrNoPassword)
	}
	der, err := decryptKey(b.Bytes, password, work)
	if err != nil {
		return nil, err
	}
	return parsePlainKey(der)
}
