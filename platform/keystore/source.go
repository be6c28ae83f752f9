package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"
)

// fileBytesMax is the maximum size of a store. For comparison, Java's bundle of public CAs is 200
// KB.
const fileBytesMax = 4 << 20

// Source is a key store or a trust store.
type Source struct {
	// Path is the path of the store's file.
	Path string
	// PEM is inline PEM text that is used instead of a file, as in Kafka's ssl.keystore.key.
	PEM string
	// Type is JKS, PKCS12 or PEM, in upper or lower case. If it is empty, the type is detected from
	// the content. As in Java, JKS and PKCS12 are interchangeable.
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
	return r.certificates(s)
}

// Trusted returns the trusted certificates of a store: all certificates of a PEM file, or the
// trusted entries of a JKS or PKCS12 file. A store without any is an error.
func (s Source) Trusted() ([]*x509.Certificate, error) {
	r, err := s.read()
	if err != nil {
		return nil, err
	}
	return r.trusted(s)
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
		r.password = strings.TrimSuffix(strings.TrimSuffix(string(b), "\n"), "\r")
	}
	if s.PEM != "" {
		r.data = []byte(s.PEM)
		return r, nil
	}
	r.data, err = readFile(s.Path)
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
	return s.Path
}

// contents are the entries of a store.
type contents struct {
	keys    []tls.Certificate
	trusted []*x509.Certificate
}

// errPassword means that the password is wrong or the file is corrupt. The two cases cannot be
// distinguished.
var errPassword = errors.New("the password is wrong, or the file is corrupt")

// secrets holds the passwords for opening a store. If its keys field is false, private keys are
// skipped.
type secrets struct {
	store, key string
	keys       bool
}

func (r raw) contents(s Source, keys bool) (c contents, err error) {
	kind := strings.ToUpper(s.Type)
	binary := isJKS(r.data) || len(r.data) > 0 && r.data[0] == 0x30
	if !utf8.ValidString(r.password) || !utf8.ValidString(s.KeyPassword) {
		return c, fmt.Errorf("%s: the password is not valid UTF-8", s)
	}
	with := secrets{store: r.password, key: cmp.Or(s.KeyPassword, r.password), keys: keys}
	switch {
	case kind != "" && kind != "JKS" && kind != "PKCS12" && kind != "PEM":
		return c, fmt.Errorf("%s: type %q is not supported: use JKS, PKCS12 or PEM", s, s.Type)
	case kind == "PEM" && binary:
		return c, fmt.Errorf("%s is not in PEM format", s)
	case kind != "PEM" && isJKS(r.data):
		c, err = readJKS(r.data, with)
	case kind != "PEM" && binary:
		c, err = readPKCS12(r.data, with)
	case kind == "" || kind == "PEM":
		c, err = readPEM(r.data, with)
	default:
		return c, fmt.Errorf("%s is neither JKS nor PKCS12", s)
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", s, err)
	}
	return c, nil
}

func (r raw) certificates(s Source) ([]tls.Certificate, error) {
	c, err := r.contents(s, true)
	if err == nil && len(c.keys) == 0 {
		err = fmt.Errorf("%s has no private key", s)
	}
	return c.keys, err
}

func (r raw) trusted(s Source) ([]*x509.Certificate, error) {
	c, err := r.contents(s, false)
	if err == nil && len(c.trusted) == 0 {
		err = fmt.Errorf("%s has no trusted certificate", s)
	}
	return c.trusted, err
}

// same reports whether two reads returned the same content and password.
func (r raw) same(other raw) bool {
	return r.password == other.password && bytes.Equal(r.data, other.data)
}
