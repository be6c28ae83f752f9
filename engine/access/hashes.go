package access

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
)

// accountKeys are the keys in User.config that WithPassword keeps.
var accountKeys = []string{roleKey, certificateKey, idKey, issuerKey}

// PasswordHashes returns everything that the user's record has derived from the password.
func (u User) PasswordHashes() map[string]string {
	hashes := maps.Clone(u.config)
	maps.DeleteFunc(hashes, func(key, _ string) bool { return slices.Contains(accountKeys, key) })
	return hashes
}

// WithPasswordHashes returns a copy of the user with an earlier result of PasswordHashes.
func (u User) WithPasswordHashes(hashes map[string]string) User {
	for key := range u.PasswordHashes() {
		u = u.Without(key)
	}
	for key, value := range hashes {
		u = u.with(key, value)
	}
	return u
}

// PasswordID changes whenever a password is set. Protect it like the hashes.
func (u User) PasswordID() string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, u.PasswordHashes()))) // fmt sorts the keys
}
