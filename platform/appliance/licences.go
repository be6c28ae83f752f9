package appliance

import (
	"compress/gzip"
	"io"
	"os"

	"cairn/platform/appliance/bundle"
)

// writeLicences writes the licences and source versions of the running version. The copy on
// the boot partition describes the version that was flashed, because updates do not replace it.
func writeLicences(w io.Writer) error {
	f, err := os.Open("/" + bundle.LicencesFile)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // opened read-only
	text, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, text)
	return err
}
