package bundle

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

const (
	magic         = "cairnUPD"
	manifestMax   = 64 << 10
	signaturesMax = 8
	filesMax      = 500
)

// Manifest describes an update.
type Manifest struct {
	Version string `json:"version"`
	Board   string `json:"board"` // as in the image's name: amd64, arm64, pi
	// rollback index: once a machine keeps this update, it refuses updates with a lower index
	Index uint64 `json:"index"`
	Files []File `json:"files"`
	// Encryption means that the version can open an encrypted data partition.
	Encryption bool `json:"encryption,omitempty"`
}

// File describes one file of an update.
type File struct {
	Name string `json:"name"` // slash-separated path, relative to the A/B slot that receives the update
	Size int64  `json:"size"`
	Sum  Sum    `json:"sha256"`
}

// Sum is a SHA-256 checksum. Its text form is hexadecimal.
type Sum [sha256.Size]byte

// MarshalText implements encoding.TextMarshaler.
func (s Sum) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, s[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Sum) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(s)) {
		return fmt.Errorf("a SHA-256 checksum must have %d digits, got %d", hex.EncodedLen(len(s)), len(text))
	}
	_, err := hex.Decode(s[:], text)
	return err
}

// Size returns the total size of the files.
func (m Manifest) Size() (total int64) {
	for _, f := range m.Files {
		total += f.Size
	}
	return total
}

// check rejects a manifest that is incomplete or whose files cannot be written to a boot partition.
func (m Manifest) check() error {
	if m.Version == "" || m.Board == "" {
		return errors.New("the manifest lacks the version or the board")
	}
	if len(m.Files) == 0 || len(m.Files) > filesMax {
		return fmt.Errorf("the manifest has %d files, 1 to %d are allowed", len(m.Files), filesMax)
	}
	seen, total := map[string]bool{}, int64(0)
	for _, f := range m.Files {
		name := strings.ToLower(f.Name) // FAT names are case-insensitive
		switch {
		case !fs.ValidPath(f.Name) || f.Name == "." || strings.ContainsAny(f.Name, "\\:*?\"<>|\x00"):
			return fmt.Errorf("the manifest lists the file name %q, which is not valid on a boot partition", f.Name)
		case seen[name]:
			return fmt.Errorf("the manifest has the file name %q twice", f.Name)
		case f.Size < 0 || total+f.Size < 0:
			return fmt.Errorf("the manifest lists the file %q with the invalid size %d", f.Name, f.Size)
		}
		seen[name] = true
		total += f.Size
	}
	return nil
}
