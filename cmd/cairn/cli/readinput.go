package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"
)

// ReadInput reads a file, or standard input if the name is "-". It stops one byte past bytesMax, so
// a longer result means that the input is too large.
func ReadInput(c *cobra.Command, name string, bytesMax int64) ([]byte, error) {
	in := c.InOrStdin()
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }() // read-only
		in = file
	}
	return io.ReadAll(io.LimitReader(in, bytesMax+1))
}
