package auth

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"time"
)

// Keys and values in User.config that Kafka does not have.
const (
	// latestKey names the SCRAM mechanism whose credential was set last, if the user's credentials
	// were set one at a time and may therefore belong to different passwords.
	latestKey = "latest"
	// setAtKey holds the time at which a Kafka client last set a credential, in seconds since 1970.
	setAtKey = "set-at"
	// staleDigest replaces a DIGEST-MD5 hash of an outdated password. It matches no password, and
	// makes WithPassword compute the hash again. Earlier releases treat it in the same way.
	staleDigest = "stale"
)

// sameChangeTime is the maximum time between two requests that belong to one password change.
// Kafka's tools need one request per SCRAM mechanism to set a password for both.
const sameChangeTime = 5 * time.Minute

// WithSalted returns a copy of the user after a Kafka client has set the credential for one
// mechanism at the given time. The client sends only a hash, so the server can neither derive the
// other credentials nor tell whether the password is new. It assumes a new password, and removes
// the other credentials.
//
// The exception is a request that adds a mechanism within sameChangeTime of the previous request:
// the other SCRAM credential then stays. PLAIN and HTTP logins always use the new credential.
func (u User) WithSalted(mechanism string, c Credential, now time.Time) User {
	old, replaces := u.Credential(mechanism)
	if replaces && bytes.Equal(old.StoredKey, c.StoredKey) {
		return u.With(mechanism, c) // a retried request, so the password is unchanged
	}
	// The previous request may have reached a node whose clock is ahead of this node's clock.
	setAt, err := strconv.ParseInt(u.config[setAtKey], 10, 64)
	if replaces || err != nil || now.Sub(time.Unix(setAt, 0)).Abs() > sameChangeTime {
		for _, m := range Stored {
			u = u.Without(m)
		}
	}
	u = u.Without(generatedKey).with(setAtKey, strconv.FormatInt(now.Unix(), 10))
	if u.ZooKeeper() {
		u = u.with(DigestMD5, staleDigest)
	}
	if len(u.Mechanisms()) > 0 {
		return u.With(mechanism, c).with(latestKey, mechanism)
	}
	return u.With(mechanism, c).Without(latestKey)
}

// plainMechanism returns the mechanism of the credential against which a plaintext password is
// checked.
func (u User) plainMechanism() string {
	have := u.Mechanisms()
	switch latest := u.config[latestKey]; {
	case slices.Contains(have, latest):
		return latest
	case len(have) > 0:
		return have[0]
	}
	return ScramSHA256
}

// SetPasswordAndZooKeeper changes a user's password, and enables or disables logins to ZooKeeper
// with that password.
func (u *Users) SetPasswordAndZooKeeper(ctx context.Context, name, password string, zookeeper bool) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		if !now.Exists() {
			return now, ErrUnknown
		}
		if now = now.Without(DigestMD5); zookeeper {
			now = now.WithZooKeeper(password)
		}
		return now.WithPassword(password)
	})
}

// AnyAdmin reports whether the owner has created an admin. It may read all users.
func (u *Users) AnyAdmin() bool {
	return slices.ContainsFunc(u.tree.Keys(), func(k string) bool {
		name, _ := nameOf(k)
		user, _ := u.Find(name)
		return user.Role() == Admin && !user.Generated()
	})
}
