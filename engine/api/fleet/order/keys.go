package order

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	"golang.org/x/mod/sumdb/note"
)

// The settings of [fleet] with which a site accepts orders.
const (
	KeysSetting     = "orders.keys"
	IdentitySetting = "orders.identity"
)

// Signer is the owner's order key.
type Signer struct {
	signer note.Signer
	secret string
}

// NewKey generates an order key.
func NewKey() (secret, public string, _ error) { return note.GenerateKey(rand.Reader, "cairn-orders") }

// NewSigner parses the secret of NewKey.
func NewSigner(secret string) (*Signer, error) {
	signer, err := note.NewSigner(secret)
	if err != nil {
		return nil, errors.New("it is not an order key from `cairn fleet init`")
	}
	return &Signer{signer, secret}, nil
}

// In reports whether the signer's public key is among the keys.
func (s *Signer) In(keys []string) bool {
	_, err := verifiersOf(keys).Verifier(s.signer.Name(), s.signer.KeyHash())
	return err == nil
}

// ID identifies what an order asks of a cluster, however its blobs are stored. It is keyed, because
// the centre could test guessed passwords against a plain hash.
func (s *Signer) ID(clusterID string, body Body) string {
	body.Blobs = slices.Clone(body.Blobs)
	for i := range body.Blobs {
		body.Blobs[i].Offset, body.Blobs[i].Key = 0, ""
	}
	mac := hmac.New(sha256.New, []byte(s.secret))
	mac.Write(encode([]any{clusterID, body}))
	return fmt.Sprintf("%.6x", mac.Sum(nil))
}

// CheckKey returns an error unless a text is a public key of NewKey. It quotes nothing, since the
// text may be the secret.
func CheckKey(public string) error {
	if _, err := note.NewVerifier(public); err != nil {
		return errors.New("want public keys as in the file keys.pub of `cairn fleet init`")
	}
	return nil
}

func verifiersOf(keys []string) note.Verifiers {
	var list []note.Verifier
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) { // note refuses a key that is listed twice
		if v, err := note.NewVerifier(key); err == nil {
			list = append(list, v)
		}
	}
	return note.VerifierList(list...)
}

// NewIdentity generates an age identity, and returns it with its recipient.
func NewIdentity() (identity, recipient string, _ error) {
	i, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return i.String(), i.Recipient().String(), nil
}

// CheckIdentity returns an error unless a text is an identity of NewIdentity.
func CheckIdentity(identity string) error {
	_, err := parseIdentity(identity)
	return err
}

func parseIdentity(text string) (age.Identity, error) {
	identity, err := age.ParseX25519Identity(strings.TrimSpace(text))
	if err != nil {
		return nil, errors.New("want the age identity that `cairn fleet add` prints")
	}
	return identity, nil
}

// RecipientOf returns the recipient of an identity, or "".
func RecipientOf(identity string) string {
	i, err := age.ParseX25519Identity(strings.TrimSpace(identity))
	if err != nil {
		return ""
	}
	return i.Recipient().String()
}

// Encrypt returns an age file for a recipient, or for several that commas separate.
func Encrypt(plain []byte, recipient string) ([]byte, error) {
	to, err := parseRecipients(recipient)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, to...)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

func parseRecipients(list string) (all []age.Recipient, _ error) {
	for text := range strings.SplitSeq(list, ",") {
		r, err := age.ParseX25519Recipient(text)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// Decrypt returns the content of an age file.
func Decrypt(encrypted []byte, identity string) ([]byte, error) {
	key, err := parseIdentity(identity)
	if err != nil {
		return nil, err
	}
	r, err := age.Decrypt(bytes.NewReader(encrypted), key)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
