// Package signing signs EFI executables for Secure Boot, and writes the files with which firmware
// enrols the owner's key. One key serves as platform key (PK), key exchange key (KEK) and signing
// key (db). The package starts no goroutine and does no I/O.
package signing

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"cairn/platform/plaintext"
)

// The UEFI specification requires firmware to support only keyBits. Most also supports keyBitsMax.
const (
	keyBits    = 2048
	keyBitsMax = 4096
)

// Key is a private key with its certificate.
type Key struct {
	private     *rsa.PrivateKey
	Certificate *x509.Certificate
}

// Generate returns a new key and its self-signed certificate in PEM format. The name appears in the
// firmware's menus.
func Generate(name string, now time.Time) ([]byte, error) {
	private, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.AddDate(0, 0, -1), NotAfter: now.AddDate(100, 0, 0),
		BasicConstraintsValid: true, IsCA: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, err
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...), nil
}

// Parse finds a private key and its certificate in the contents of files. The key must be in PEM
// format. The certificate may also be a file of its own in DER format.
func Parse(files ...[]byte) (k Key, err error) {
	var certificates []*x509.Certificate
	for _, block := range blocks(files) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			k.private, err = parsePrivate(block)
		} else if block.Type == "CERTIFICATE" {
			var c *x509.Certificate
			c, err = x509.ParseCertificate(block.Bytes)
			certificates = append(certificates, c)
		}
		if err != nil {
			return Key{}, err
		}
	}
	if k.private == nil {
		return Key{}, errors.New("found no private key in PEM format; `cairn-image secure-boot-key FILE` creates one")
	}
	if len(certificates) == 0 {
		return Key{}, errors.New("found no certificate; if it is in another file, add --certificate FILE")
	}
	for _, k.Certificate = range certificates {
		if k.private.PublicKey.Equal(k.Certificate.PublicKey) {
			return k, nil
		}
	}
	return Key{}, fmt.Errorf("the certificate %q belongs to another key", k.Certificate.Subject)
}

func blocks(files [][]byte) (all []*pem.Block) {
	for _, file := range files {
		if _, err := x509.ParseCertificate(file); err == nil {
			all = append(all, &pem.Block{Type: "CERTIFICATE", Bytes: file})
			continue
		}
		text, _ := plaintext.Decode(file)
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			all = append(all, block)
		}
	}
	return all
}

func parsePrivate(block *pem.Block) (*rsa.PrivateKey, error) {
	if strings.Contains(block.Type+block.Headers["Proc-Type"], "ENCRYPTED") {
		return nil, errors.New("the private key is encrypted; decrypt it with `openssl pkey`")
	}
	key, err := x509.ParsePKCS1PrivateKey(block.Bytes)
	if err != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes) // nil after an error
		var ok bool
		if key, ok = parsed.(*rsa.PrivateKey); !ok {
			return nil, errors.New("not an RSA key, which firmware requires; the key that signs updates cannot be used for Secure Boot")
		}
	}
	if bits := key.N.BitLen(); bits < keyBits || bits > keyBitsMax {
		return nil, fmt.Errorf("the RSA key has %d bits, but firmware requires %d to %d", bits, keyBits, keyBitsMax)
	}
	return key, nil
}
