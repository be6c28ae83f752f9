package disk

import (
	"io"

	"github.com/ulikunitz/xz"
)

// Pack compresses an image with xz, which Raspberry Pi Imager and Etcher can read. It uses a Go
// library, because the output of the xz program can differ between versions and would not be
// reproducible. The image's files are already compressed, so a larger dictionary would take twice
// as long and save nothing.
func Pack(w io.Writer, image io.Reader) error {
	compressed, err := xz.WriterConfig{DictCap: chunkSize}.NewWriter(w)
	if err != nil {
		return err
	}
	if _, err := io.CopyBuffer(compressed, struct{ io.Reader }{image}, make([]byte, chunkSize)); err != nil {
		return err
	}
	return compressed.Close()
}
