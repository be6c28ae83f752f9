package auth

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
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

// HashPassword returns a user's password hashes, including ZooKeeper's, as one word. Protect it like
// the hashes.
func HashPassword(name, password string) (string, error) {
	u, err := User{Name: name}.WithZooKeeper(password).WithPassword(password)
	if err != nil {
		return "", err
	}
	text, err := u.marshal()
	return base64.RawURLEncoding.EncodeToString(text), err
}

// WithHash returns a copy of the user with a result of HashPassword for the same name.
func (u User) WithHash(hash string) (User, error) {
	text, badWord := base64.RawURLEncoding.DecodeString(hash)
	hashed, err := parseUser(u.Name, text)
	if badWord != nil || err != nil || len(hashed.Mechanisms()) == 0 {
		return u, errors.New("the password hash is malformed: give the password instead")
	}
	return u.WithPasswordHashes(hashed.PasswordHashes()), nil
}

// CreateHashed is like Create, with a result of HashPassword.
func (u *Users) CreateHashed(ctx context.Context, name, hash string, role Role) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		now, err := now.vacate()
		if err != nil {
			return now, err
		}
		return now.WithRole(role).WithHash(hash)
	})
}
