package identity

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"path"

	"cairn/platform/vfs"
)

// File is the name of the machine's key file in the data directory, and fileBytesMax is its maximum
// size.
const (
	File         = "machine.key"
	fileBytesMax = 4096
	pemType      = "PRIVATE KEY" // PKCS #8, as openssl writes it
)

// ReadOrMake reads the machine's key from the data directory, or generates a key if there is none.
// A new key is durable before ReadOrMake returns, because the cluster will identify the machine by
// it.
func ReadOrMake(fs vfs.FS, dir string, random io.Reader) (Key, error) {
	k, err := Read(fs, dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return makeKey(fs, path.Join(dir, File), random)
	}
	return k, err
}

// Read reads the machine's key from the data directory. If there is none, the error matches
// vfs.ErrNotExist.
func Read(fs vfs.FS, dir string) (Key, error) {
	name := path.Join(dir, File)
	b, err := vfs.ReadFile(fs, name, fileBytesMax)
	if err != nil {
		return Key{}, fmt.Errorf("read the machine's key: %w", err)
	}
	k, err := parseKey(b)
	if err != nil {
		return Key{}, fmt.Errorf("%s is corrupt: %w: %s", name, err, KeyFileRemedy)
	}
	return k, nil
}

// KeyFileRemedy tells an admin what to do about a key file that is corrupt and has no good copy.
const KeyFileRemedy = "restore the file from a backup of this machine, or give the node an empty data directory and run `cairn join`"

// ValidateKeyFile returns an error unless b is the content of a key file.
func ValidateKeyFile(b []byte) error {
	_, err := parseKey(b)
	return err
}

func parseKey(b []byte) (Key, error) {
	block, _ := pem.Decode(b)
	if block == nil || block.Type != pemType {
		return Key{}, fmt.Errorf("no PEM block of type %s found", pemType)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return Key{}, err
	}
	private, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return Key{}, errors.New("the key is not an Ed25519 key")
	}
	return Key{private}, nil
}

func makeKey(fs vfs.FS, name string, random io.Reader) (Key, error) {
	k, err := NewKey(random)
	if err != nil {
		return Key{}, err
	}
	b, err := x509.MarshalPKCS8PrivateKey(k.private)
	if err != nil {
		return Key{}, fmt.Errorf("write the machine's key: %w", err)
	}
	return k, vfs.WriteFile(fs, name, pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: b}))
}
