package auth

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"math/big"
	"strconv"
	"strings"
)

// SASL mechanism names.
const (
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	Plain       = "PLAIN"
)

// Mechanisms lists the password-based SASL mechanisms that Users.Begin accepts.
var Mechanisms = []string{ScramSHA256, ScramSHA512, Plain}

// Stored lists the mechanisms for which a user's credentials are stored. PLAIN needs no stored
// credential: a password sent with PLAIN is checked against one of the user's SCRAM credentials.
var Stored = []string{ScramSHA256, ScramSHA512}

// The range of SCRAM iteration counts that Kafka allows (ScramMechanism, ScramControlManager).
const (
	IterationsMin = 4096
	IterationsMax = 16384
)

// keysMax is the maximum size in bytes of the SCRAM salt that a client may supply for a new
// credential.
const keysMax = 1024

// Credential is the SCRAM credential that is stored in place of a password (RFC 5802, section 3).
// An attacker who steals it cannot log in with it, but can try to guess the password offline.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

func hashOf(mechanism string) func() hash.Hash {
	if mechanism == ScramSHA512 {
		return sha512.New
	}
	return sha256.New
}

// FromPassword derives a credential from a password, with a new random salt.
func FromPassword(mechanism, password string) (Credential, error) {
	var random [17]byte
	_, _ = rand.Read(random[:]) // never fails
	s := salt(random[:])
	salted, err := saltedPassword(mechanism, password, s, IterationsMin)
	if err != nil {
		return Credential{}, err
	}
	return FromSalted(mechanism, salted, s, IterationsMin)
}

// salt formats random bytes like the salts of Kafka's tools (ScramFormatter.secureRandomBytes): a
// 130-bit number as text. SCRAM sends the salt to unauthenticated clients, including a fake salt
// for an unknown user. All salts must therefore look alike, or they would reveal which tool created
// a user, or whether the user exists.
func salt(random []byte) []byte {
	n := new(big.Int).SetBytes(random)
	return []byte(n.Rsh(n, uint(len(random)*8-130)).Text(36))
}

func saltedPassword(mechanism, password string, salt []byte, iterations int) ([]byte, error) {
	h := hashOf(mechanism)
	return pbkdf2.Key(h, password, salt, iterations, h().Size())
}

// FromSalted derives a credential from a password that the client has already salted and hashed, as
// Kafka's tools do.
func FromSalted(mechanism string, salted, salt []byte, iterations int) (Credential, error) {
	h := hashOf(mechanism)
	switch {
	case iterations < IterationsMin:
		return Credential{}, fmt.Errorf("too few iterations: %d, want %d to %d", iterations, IterationsMin, IterationsMax)
	case iterations > IterationsMax:
		return Credential{}, fmt.Errorf("too many iterations: %d, want %d to %d", iterations, IterationsMin, IterationsMax)
	case len(salted) != h().Size():
		return Credential{}, fmt.Errorf("the salted password has %d bytes, but %s requires %d", len(salted), mechanism, h().Size())
	case len(salt) == 0 || len(salt) > keysMax:
		return Credential{}, fmt.Errorf("the salt has %d bytes, want 1 to %d", len(salt), keysMax)
	}
	client := h()
	client.Write(mac(h, salted, "Client Key"))
	return Credential{Salt: salt, StoredKey: client.Sum(nil), ServerKey: mac(h, salted, "Server Key"), Iterations: iterations}, nil
}

func mac(h func() hash.Hash, key []byte, message string) []byte {
	m := hmac.New(h, key)
	m.Write([]byte(message))
	return m.Sum(nil)
}

// matches reports whether the credential was derived from password. It runs PBKDF2, which is slow
// by design.
func (c Credential) matches(mechanism, password string) bool {
	salted, err := saltedPassword(mechanism, password, c.Salt, c.Iterations)
	if err != nil {
		return false
	}
	got, err := FromSalted(mechanism, salted, c.Salt, c.Iterations)
	return err == nil && hmac.Equal(got.StoredKey, c.StoredKey)
}

// text encodes the credential in Kafka's format (ScramCredentialUtils.credentialToString).
func (c Credential) text() string {
	b := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("salt=%s,stored_key=%s,server_key=%s,iterations=%d", b(c.Salt), b(c.StoredKey), b(c.ServerKey), c.Iterations)
}

var errCredential = errors.New("malformed SCRAM credential")

func parseCredential(text string) (c Credential, err error) {
	for _, field := range strings.Split(text, ",") {
		name, value, _ := strings.Cut(field, "=")
		var ferr error
		switch name {
		case "salt":
			c.Salt, ferr = base64.StdEncoding.DecodeString(value)
		case "stored_key":
			c.StoredKey, ferr = base64.StdEncoding.DecodeString(value)
		case "server_key":
			c.ServerKey, ferr = base64.StdEncoding.DecodeString(value)
		case "iterations":
			c.Iterations, ferr = strconv.Atoi(value)
		}
		if ferr != nil {
			return Credential{}, errCredential // the error must not quote the value, which is a secret
		}
	}
	if len(c.Salt) == 0 || len(c.StoredKey) == 0 || len(c.ServerKey) == 0 || c.Iterations < IterationsMin {
		return Credential{}, errCredential
	}
	return c, nil
}
