package order

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/hpke"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"filippo.io/edwards25519"
	"golang.org/x/mod/sumdb/note"
)

// A memo is what an owner leaves at the centre for the holders of its own keys. It is a JSON object
// that maps each reader's KeyID to this signed note, encrypted with HPKE (RFC 9180):
//
//	cairn fleet memo 1\n
//	the author's public key\n
//	the content as JSON\n
//
// The X25519 key of a reader is derived from its Ed25519 key, as age does for SSH keys. So a spare key
// that is stored elsewhere can be a reader.
const memoLine = "cairn fleet memo 1\n"

var errMemo = errors.New("it is not a memo for this key")

// Public returns the signer's public key.
func (s *Signer) Public() string {
	public, _ := note.NewEd25519VerifierKey(s.signer.Name(), ed25519.NewKeyFromSeed(s.seed()).Public().(ed25519.PublicKey)) // it has the right size
	return public
}

func (s *Signer) seed() []byte { return keyBytes(strings.TrimPrefix(s.secret, "PRIVATE+KEY+")) }

// keyBytes decodes NAME+HASH+KEY, whose first byte is the algorithm.
func keyBytes(key string) []byte {
	fields := strings.SplitN(key, "+", 3)
	data, _ := base64.StdEncoding.DecodeString(fields[len(fields)-1]) // the caller checks the size
	return data[min(len(data), 1):]
}

// KeyID identifies a public key without revealing it.
func KeyID(public string) string { return Sum([]byte(public))[:32] }

// Endorse returns a text by which this key alone can later recognize another key of its owner.
func (s *Signer) Endorse(public string) string {
	mac := hmac.New(sha256.New, []byte(s.secret))
	mac.Write([]byte(memoLine + public))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// SealMemo signs content, and encrypts it for the readers' public keys.
func (s *Signer) SealMemo(content any, readers []string) ([]byte, error) {
	signed, err := note.Sign(&note.Note{Text: memoLine + s.Public() + "\n" + string(encode(content)) + "\n"}, s.signer)
	if err != nil {
		return nil, err
	}
	copies := map[string][]byte{}
	for _, reader := range readers {
		point, err := new(edwards25519.Point).SetBytes(keyBytes(reader))
		if err != nil {
			return nil, err
		}
		key, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(point.BytesMontgomery())
		if err != nil {
			return nil, err
		}
		if copies[KeyID(reader)], err = hpke.Seal(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(memoLine), signed); err != nil {
			return nil, err
		}
	}
	return encode(copies), nil
}

// OpenMemo decodes an untrusted memo, and returns the key that has signed it. Any key can do so, and
// the caller must decide whether to trust the content.
func (s *Signer) OpenMemo(sealed []byte, content any) (author string, _ error) {
	var copies map[string][]byte
	scalar := sha512.Sum512(s.seed())
	key, err := hpke.DHKEM(ecdh.X25519()).NewPrivateKey(scalar[:32])
	if err != nil || len(sealed) > BytesMax || json.Unmarshal(sealed, &copies) != nil {
		return "", errMemo
	}
	signed, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(memoLine), copies[KeyID(s.Public())])
	if err != nil {
		return "", errMemo
	}
	author, _, _ = strings.Cut(strings.TrimPrefix(string(signed), memoLine), "\n")
	n, err := note.Open(signed, verifiersOf([]string{author}))
	if err != nil {
		return "", errMemo
	}
	if text, ok := strings.CutPrefix(n.Text, memoLine+author+"\n"); !ok || json.Unmarshal([]byte(text), content) != nil {
		return "", errMemo
	}
	return author, nil
}
