// Package bitflip tells a flipped bit from other damage, by the CRC-32C of the data.
//
// CRC-32C has a Hamming distance of at least 4 for data below 256 MiB (Castagnoli, Bräuer and
// Herrmann, 1993). One flipped bit therefore changes the checksum in a way that names its position,
// and two never look like one. Arbitrary damage looks like one flipped bit with a probability of
// bits/2^32, which is negligible for small data only.
//
// The package is pure.
package bitflip

import (
	"hash/crc32"
	"math/bits"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum is the CRC-32C of b.
func Checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// InChecksum is the position that Locate returns if the flipped bit is in the stored checksum.
const InChecksum = -1

// Locate finds the one flipped bit that explains why size bytes have the CRC-32C computed instead
// of stored. It returns the position of the byte and the mask of the bit. ok is false if the
// checksums are equal or no single bit explains the difference.
func Locate(computed, stored uint32, size int64) (position int64, mask byte, ok bool) {
	difference := computed ^ stored
	if bits.OnesCount32(difference) == 1 {
		return InChecksum, 0, true
	}
	// A CRC is linear: a flipped bit changes it by a value that depends only on the bit's distance
	// from the end. One step of the shift register moves that value one bit further away.
	effect := uint32(crc32.Castagnoli)
	for distance := int64(0); difference != 0 && distance < 8*size; distance++ {
		if effect == difference {
			return size - 1 - distance/8, 0x80 >> (distance % 8), true
		}
		effect = effect>>1 ^ crc32.Castagnoli&-(effect&1)
	}
	return 0, 0, false
}

// Correct undoes one flipped bit in b, whose CRC-32C should be stored. It reports whether one
// flipped bit, in b or in stored, explains a mismatch.
func Correct(b []byte, stored uint32) bool {
	position, mask, ok := Locate(Checksum(b), stored, int64(len(b)))
	if ok && position != InChecksum {
		b[position] ^= mask
	}
	return ok
}

// OneApart reports whether a and b have the same length and differ in exactly one bit.
func OneApart(a, b []byte) bool {
	if len(a) != len(b) {
		return false
	}
	n := 0
	for i := range a {
		n += bits.OnesCount8(a[i] ^ b[i])
	}
	return n == 1
}
