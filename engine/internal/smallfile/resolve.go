package smallfile

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/bits"
	"unicode/utf8"
)

const (
	// flipsMax is the number of differing bits up to which two versions of a file count as the same
	// content with bit flips. Versions that another program writes differ in length, or in a random
	// name or key of at least 128 bits.
	flipsMax = 16
	// sumFlipsMax is the number of flipped bits that the checksum itself may have. Unrelated content
	// comes that close to a SHA-256 sum with a probability below 2^-170.
	sumFlipsMax = 16
)

// encodeCopy returns the bytes of the redundant copy of content.
func encodeCopy(content []byte) []byte {
	sum := sha256.Sum256(content)
	return append(sum[:], content...)
}

// verdict is what a file and its copy amount to.
type verdict struct {
	content []byte // what the file should hold; nil if that is unknown
	// fileCause and copyCause say why each is corrupt; empty if it is not.
	fileCause, copyCause string
}

// resolve decides what a file should hold. stored is its redundant copy, nil if there is none.
func resolve(file, stored []byte, validate func([]byte) error) verdict {
	var v verdict
	good, known := decodeCopy(stored, file)
	if stored != nil && (!known || !bytes.Equal(stored, encodeCopy(good))) {
		v.copyCause = "the checksum does not match"
	}
	if known && bytes.Equal(file, good) {
		v.content = good
		return v
	}
	if !utf8.Valid(file) || bytes.IndexByte(file, 0) >= 0 {
		v.fileCause = "it is not text"
	} else if err := validate(file); err != nil {
		v.fileCause = err.Error()
	} else if known && isDamagedVersion(file, good) {
		v.fileCause = "it does not match the checksum in its redundant copy"
	}
	switch {
	case v.fileCause == "":
		v.content = file // an older release or an admin wrote it
	case known:
		v.content = good
	}
	return v
}

// isDamagedVersion reports whether file is good with a few bit flips, or cut off within a line.
func isDamagedVersion(file, good []byte) bool {
	if len(file) == len(good) {
		return distance(file, good) <= flipsMax
	}
	return bytes.HasPrefix(good, file) && !bytes.HasSuffix(file, []byte("\n")) && good[len(file)] != '\n'
}

// decodeCopy returns the content that the copy's checksum is for. If the copy has flipped bits, it
// tries the file, and then each combination of the bits in which the two differ.
func decodeCopy(stored, file []byte) (content []byte, ok bool) {
	if len(stored) < sha256.Size {
		return nil, false
	}
	sum, body := stored[:sha256.Size], stored[sha256.Size:]
	matches := func(b []byte) bool {
		actual := sha256.Sum256(b)
		return distance(actual[:], sum) <= sumFlipsMax
	}
	switch {
	case matches(body):
		return body, true
	case matches(file):
		return file, true
	case len(file) != len(body) || distance(file, body) > flipsMax:
		return nil, false
	}
	var differing []int
	for bit := range 8 * len(body) {
		if (file[bit/8]^body[bit/8])>>(bit%8)&1 != 0 {
			differing = append(differing, bit)
		}
	}
	content = bytes.Clone(body)
	for step := uint(1); step < 1<<len(differing); step++ { // a Gray code: one bit changes in each step
		bit := differing[bits.TrailingZeros(step)]
		content[bit/8] ^= 1 << (bit % 8)
		if matches(content) {
			return content, true
		}
	}
	return nil, false
}

// distance is the number of bits in which two slices of equal length differ.
func distance(a, b []byte) (n int) {
	for i := range a {
		n += bits.OnesCount8(a[i] ^ b[i])
	}
	return n
}

// firstDifference is the position of the first byte in which a and b differ.
func firstDifference(a, b []byte) int64 {
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	return int64(i)
}

// CorruptError means that a file is corrupt and that no good copy of it exists.
type CorruptError struct {
	Path, Cause string
	// Position is the first byte in which the file and its damaged copy differ; 0 without a copy.
	Position int64
	Remedy   string
}

// Error names the file, the position and the remedy.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s is corrupt at or after byte %d (%s) and has no good copy: %s", e.Path, e.Position, e.Cause, e.Remedy)
}
