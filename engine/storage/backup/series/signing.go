package series

import (
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"cairn/platform/lazy"
)

// ErrOtherKey means that a manifest has a valid checksum, but none of the given keys has signed it.
// That is not damage, so that no command skips or deletes such a run.
var ErrOtherKey = errors.New("the run was not signed with this signing key: the connector had another signing.key or none, or the run may be forged; " +
	"give another key with --signing-key-file, or add --allow-unsigned to restore or read the run unchecked")

// A generated signing key has a mark, by which it is found in a comment of the private key's file. So
// a restore knows from its own file that the runs must be signed. Nothing at the target could tell it
// that, because a forger controls the target.
const (
	generatedKeyMark   = "+CAIRN-SECRET-"
	generatedKeyLength = 26
)

var generatedKey = lazy.Regexp(fmt.Sprintf("%s[A-Z2-7]{%d}", regexp.QuoteMeta(generatedKeyMark), generatedKeyLength))

// NewSigningKey returns a random signing key.
func NewSigningKey() string { return generatedKeyMark + rand.Text()[:generatedKeyLength] }

// CutSigningKeys separates the generated signing keys from the rest of a text. Each key keeps its mark,
// so keys can be appended to another text and cut from it again.
func CutSigningKeys(text string) (rest string, keys []string) {
	key := generatedKey()
	return key.ReplaceAllString(text, ""), key.FindAllString(text, -1)
}

// SplitSigningKeys returns the keys in a value of signing.key: the user's own, and the generated ones.
func SplitSigningKeys(value string) []string {
	own, keys := CutSigningKeys(value)
	if own = strings.TrimSpace(own); own != "" {
		return append([]string{own}, keys...)
	}
	return keys
}

// CheckSigningKey refuses a public key, with which anyone who knows it could sign.
func CheckSigningKey(key string) error {
	if _, err := ParseRecipients([]string{key}); err == nil {
		return errors.New("this is a public key, not a signing key: use the secret that `cairn backup keygen --signing-key-file` writes")
	}
	return nil
}

// signedByAny reports whether one of the keys has made a signature. Empty keys do not count, and
// without any key, every signature passes.
func signedByAny(keys []string, signed func(key string) bool) bool {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return key == "" })
	return len(keys) == 0 || slices.ContainsFunc(keys, signed)
}

// authenticate decodes a run's manifest with the repository's keys.
func (r *Repository) authenticate(data []byte, series string, number int64) (*manifest, error) {
	m, err := decodeManifest(data, r.SigningKeys...)
	if errors.Is(err, ErrOtherKey) && r.OnOtherKey != nil {
		r.OnOtherKey(series, number)
		return decodeManifest(data)
	}
	return m, err
}
