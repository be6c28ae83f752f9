package luks

import (
	"bytes"
	"crypto/aes"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/crypto/xts"
)

const (
	// iterations is cryptsetup's minimum. Stretching adds nothing to a passphrase of 160 random bits.
	iterations = 1000
	stripes    = 4000
	areaSize   = 256 << 10
)

// ownSlots both have the passphrase, because one flipped bit destroys a keyslot. They have the last
// numbers and the last areas, because cryptsetup gives the first free ones to a keyslot that the owner
// adds.
var ownSlots = [2]string{"30", "31"}

func areaAt(slot int) int64 { return KeyslotsEnd - int64(len(ownSlots)-slot)*areaSize }

// ErrPassphrase means that a passphrase opens no keyslot.
var ErrPassphrase = errors.New("this is not the recovery key of this machine")

type kdf struct {
	Type       string `json:"type"`
	Hash       string `json:"hash"`
	Iterations int    `json:"iterations"`
	Salt       []byte `json:"salt"`
}

func newKDF() kdf { return kdf{"pbkdf2", "sha256", iterations, random(sha256.Size)} }

// derive uses only the salt, so that a forged header cannot choose the cost.
func (k kdf) derive(secret string, size int) []byte {
	key, err := pbkdf2.Key(sha256.New, secret, k.Salt, iterations, size)
	if err != nil {
		panic(err) // unreachable: the sizes are constants that PBKDF2 supports
	}
	return key
}

type digest struct {
	kdf
	Keyslots []string `json:"keyslots"`
	Segments []string `json:"segments"`
	Digest   []byte   `json:"digest"`
}

// Matches reports whether key is the volume key.
func (h *Header) Matches(key []byte) bool {
	d := h.meta.Digests["0"]
	return len(key) == keySizes[h.Cipher()] && subtle.ConstantTimeCompare(d.derive(string(key), sha256.Size), d.Digest) == 1
}

// Open returns the volume key.
func (h *Header) Open(r io.ReaderAt, passphrase string) ([]byte, error) {
	failure := ErrPassphrase
	for slot := range ownSlots {
		key, err := h.openSlot(r, slot, passphrase)
		if err == nil {
			return key, nil
		}
		if err != ErrPassphrase {
			failure = err
		}
	}
	return nil, failure
}

func (h *Header) openSlot(r io.ReaderAt, slot int, passphrase string) ([]byte, error) {
	var s struct {
		KDF kdf `json:"kdf"`
	}
	if json.Unmarshal(h.meta.Keyslots[ownSlots[slot]], &s) != nil {
		return nil, ErrPassphrase
	}
	area := make([]byte, areaSize)
	if _, err := r.ReadAt(area, areaAt(slot)); err != nil {
		return nil, fmt.Errorf("read keyslot %s: %w", ownSlots[slot], err)
	}
	cryptArea(area, s.KDF, passphrase, (*xts.Cipher).Decrypt)
	if key := merge(area, keySizes[h.Cipher()]); h.Matches(key) {
		return key, nil
	}
	return nil, ErrPassphrase
}

// AddKeyslot writes a keyslot's area. The keyslot takes effect when the header is written.
func (h *Header) AddKeyslot(d Device, key []byte, passphrase string) error {
	slot := 0
	if h.meta.Keyslots[ownSlots[slot]] != nil {
		slot = 1
	}
	return h.writeSlot(d, slot, key, passphrase)
}

func (h *Header) writeSlot(d Device, slot int, key []byte, passphrase string) error {
	// The last stripe is chosen so that all stripes merge into the key.
	area, k := random(areaSize), newKDF()
	last := area[(stripes-1)*len(key):][:len(key)]
	copy(last, key)
	copy(last, merge(area, len(key)))
	cryptArea(area, k, passphrase, (*xts.Cipher).Encrypt)
	text, err := json.Marshal(map[string]any{
		"type": "luks2", "key_size": len(key), "kdf": k,
		"af": map[string]any{"type": "luks1", "stripes": stripes, "hash": "sha256"},
		"area": map[string]any{
			"type": "raw", "offset": fmt.Sprint(areaAt(slot)), "size": fmt.Sprint(areaSize), "encryption": AES, "key_size": keySizes[AES],
		},
	})
	if err == nil {
		err = WriteDurably(d, area, areaAt(slot))
	}
	if err == nil {
		h.setKeyslot(slot, text)
	}
	return err
}

// Allow makes a passphrase open the volume, beside the previous one. It also repairs a corrupt copy
// of the header, and writes nothing if all is in order.
func (h *Header) Allow(d Device, key []byte, passphrase string) error {
	if _, err := h.Open(d, passphrase); err != nil {
		if err := h.AddKeyslot(d, key, passphrase); err != nil {
			return err
		}
	} else if h.outdated == [2]bool{} {
		return nil
	}
	return h.Write(d)
}

// RevokeOthers gives both keyslots a passphrase that opens one of them. That destroys the keyslot of
// the previous passphrase, or repairs a corrupt one.
func (h *Header) RevokeOthers(d Device, passphrase string) error {
	for slot := range ownSlots {
		if _, err := h.openSlot(d, slot, passphrase); err == nil {
			continue
		}
		key, err := h.openSlot(d, 1-slot, passphrase)
		if err == nil {
			err = h.writeSlot(d, slot, key, passphrase)
		}
		if err != nil {
			return err
		}
		return h.Write(d)
	}
	return nil
}

func (h *Header) setKeyslot(slot int, text []byte) {
	name, d := ownSlots[slot], h.meta.Digests["0"]
	d.Keyslots = slices.DeleteFunc(d.Keyslots, func(other string) bool { return other == name })
	h.meta.Keyslots[name], d.Keyslots = text, append(d.Keyslots, name)
	h.meta.Digests["0"] = d
}

func cryptArea(area []byte, k kdf, passphrase string, crypt func(c *xts.Cipher, to, from []byte, sector uint64)) {
	c, err := xts.NewCipher(aes.NewCipher, k.derive(passphrase, keySizes[AES]))
	if err != nil {
		panic(err) // unreachable: the key size is a constant that AES supports
	}
	for at := 0; at < len(area); at += SectorSize {
		sector := area[at : at+SectorSize]
		crypt(c, sector, sector, uint64(at/SectorSize))
	}
}

// merge is AFmerge of the LUKS1 specification, section 2.4. The size is a multiple of the hash's.
func merge(area []byte, size int) []byte {
	key := bytes.Clone(area[:size])
	var input [4 + sha256.Size]byte
	for stripe := range slices.Chunk(area[size:stripes*size], size) {
		for at := 0; at < size; at += sha256.Size {
			binary.BigEndian.PutUint32(input[:], uint32(at/sha256.Size))
			copy(input[4:], key[at:])
			sum := sha256.Sum256(input[:])
			copy(key[at:], sum[:])
		}
		subtle.XORBytes(key, key, stripe)
	}
	return key
}
