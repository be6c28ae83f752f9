package plaintext

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewDecoder converts to UTF-8 from the encoding that a byte order mark selects, or else from
// unmarked. It removes the mark. Invalid UTF-8 after a mark passes unchanged; other decoders
// replace invalid input with U+FFFD.
func NewDecoder(unmarked encoding.Encoding) transform.Transformer {
	return unicode.BOMOverride(unmarked.NewDecoder())
}

// DecodeFrom applies NewDecoder to a whole file.
func DecodeFrom(file []byte, unmarked encoding.Encoding) []byte {
	text, _, _ := transform.Bytes(NewDecoder(unmarked), file) // decoders replace what is invalid
	return text
}

// Decode converts a file with a byte order mark to UTF-8, and returns any other file unchanged. The
// result may point into file. Decode is for callers whose parser refuses what is not text.
func Decode(file []byte) []byte {
	if utf8.Valid(file) { // spares a copy of every HTTP request's body
		return bytes.TrimPrefix(file, []byte("\ufeff"))
	}
	return DecodeFrom(file, encoding.Nop)
}

// Text is like Decode, but returns an error that names the first line that is not UTF-8 text.
func Text(file []byte) ([]byte, error) {
	text := Decode(file)
	if err := CheckNUL(text); err != nil {
		return nil, err
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) {
			return nil, fmt.Errorf("line %d is not valid UTF-8: save the file as UTF-8", number)
		}
	}
	return text, nil
}

// CheckNUL returns an error if decoded text has a NUL byte. UTF-16 without a byte order mark is
// often valid UTF-8, so only its NUL bytes show that it has been misread.
func CheckNUL(text []byte) error {
	before, _, found := bytes.Cut(text, []byte{0})
	if !found {
		return nil
	}
	number := 1 + bytes.Count(before, []byte("\n"))
	return fmt.Errorf("line %d has a NUL byte, as in UTF-16 without a byte order mark: save the file as UTF-8", number)
}
