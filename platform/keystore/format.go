package keystore

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// errPassword means that the password is wrong or the file is corrupt. The two cases cannot be
// distinguished.
var errPassword = errors.New("the password is wrong, or the file is corrupt")

// ErrNoPassword means that a store or a key is encrypted, and that the Source has no password.
var ErrNoPassword = errors.New("no password is configured")

// ErrUnknownFormat means that a file is in none of the binary formats, and has no PEM block either.
var ErrUnknownFormat = errors.New("no PEM certificate found")

// ErrOnlyKey means that a PEM file has a private key, but no certificate.
var ErrOnlyKey = errors.New("the file contains only a private key")

// ErrKeyMismatch means that a private key belongs to none of the certificates in its store.
var ErrKeyMismatch = errors.New("no certificate matches the private key")

// secrets holds the passwords for opening a store. If its keys field is false, private keys are
// skipped.
type secrets struct {
	store, key string
	keys       bool
	iterations int // the limit on key derivation iterations for the whole file
}

// contents detects the format of a store and parses it. It returns an error unless the store has a
// private key or, if keys is false, a trusted certificate.
func (r raw) contents(s Source, keys bool) (contents, error) {
	if !utf8.ValidString(r.password) || !utf8.ValidString(s.KeyPassword) {
		return contents{}, fmt.Errorf("%s: the password is not valid UTF-8", s)
	}
	read, err := readerFor(s, r.data)
	if err != nil {
		return contents{}, err
	}
	with := secrets{store: r.password, key: cmp.Or(s.KeyPassword, r.password), keys: keys, iterations: iterationsMax}
	c, err := read(r.data, with)
	// Kafka removes the spaces around a setting's value. A blank password must not become the empty
	// password, which would skip the integrity check.
	trim := func(password string) string { return cmp.Or(strings.TrimSpace(password), password) }
	if trimmed := (secrets{trim(with.store), trim(with.key), keys, iterationsMax}); err != nil && trimmed != with {
		c, err = read(r.data, trimmed)
	}
	switch {
	case err != nil:
		err = fmt.Errorf("%s: %w", s, err)
	case keys && len(c.keys) == 0:
		err = fmt.Errorf("%s has no private key with a certificate", s)
	case !keys && len(c.trusted) == 0:
		err = fmt.Errorf("%s has no trusted certificate", s)
	}
	if err != nil && len(c.skipped) > 0 {
		err = fmt.Errorf("%w: %w", err, c.skipped[0])
	}
	return c, err
}

// readerFor returns the parser for a store's content, which must agree with the store's type.
func readerFor(s Source, data []byte) (func([]byte, secrets) (contents, error), error) {
	kind := strings.ToUpper(strings.TrimSpace(s.Type))
	if !slices.Contains([]string{"", "JKS", "JCEKS", "PKCS12", "PEM"}, kind) {
		return nil, fmt.Errorf("%s: type %q is not supported: use JKS, JCEKS, PKCS12 or PEM", s, s.Type)
	}
	if mistake := transferMistake(data); mistake != "" {
		return nil, fmt.Errorf("%s %s", s, mistake)
	}
	switch binary := isJKS(data) || isASN1(data); {
	case binary && kind == "PEM":
		return nil, fmt.Errorf("%s is not in PEM format: correct the store's type, or leave the type unset", s)
	case isJKS(data):
		return readJKS, nil
	case binary:
		return readASN1, nil
	case kind == "" || kind == "PEM":
		return readPEM, nil
	}
	return nil, fmt.Errorf("%s is neither JKS nor PKCS12: correct the store's type, or leave the type unset", s)
}

// isASN1 reports whether data starts with an ASN.1 SEQUENCE of more than 127 bytes. No text does.
func isASN1(data []byte) bool { return len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80 }

// readASN1 parses a PKCS12 store, or certificates in DER format as Windows exports them.
func readASN1(data []byte, with secrets) (contents, error) {
	if certs, err := x509.ParseCertificates(data); err == nil {
		return contents{trusted: certs}, nil
	}
	return readPKCS12(data, with)
}

// transferMistake describes a binary store that was altered on its way to this machine. It returns
// "" if there is no sign of that.
func transferMistake(data []byte) string {
	if bytes.HasPrefix(bytes.TrimPrefix(data, []byte("0")), []byte("\ufffd")) {
		return "is a binary file that was converted to UTF-8 text: copy the original file again, in binary mode"
	}
	if start, err := base64.StdEncoding.DecodeString(string(data[:min(len(data), 16)])); err == nil &&
		(isJKS(start) || isASN1(start) || bytes.HasPrefix(start, []byte("-----BEGIN"))) && !bytes.Contains(data, []byte("-BEGIN")) {
		return "is base64-encoded: decode it with base64 -d"
	}
	return ""
}
