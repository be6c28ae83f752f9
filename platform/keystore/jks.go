package keystore

import (
	"bytes"
	"crypto/sha1" // JKS knows nothing else
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
)

// A JKS file, all numbers big-endian, as sun.security.provider.JavaKeyStore writes it:
//
//	FEEDFEED  version(4): 1 or 2  count(4)
//	count times: tag(4)  alias(2+n)  date(8)
//	  tag 1:  key(4+n)  certificates(4)  each: type(2+n), in version 2; data(4+n)
//	  tag 2:  type(2+n), in version 2; data(4+n)
//	SHA-1(password in UTF-16, "Mighty Aphrodite", all of the above)
const jksMagic = 0xfeedfeed

func isJKS(data []byte) bool { return len(data) >= 4 && binary.BigEndian.Uint32(data) == jksMagic }

// jksReader consumes fields from the start of a buffer. A short read sets the failed flag, which
// then stays set.
type jksReader struct {
	rest   []byte
	failed bool
}

func (r *jksReader) take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.failed, r.rest = true, nil
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *jksReader) number(size uint64) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *jksReader) certificate(version uint64) []byte {
	if version == 2 {
		r.take(r.number(2))
	}
	return r.take(r.number(4))
}

// readJKS parses a JKS store. Without a password the integrity check is skipped, because Kafka
// users often omit the password of a trust store.
func readJKS(data []byte, with secrets) (c contents, err error) {
	errShort := errors.New("the file is corrupt")
	if len(data) < 12+sha1.Size {
		return c, errShort
	}
	body, sum := data[:len(data)-sha1.Size], data[len(data)-sha1.Size:]
	if with.store != "" {
		h := sha1.New()
		h.Write(utf16(with.store))
		h.Write([]byte("Mighty Aphrodite"))
		h.Write(body)
		if subtle.ConstantTimeCompare(h.Sum(nil), sum) != 1 {
			return c, errPassword
		}
	}
	r := &jksReader{rest: body[4:]}
	version := r.number(4)
	if version != 1 && version != 2 {
		return c, errShort
	}
	for count := r.number(4); count > 0 && !r.failed; count-- {
		tag := r.number(4)
		alias := string(r.take(r.number(2)))
		r.take(8)
		var key []byte
		certificates := uint64(1)
		switch tag {
		case 1:
			key, certificates = r.take(r.number(4)), r.number(4)
		case 2:
		default:
			return c, errShort
		}
		var chain []*x509.Certificate
		for ; certificates > 0 && !r.failed; certificates-- {
			der := r.certificate(version)
			if r.failed {
				break
			}
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				return c, fmt.Errorf("certificate %q: %w", alias, err)
			}
			chain = append(chain, cert)
		}
		switch {
		case r.failed:
		case tag == 2:
			c.trusted = append(c.trusted, chain...)
		case with.keys:
			one, err := jksKey(key, with.key, chain)
			if err != nil {
				return c, fmt.Errorf("key %q: %w", alias, err)
			}
			c.keys = append(c.keys, one)
		}
	}
	if r.failed || len(r.rest) > 0 {
		return c, errShort
	}
	return c, nil
}

// jksKey decrypts a key in the format of sun.security.provider.KeyProtector: a salt, the key XORed
// with a SHA-1 keystream, and a checksum of the plaintext key.
func jksKey(der []byte, password string, chain []*x509.Certificate) (tls.Certificate, error) {
	var sealed struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	if rest, err := asn1.Unmarshal(der, &sealed); err != nil || len(rest) > 0 || len(sealed.Data) <= 2*sha1.Size {
		return tls.Certificate{}, errors.New("the key is corrupt")
	}
	salt, data, sum := sealed.Data[:sha1.Size], sealed.Data[sha1.Size:len(sealed.Data)-sha1.Size], sealed.Data[len(sealed.Data)-sha1.Size:]
	secret := utf16(password)
	plain := make([]byte, 0, len(data))
	for digest := salt; len(plain) < len(data); {
		next := sha1.Sum(append(bytes.Clone(secret), digest...))
		digest = next[:]
		for _, b := range digest[:min(sha1.Size, len(data)-len(plain))] {
			plain = append(plain, b^data[len(plain)])
		}
	}
	if got := sha1.Sum(append(secret, plain...)); subtle.ConstantTimeCompare(got[:], sum) != 1 {
		return tls.Certificate{}, errors.New("the key's password is wrong")
	}
	key, err := parsePlainKey(plain)
	if err != nil {
		return tls.Certificate{}, err
	}
	return pair(key, chain)
}
