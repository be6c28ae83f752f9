package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"cairn/engine/storage/bitflip"
	"cairn/platform/vfs"
)

// Kafka's text files have no checksum, and one flipped digit in a log start offset would delete
// records. cairn therefore ends them with a line that other readers accept:
//
//	#crc32c<TAB>0<TAB><CRC-32C of all lines before, 10 decimal digits>
//
// In meta.properties the line is a comment. In a checkpoint it is an entry for a partition that
// cannot exist, which Kafka drops. Older cairn releases keep the entry but write it back with
// spaces instead of tabs, so a stale checksum can be told from a wrong one.
const (
	trailerName   = "#crc32c"
	trailerPrefix = trailerName + "\t0\t"
	trailerSize   = len(trailerPrefix) + 10 + 1
)

// withTrailer appends the checksum line to lines of text.
func withTrailer(body []byte) []byte {
	return fmt.Appendf(body, "%s%010d\n", trailerPrefix, bitflip.Checksum(body))
}

// trailerState is the result of checking a file against its checksum line.
type trailerState uint8

const (
	trailerMissing   trailerState = iota // written by Kafka or by an older release
	trailerIntact                        // the checksum matches
	trailerCorrected                     // one bit was flipped
	trailerWrong                         // damaged beyond one bit, or edited
)

// checkTrailer verifies the text, and undoes a single flipped bit in place.
func checkTrailer(b []byte) trailerState {
	if len(b) < trailerSize {
		return trailerMissing
	}
	n := len(b) - trailerSize
	body, trailer := b[:n:n], b[n:]
	want := withTrailer(body)[n:]
	switch {
	case bytes.Equal(trailer, want):
		return trailerIntact
	case bitflip.OneApart(trailer, want):
		copy(trailer, want)
		return trailerCorrected
	case !bytes.HasPrefix(trailer, []byte(trailerPrefix)):
		return trailerMissing
	}
	if stored, err := strconv.ParseUint(string(trailer[len(trailerPrefix):trailerSize-1]), 10, 32); err == nil && bitflip.Correct(body, uint32(stored)) {
		return trailerCorrected
	}
	return trailerWrong
}

// errWrongTrailer is the cause of a CorruptionError about a text file.
var errWrongTrailer = errors.New("the text does not match its checksum line")

// readText reads a text file that may have a checksum line, and corrects a single flipped bit.
func readText(fs vfs.FS, name string, bytesMax int64) ([]byte, trailerState, error) {
	b, err := readFile(fs, name, bytesMax)
	if err != nil {
		return nil, trailerMissing, err
	}
	return b, checkTrailer(b), nil
}
