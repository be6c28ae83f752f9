// Package tang implements the McCallum-Relyea exchange of Tang (github.com/latchset/tang), on P-256.
//
// A client encrypts a secret to a server's public key S = sG, as a JWE with ECDH-ES, and discards its
// ephemeral key c. The JWE keeps C = cG. To recover the secret:
//
//  1. The client draws e, and sends X = C + eG.
//  2. The server returns Y = sX.
//  3. The client computes Y - eS = sC, from which the JWE's key is derived.
//
// Neither the server nor an eavesdropper learns anything, so the exchange needs no TLS and no clock.
// The messages are those of Tang's POST /rec/{kid}. Its advertisement is not implemented, because
// public keys travel through the cluster. The package does no I/O.
package tang

import (
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"filippo.io/nistec"
	"github.com/go-jose/go-jose/v4"
	josecipher "github.com/go-jose/go-jose/v4/cipher"
)

// ContentType is the media type of requests and responses, and MessageBytesMax limits their size.
const (
	ContentType     = "application/jwk+json"
	MessageBytesMax = 1024
)

// Key is a server's key.
type Key struct {
	Private []byte `json:"private"`
	Public  string `json:"public"` // a JWK
}

// NewKey generates a key.
func NewKey() (Key, error) {
	private, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return Key{}, err
	}
	public, err := encode(private.PublicKey().Bytes())
	return Key{private.Bytes(), string(public)}, err
}

// ID returns the thumbprint (RFC 7638) by which requests name a public key, or "" for an invalid key.
func ID(public string) string {
	var key jose.JSONWebKey
	if key.UnmarshalJSON([]byte(public)) != nil {
		return ""
	}
	sum, _ := key.Thumbprint(crypto.SHA256) // empty after an error
	return base64.RawURLEncoding.EncodeToString(sum)
}

// Respond is the server's step.
func (k Key) Respond(request []byte) ([]byte, error) {
	_, x, err := decode(request)
	if err == nil {
		_, err = x.ScalarMult(x, k.Private)
	}
	if err != nil {
		return nil, err
	}
	return encode(x.Bytes())
}

// Bind encrypts a secret, so that only an exchange with the holder of the key recovers it.
func Bind(public string, secret []byte) (jwe string, _ error) {
	key, _, err := decode([]byte(public))
	if err != nil {
		return "", err
	}
	encrypter, err := jose.NewEncrypter(jose.A256GCM, jose.Recipient{Algorithm: jose.ECDH_ES, Key: key}, nil)
	if err != nil {
		return "", err
	}
	object, err := encrypter.Encrypt(secret)
	if err != nil {
		return "", err
	}
	return object.CompactSerialize()
}

// Recovery is the client's side of an exchange. Its request may be sent any number of times.
type Recovery struct {
	Request []byte

	object  *jose.JSONWebEncryption
	unblind *nistec.P256Point // -eS
}

// NewRecovery starts to recover the secret in a result of Bind.
func NewRecovery(public, jwe string) (*Recovery, error) {
	object, err := jose.ParseEncryptedCompact(jwe, []jose.KeyAlgorithm{jose.ECDH_ES}, []jose.ContentEncryption{jose.A256GCM})
	if err != nil {
		return nil, err
	}
	epk, _ := json.Marshal(object.Header.ExtraHeaders["epk"]) // it came from JSON
	_, c, badClient := decode(epk)
	_, s, badServer := decode([]byte(public))
	e, err := ecdh.P256().GenerateKey(rand.Reader)
	if err = errors.Join(err, badClient, badServer); err != nil {
		return nil, err
	}
	x, err := nistec.NewP256Point().ScalarBaseMult(e.Bytes())
	if err == nil {
		_, err = s.ScalarMult(s, e.Bytes())
	}
	if err != nil {
		return nil, err
	}
	request, err := encode(x.Add(x, c).Bytes())
	return &Recovery{request, object, s.Negate(s)}, err
}

// Finish returns the secret. It fails unless the response is from the holder of the key.
func (r *Recovery) Finish(response []byte) ([]byte, error) {
	_, y, err := decode(response)
	if err != nil {
		return nil, err
	}
	z, err := y.Add(y, r.unblind).BytesX()
	if err != nil {
		return nil, err
	}
	return r.object.Decrypt(sharedSecret(z))
}

// sharedSecret is the result of ECDH.
type sharedSecret []byte

// DecryptKey implements jose.OpaqueKeyDecrypter, as RFC 7518 defines it in section 4.6.2.
func (z sharedSecret) DecryptKey([]byte, jose.Header) ([]byte, error) {
	number := func(n int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }
	key, algorithm := make([]byte, 32), append(number(len(jose.A256GCM)), jose.A256GCM...)
	_, err := io.ReadFull(josecipher.NewConcatKDF(crypto.SHA256, z, algorithm, number(0), number(0), number(8*len(key)), nil), key)
	return key, err
}

func encode(point []byte) ([]byte, error) {
	key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
	if err != nil {
		return nil, err
	}
	return jose.JSONWebKey{Key: key, Algorithm: "ECMR"}.MarshalJSON()
}

// decode accepts only a point on the curve. With any other, a response would reveal part of the key.
func decode(text []byte) (*ecdsa.PublicKey, *nistec.P256Point, error) {
	var jwk jose.JSONWebKey
	if err := jwk.UnmarshalJSON(text); err != nil {
		return nil, nil, fmt.Errorf("invalid JWK: %w", err)
	}
	key, ok := jwk.Key.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, nil, errors.New("the JWK is not a public key on P-256")
	}
	b, err := key.Bytes()
	if err != nil {
		return nil, nil, err
	}
	point, err := nistec.NewP256Point().SetBytes(b)
	return key, point, err
}
