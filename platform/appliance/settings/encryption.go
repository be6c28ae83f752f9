package settings

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"cairn/platform/identity"
)

// Encryption is the table [encryption].
type Encryption struct {
	// RecoveryKey turns encryption on. The owner supplies it, so no disk is encrypted before the owner
	// can open it.
	RecoveryKey string `toml:"recovery-key"`
	// TPM lets the machine unlock by itself, wherever it is.
	TPM bool `toml:"tpm"`
}

// Key returns the recovery key of valid settings, or "" if encryption is off.
func (e Encryption) Key() RecoveryKey {
	key, _ := ParseRecoveryKey(e.RecoveryKey) // Check reports the error
	return key
}

// Table returns the lines for a cairn.toml, or "" if encryption is off.
func (e Encryption) Table() string {
	if e.Key() == "" {
		return ""
	}
	return fmt.Sprintf("\n[encryption]\nrecovery-key = %q\ntpm = %t\n", e.Key(), e.TPM)
}

func (e Encryption) check(secret string) error {
	if e == (Encryption{}) {
		return nil
	}
	key, err := ParseRecoveryKey(e.RecoveryKey)
	if err != nil {
		return fmt.Errorf("encryption.recovery-key: %w", err)
	}
	if same, _ := ParseRecoveryKey(secret); same == key {
		return errors.New("encryption.recovery-key must differ from the join secret, which plain disks hold too")
	}
	return nil
}

// RecoveryKey is the LUKS passphrase of a data partition. It has the form of a join secret: 160 random
// bits and a checksum, in lower case and with dashes.
type RecoveryKey string

// ErrRecoveryKey means that a text is not a recovery key.
var ErrRecoveryKey = errors.New("the recovery key is missing or mistyped: want nine groups of four characters, " +
	"as the setup or `cairn cluster encryption new-key` generates them")

// NewRecoveryKey generates a key.
func NewRecoveryKey() RecoveryKey {
	secret, _ := identity.NewSecret(rand.Reader) // that reader never fails
	return RecoveryKey(secret.Text())
}

// ParseRecoveryKey parses a typed or pasted key.
func ParseRecoveryKey(text string) (RecoveryKey, error) {
	secret, err := identity.ParseSecret(text)
	if err != nil {
		return "", ErrRecoveryKey
	}
	return RecoveryKey(secret.Text()), nil
}

// RecoveryKeyIn returns the key in a cairn.toml, or in a file with only the key, a label and comments.
func RecoveryKeyIn(file string) (RecoveryKey, error) {
	if line := regexp.MustCompile(`(?mi)^[^#\n]*recovery[- ]key"?[ \t]*[=:]\s*([^,}\n]*)`).FindStringSubmatch(file); line != nil {
		file = line[1]
	}
	return ParseRecoveryKey(strings.TrimSpace(regexp.MustCompile(`#.*`).ReplaceAllString(file, "")))
}

// Endorse returns the HMAC that a locked machine has in its certificate, for a public key in PKIX form.
// It proves that the machine had the recovery key when it created the certificate.
func (k RecoveryKey) Endorse(publicKey []byte) string {
	mac := hmac.New(sha256.New, []byte(k))
	mac.Write([]byte("cairn rescue identity 1"))
	mac.Write(publicKey)
	return hex.EncodeToString(mac.Sum(nil))
}

// ID tells keys apart without revealing them.
func (k RecoveryKey) ID() string { return k.Endorse(nil)[:8] }
