package bundle

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
)

// Files in an image's initramfs that identify the image and the keys that may sign its updates.
const (
	ReleaseFile = "etc/cairn/release.json" // a Manifest without files
	TrustedFile = "etc/cairn/update.pub"   // public keys in the format of ParseTrusted
	// LicencesFile holds the licences and source versions of the image's software, as gzipped text.
	LicencesFile = "etc/cairn/licences.txt.gz"
)

// ReleaseText returns the content of ReleaseFile for a manifest.
func ReleaseText(m Manifest) ([]byte, error) {
	m.Files = nil
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("write %s: %w", ReleaseFile, err)
	}
	return append(text, '\n'), nil
}

// ReadRelease reads the running image's manifest and trusted keys. A missing key file is not an
// error: such an image accepts no updates.
func ReadRelease(root fs.FS) (m Manifest, trusted []ed25519.PublicKey, err error) {
	text, err := fs.ReadFile(root, ReleaseFile)
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return Manifest{}, nil, fmt.Errorf("read %s: %w", ReleaseFile, err)
	}
	text, err = fs.ReadFile(root, TrustedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil, nil
	}
	if err == nil {
		trusted, err = ParseTrusted(text)
	}
	if err != nil {
		return Manifest{}, nil, fmt.Errorf("read %s: %w", TrustedFile, err)
	}
	return m, trusted, nil
}
