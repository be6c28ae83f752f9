package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"cairn/platform/plaintext"
)

// fileBytesMax is the maximum size of a store. For comparison, Java's bundle of public CAs is 200
// KB.
const fileBytesMax = 4 << 20

// Source is a key store or a trust store.
type Source struct {
	// Path is the path of the store's file.
	Path string
	// KeyPath, if not empty, is a PEM file with the private key of the PEM certificates in Path.
	KeyPath string
	// PEM is inline PEM text that is used instead of a file, as in Kafka's ssl.keystore.key.
	PEM string
	// Content, if it is not empty, is the content of the file at Path. A caller sets it to read a
	// pipe, which this package refuses to open.
	Content string
	// Type is JKS, JCEKS, PKCS12 or PEM, in upper or lower case. If it is empty, the type is
	// detected from the content. The three binary types are interchangeable.
	Type string
	// Password is the store's password or, for PEM, the key's password. PasswordPath names a file
	// that contains the password, and takes precedence. One trailing newline in that file is
	// ignored.
	Password     string
	PasswordPath string
	// KeyPassword is the key's password, if it differs from the store's.
	KeyPassword string
}

// Named reports whether a store is configured.
func (s Source) Named() bool { return s.Path != "" || s.PEM != "" }

// Certificates returns the keys of a store, each with its chain, leaf first. A store without keys
// is an error.
func (s Source) Certificates() ([]tls.Certificate, error) {
	r, err := s.read()
	if err != nil {
		return nil, err
	}
	c, err := r.contents(s, true)
	return c.keys, err
}

// Trusted returns the trusted certificates of a store: all certificates of a PEM file, or the
// trusted entries and the keys' own certificates of another file. A store without any is an error.
func (s Source) Trusted() ([]*x509.Certificate, error) {
	r, err := s.read()
	if err != nil {
		return nil, err
	}
	c, err := r.contents(s, false)
	return c.trusted, err
}

// raw is the undecoded content of a Source, with its password.
type raw struct {
	data     []byte
	password string
}

func (s Source) read() (r raw, err error) {
	r.password = s.Password
	if s.PasswordPath != "" {
		b, err := readFile(s.PasswordPath)
		if err != nil {
			return r, fmt.Errorf("password of %s: %w", s, err)
		}
		b = plaintext.Decode(b)
		r.password = strings.TrimSuffix(strings.TrimSuffix(string(b), "\n"), "\r")
	}
	if inline := cmp.Or(s.PEM, s.Content); inline != "" {
		r.data = []byte(inline)
		return r, nil
	}
	if r.data, err = readFile(s.Path); err != nil || s.KeyPath == "" || s.KeyPath == s.Path {
		return r, err
	}
	key, err := readFile(s.KeyPath)
	if err == nil && (isASN1(key) || isASN1(r.data)) {
		err = fmt.Errorf("%s: both files must be in PEM format", s)
	}
	chain := plaintext.Decode(r.data) // the files may differ in their encodings
	key = plaintext.Decode(key)
	r.data = slices.Concat(chain, []byte("\n"), key)
	return r, err
}

// readFile reads a regular file of at most fileBytesMax bytes. It rejects pipes and devices, which
// could block forever.
func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	b, err := io.ReadAll(io.LimitReader(f, fileBytesMax+1))
	if err == nil && len(b) > fileBytesMax {
		err = fmt.Errorf("%s is larger than the limit of %d bytes", path, fileBytesMax)
	}
	return b, err
}

// String names the source in messages.
func (s Source) String() string {
	if s.PEM != "" {
		return "the inline PEM in the configuration"
	}
	if s.KeyPath != "" && s.KeyPath != s.Path {
		return s.Path + " with " + s.KeyPath
	}
	return s.Path
}

// same reports whether two reads returned the same content and password.
func (r raw) same(other raw) bool {
	return r.password == other.password && bytes.Equal(r.data, other.data)
}
