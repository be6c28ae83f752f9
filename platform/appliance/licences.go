package appliance

import (
	"compress/gzip"
	"io"
	"net/http"
	"os"

	"cairn/platform/appliance/bundle"
)

// serveLicences responds with the licences and source versions of the running version. The copy on
// the boot partition describes the version that was flashed, because updates do not replace it.
func serveLicences(w http.ResponseWriter) error {
	f, err := os.Open("/" + bundle.LicencesFile)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // opened read-only
	text, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.Copy(w, text) // fails only if the client has disconnected
	return nil
}
