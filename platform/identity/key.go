package identity

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"io"
)

// Key is an Ed25519 private key. Formatting it prints only the public key.
type Key struct{ private ed25519.PrivateKey }

// Public is an Ed25519 public key.
type Public [ed25519.PublicKeySize]byte

// NewKey generates a key.
func NewKey(random io.Reader) (Key, error) {
	seed := make([]byte, ed25519.SeedSize)
	if _, err := io.ReadFull(random, seed); err != nil {
		return Key{}, fmt.Errorf("generate key: %w", err)
	}
	return Key{ed25519.NewKeyFromSeed(seed)}, nil
}

// Public returns the public key.
func (k Key) Public() (p Public) {
	copy(p[:], k.private.Public().(ed25519.PublicKey))
	return p
}

// Format implements fmt.Formatter. For every verb it prints only the public key.
func (k Key) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, k.Public().String()) }

// String returns the key in hexadecimal.
func (p Public) String() string { return hex.EncodeToString(p[:]) }

// MarshalText implements encoding.TextMarshaler.
func (p Public) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Public) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(p) {
		return fmt.Errorf("invalid public key %.80q: expected %d hexadecimal digits", text, 2*len(p))
	}
	copy(p[:], b)
	return nil
}
