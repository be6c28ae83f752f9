package series

import (
	"errors"
	"slices"
)

// ErrOtherKey means that a manifest has a valid checksum, but none of the given keys has signed it.
// That is not damage, so that no command skips or deletes such a run.
var ErrOtherKey = errors.New("the run was not signed with this signing key: if signing.key has changed, " +
	"repeat --signing-key-file with the other key; otherwise the run may be forged")

// signedByAny reports whether one of the keys has made a signature. Empty keys do not count, and
// without any key, every signature passes.
func signedByAny(keys []string, signed func(key string) bool) bool {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return key == "" })
	return len(keys) == 0 || slices.ContainsFunc(keys, signed)
}

func (r *Repository) signingKeys() []string {
	return append([]string{r.SigningKey}, r.MoreSigningKeys...)
}

// authenticate decodes a run's manifest with the repository's keys.
func (r *Repository) authenticate(data []byte, series string, number int64) (*manifest, error) {
	m, err := decodeManifest(data, r.signingKeys()...)
	if errors.Is(err, ErrOtherKey) && r.OnOtherKey != nil {
		r.OnOtherKey(series, number)
		return decodeManifest(data)
	}
	return m, err
}
