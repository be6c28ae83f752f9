// Package bitflip uses the CRC-32C of damaged data to detect and correct a single flipped bit.
//
// CRC-32C has a Hamming distance of at least 4 for data below 256 MiB (Castagnoli, Bräuer and
// Herrmann, 1993). The change in the checksum therefore identifies the position of a single flipped
// bit, and two flipped bits are never mistaken for one. Arbitrary damage to n bits of data is
// mistaken for a single flipped bit with a probability of n/2^32, which is negligible only for
// small data.
//
// The package consists of pure functions.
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

// Locate finds the single flipped bit that explains why the computed CRC-32C of some data differs
// from the stored CRC-32C. size is the data's length in bytes. It returns the position of the byte
// and the mask of the bit. ok is false if the checksums are equal or no single bit explains the
// difference.
func Locate(computed, stored uint32, size int64) (position int64, mask byte, ok bool) {
	difference := computed ^ stored
	if bits.OnesCount32(difference) == 1 {
		return InChecksum, 0, true
	}
	// A CRC is linear: the effect of a flipped bit on the checksum depends only on the bit's
	// distance from the end of the data. Each step of the shift register yields the effect of the
	// bit that is one position further from the end.
	effect := uint32(crc32.Castagnoli)
	for distance := int64(0); difference != 0 && distance < 8*size; distance++ {
		if effect == difference {
			return size - 1 - distance/8, 0x80 >> (distance % 8), true
		}
		effect = effect>>1 ^ crc32.Castagnoli&-(effect&1)
	}
	return 0, 0, false
}

// Correct repairs a single flipped bit in b, given the stored CRC-32C of b. It reports whether the
// checksums differed because of a single flipped bit, either in b or in the stored checksum.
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
