package smallfile

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/bits"
	"unicode/utf8"
)

const (
	// flipsMax is the maximum number of bits in which a file may differ from its redundant copy and
	// still count as corrupted by bit flips. A deliberately rewritten file differs by more: in
	// length, or in a random name or key of at least 128 bits.
	flipsMax = 16
	// sumFlipsMax is the number of flipped bits tolerated in the stored checksum. The probability
	// that unrelated content matches a SHA-256 sum this closely is below 2^-170.
	sumFlipsMax = 16
)

// encodeCopy returns the bytes of the redundant copy of content.
func encodeCopy(content []byte) []byte {
	sum := sha256.Sum256(content)
	return append(sum[:], content...)
}

// verdict is the result of checking a file against its redundant copy.
type verdict struct {
	content []byte // what the file should hold; nil if that is unknown
	// fileCause and copyCause say why the file and the copy are corrupt. Empty means intact.
	fileCause, copyCause string
}

// resolve determines a file's correct content, given the bytes of the file and of its redundant
// copy. The second argument is nil if there is no copy.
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
		v.fileCause = "the content is not valid text"
	} else if err := validate(file); err != nil {
		v.fileCause = err.Error()
	} else if known && isDamagedVersion(file, good) {
		v.fileCause = "it does not match the checksum in its redundant copy"
	}
	switch {
	case v.fileCause == "":
		v.content = file // the file is valid; an older release or an admin changed it
	case known:
		v.content = good
	}
	return v
}

// isDamagedVersion reports whether file equals the good content except for a few flipped bits, or
// is a prefix of it that ends in the middle of a line.
func isDamagedVersion(file, good []byte) bool {
	if len(file) == len(good) {
		return distance(file, good) <= flipsMax
	}
	return bytes.HasPrefix(good, file) && !bytes.HasSuffix(file, []byte("\n")) && good[len(file)] != '\n'
}

// decodeCopy returns the content that matches the checksum stored in a file's redundant copy. It
// tries, in order, the content in the copy, the content of the file, and each combination of the
// bits in which those two differ.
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
