package auth

import (
	"bytes"
	"context"
	"crypto/pbkdf2"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// importedKey is the key in User.config of a password that was imported from Mosquitto. Its value is
// the MosquittoHash without its digest, a space, and a SCRAM-SHA-256 credential whose password is
// that digest. So the stored form is as slow to guess as any other, although Mosquitto's is not.
//
// Earlier releases do not know the key, and find no password with which such a user could log in.
const importedKey = "mosquitto"

// Limits of a MosquittoHash. Mosquitto writes 101 or 1,000 iterations, and 12 or 64 bytes of salt.
const (
	importedIterationsMax = 100_000
	importedSaltBytesMax  = 64
)

// ErrMQTTOnly refuses a change that would give an imported user more than MQTT.
var ErrMQTTOnly = errors.New("the user was imported from Mosquitto and can use only MQTT, without a role or a certificate: first set a new password with `cairn user passwd`")

// MosquittoHash is a password hash of mosquitto_passwd (Mosquitto's src/security_default.c):
//
//	$6$SALT$DIGEST              SHA-512 of the password followed by the salt
//	$7$ITERATIONS$SALT$DIGEST   PBKDF2 with HMAC-SHA-512
type MosquittoHash struct {
	iterations   int // 0 for $6$
	salt, digest []byte
}

// ParseMosquittoHash parses a hash. The error does not quote the text, which may be a password.
func ParseMosquittoHash(text string) (MosquittoHash, error) {
	at := strings.LastIndexByte(text, '$')
	h, err := parseMosquittoParameters(text[:max(at, 0)])
	if err != nil {
		return h, err
	}
	if h.digest, err = base64.StdEncoding.DecodeString(text[at+1:]); err != nil || len(h.digest) != sha512.Size {
		return h, errors.New("the password hash is cut off, or is followed by other text")
	}
	if bytes.Equal(h.digest, h.digestOf("")) {
		return h, errors.New("the password is empty, so Mosquitto refuses this user too")
	}
	return h, nil
}

// parseMosquittoParameters parses a hash up to its last $.
func parseMosquittoParameters(text string) (h MosquittoHash, err error) {
	f := strings.Split(text, "$")
	switch {
	case f[0] != "" || len(f) < 2:
		return h, errors.New("the password is not hashed, so Mosquitto ignores it too; `mosquitto_passwd -U` hashes a file of plain passwords")
	case f[1] == "7" && len(f) == 4:
		if h.iterations, err = strconv.Atoi(f[2]); err != nil || h.iterations < 1 || h.iterations > importedIterationsMax {
			return h, fmt.Errorf("the password hash must have 1 to %d iterations", importedIterationsMax)
		}
	case f[1] != "6" || len(f) != 3:
		return h, errors.New("the password hash is neither $6$SALT$HASH nor $7$ITERATIONS$SALT$HASH")
	}
	if h.salt, err = base64.StdEncoding.DecodeString(f[len(f)-1]); err != nil || len(h.salt) == 0 || len(h.salt) > importedSaltBytesMax {
		return h, errors.New("the salt of the password hash is invalid")
	}
	return h, nil
}

// Parameters returns the hash without its digest. It is no secret, and changes with the password,
// because mosquitto_passwd chooses a new salt each time.
func (h MosquittoHash) Parameters() string {
	salt := base64.StdEncoding.EncodeToString(h.salt)
	if h.iterations == 0 {
		return "$6$" + salt
	}
	return fmt.Sprintf("$7$%d$%s", h.iterations, salt)
}

// digestOf hashes a password with the parameters of h.
func (h MosquittoHash) digestOf(password string) []byte {
	if h.iterations == 0 {
		sum := sha512.Sum512(append([]byte(password), h.salt...))
		return sum[:]
	}
	digest, _ := pbkdf2.Key(sha512.New, password, h.salt, h.iterations, sha512.Size) // after an error, it matches nothing
	return digest
}

// MQTTOnly reports whether the user still has the password that was imported from Mosquitto, and so
// can log in only with Passwords from NewMQTTPasswords.
func (u User) MQTTOnly() bool { return u.config[importedKey] != "" }

// ImportedParameters returns MosquittoHash.Parameters of the imported password, or "".
func (u User) ImportedParameters() string {
	parameters, _, _ := strings.Cut(u.config[importedKey], " ")
	return parameters
}

// importedPassword returns the credential of an imported user, and the hash that must be applied to
// a password before the comparison.
func (u User) importedPassword() (_ Credential, _ MosquittoHash, ok bool) {
	if !u.MQTTOnly() {
		return Credential{}, MosquittoHash{}, false
	}
	parameters, text, _ := strings.Cut(u.config[importedKey], " ")
	h, invalid := parseMosquittoParameters(parameters)
	c, err := parseCredential(text)
	return c, h, invalid == nil && err == nil
}

// Import creates a user who can use only MQTT. It returns ErrExists if the name is taken, and then
// changes nothing.
func (u *Users) Import(ctx context.Context, name string, h MosquittoHash) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		now, err := now.vacate()
		if err != nil {
			return now, err
		}
		c, err := FromPassword(ScramSHA256, string(h.digest))
		return now.with(importedKey, h.Parameters()+" "+c.text()), err
	})
}
