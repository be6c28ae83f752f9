package keyindex

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
)

// Key is the first 128 bits of the SHA-256 of a record's key. Among a billion keys, two collide
// with a probability of 10^-21, so a conditional append need not read the record to compare keys.
type Key struct{ hi, lo uint64 }

// KeyOf hashes a record's key.
func KeyOf(key []byte) Key {
	sum := sha256.Sum256(key)
	return readKey(sum[:])
}

func readKey(b []byte) Key { return Key{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])} }

func (k Key) put(b []byte) {
	binary.BigEndian.PutUint64(b, k.hi)
	binary.BigEndian.PutUint64(b[8:], k.lo)
}

func (k Key) compare(o Key) int {
	if k.hi != o.hi {
		return cmp.Compare(k.hi, o.hi)
	}
	return cmp.Compare(k.lo, o.lo)
}

// bucket maps the key to one of n buckets, in the order of the keys.
func (k Key) bucket(n int64) int64 {
	b, _ := bits.Mul64(k.hi, uint64(n))
	return int64(b)
}

// eventID is the hash of a cairn-id or cairn-after header. It is only ever compared with the id of
// one record, so 64 bits are enough. They need not resist forgery: a producer that could forge a
// collision could also send the right id.
type eventID uint64

// noID stands for an empty header, for a record without an id, and for a key without records.
const noID eventID = 0

func idOf(header []byte) eventID {
	if len(header) == 0 {
		return noID
	}
	h := mix(uint64(len(header)))
	for ; len(header) > 8; header = header[8:] {
		h = mix(h ^ binary.LittleEndian.Uint64(header))
	}
	var last [8]byte
	copy(last[:], header)
	return max(eventID(mix(h^binary.LittleEndian.Uint64(last[:]))), 1)
}

// mix is the finalizer of SplitMix64: a permutation in which each bit of the result depends on all
// bits of x.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// head is the last record of a key. The offset is -1 if the key has none.
type head struct {
	id     eventID
	offset int64
}

// noHead returns the head of a key without records.
func noHead() head { return head{noID, -1} }
