// Package signing signs EFI executables for Secure Boot, and writes the files with which firmware
// enrols the owner's key. One key serves as platform key (PK), key exchange key (KEK) and signing
// key (db). The package starts no goroutine and does no I/O.
package signing

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"cairn/platform/appliance/bundle"
	"cairn/platform/keystore"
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

// File is the content of a file, and its name for messages.
type File struct {
	Name    string
	Content []byte
}

var errNotRSA = errors.New("not an RSA key, which firmware requires; the key that signs updates cannot be used for Secure Boot")

// Parse reads a private key in PEM, DER or PKCS #12 format. The key's certificate is in the same
// file, or else in a PEM or DER file of its own. Without such a file, certificate is the zero File.
func Parse(key, certificate File, password string) (Key, error) {
	store, err := join(key, certificate)
	if err != nil {
		return Key{}, err
	}
	store.Password = password
	pairs, err := store.Certificates()
	switch {
	case errors.Is(err, keystore.ErrNoPassword):
		return Key{}, fmt.Errorf("%s is encrypted: add --password-file FILE", key.Name)
	case errors.Is(err, keystore.ErrUnknownFormat):
		return Key{}, fmt.Errorf("%s has no private key in PEM, DER or PKCS #12 format; `cairn-image secure-boot-key FILE` creates one", key.Name)
	case errors.Is(err, keystore.ErrOnlyKey) && certificate.Name == "":
		return Key{}, fmt.Errorf("%s has no certificate; if that is in another file, add --certificate FILE", key.Name)
	case errors.Is(err, keystore.ErrKeyMismatch):
		return Key{}, fmt.Errorf("%s: no certificate matches the private key in %s", cmp.Or(certificate.Name, key.Name), key.Name)
	case err != nil && strings.Contains(store.Content, "OPENSSH PRIVATE KEY"):
		return Key{}, fmt.Errorf("%s is an OpenSSH key; `cairn-image secure-boot-key FILE` creates a key for Secure Boot", key.Name)
	case err != nil:
		return Key{}, err
	case len(pairs) > 1:
		return Key{}, fmt.Errorf("%s has %d keys, want one", key.Name, len(pairs))
	}
	private, ok := pairs[0].PrivateKey.(*rsa.PrivateKey)
	if !ok {
		return Key{}, fmt.Errorf("%s: %w", key.Name, errNotRSA)
	}
	if bits := private.N.BitLen(); bits < keyBits || bits > keyBitsMax {
		return Key{}, fmt.Errorf("%s: the RSA key has %d bits, but firmware requires %d to %d", key.Name, bits, keyBits, keyBitsMax)
	}
	return Key{private, pairs[0].Leaf}, nil
}

// join returns one store with the key and the certificate.
func join(key, certificate File) (store keystore.Source, _ error) {
	for _, f := range []File{key, certificate} {
		if f.Name != "" && len(f.Content) == 0 {
			return store, fmt.Errorf("%s is empty", f.Name)
		}
	}
	if _, err := bundle.ParseSigner(key.Content); err == nil {
		return store, fmt.Errorf("%s: %w", key.Name, errNotRSA)
	}
	content := plaintext.Decode(key.Content)
	_, notPKCS1 := x509.ParsePKCS1PrivateKey(content)
	if _, notPKCS8 := x509.ParsePKCS8PrivateKey(content); notPKCS1 == nil || notPKCS8 == nil {
		content = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: content})
	}
	store = keystore.Source{Path: key.Name, Content: string(content)}
	if certificate.Name == "" || !strings.Contains(store.Content, "BEGIN") { // PKCS #12 has its own certificate
		return store, nil
	}
	all, err := keystore.Source{Path: certificate.Name, Content: string(certificate.Content)}.Trusted()
	for _, c := range all {
		store.Content += "\n" + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
	}
	return store, err
}
