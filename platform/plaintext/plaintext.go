// Package plaintext turns the bytes of a file into text. A byte order mark selects UTF-8 or UTF-16,
// as Windows writes it. Without a mark, the file has the encoding that the caller names, or UTF-8.
// The package never guesses an encoding from the content.
//
// It also escapes untrusted text for terminals and metrics (escape.go). It starts no goroutine.
package plaintext

import (
	"fmt"
	"io"
	"os"
)

// BytesMax is the maximum size of a settings file. A larger file is almost certainly the wrong one.
const BytesMax = 1 << 20

// ReadFile reads a settings file like os.ReadFile. It returns an error if the file is larger than
// BytesMax.
func ReadFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	b, err := io.ReadAll(io.LimitReader(f, BytesMax+1))
	if err == nil && len(b) > BytesMax {
		err = fmt.Errorf("read %s: the file is larger than the limit of %d bytes for a settings file", name, BytesMax)
	}
	return b, err
}
