package bundle

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Source is a file that goes into an update. It is read twice.
type Source struct {
	Name    string
	Content io.ReadSeeker
}

// Write writes an update signed by all the keys. It fills in the manifest's file list from sources.
func Write(w io.Writer, m Manifest, sources []Source, keys ...ed25519.PrivateKey) error {
	if len(keys) == 0 || len(keys) > signaturesMax {
		return fmt.Errorf("an update must be signed by 1 to %d keys, got %d", signaturesMax, len(keys))
	}
	m.Files = nil
	for _, s := range sources {
		size, sum, err := copySum(io.Discard, s)
		if err != nil {
			return err
		}
		m.Files = append(m.Files, File{s.Name, size, sum})
	}
	if err := m.check(); err != nil {
		return err
	}
	text, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("write the manifest: %w", err)
	}
	if len(text) > manifestMax {
		return fmt.Errorf("the manifest has %d bytes, at most %d are allowed: use fewer files", len(text), manifestMax)
	}
	head := append(binary.BigEndian.AppendUint32([]byte(magic), uint32(len(text))), text...)
	signed := head[:len(head):len(head)]
	head = append(head, byte(len(keys)))
	for _, key := range keys {
		public, ok := key.Public().(ed25519.PublicKey)
		if !ok {
			return errors.New("sign the update: the key is not an Ed25519 key")
		}
		head = append(append(head, public...), ed25519.Sign(key, signed)...)
	}
	if _, err := w.Write(head); err != nil {
		return fmt.Errorf("write the update: %w", err)
	}
	for i, s := range sources {
		size, sum, err := copySum(w, s)
		if err != nil {
			return err
		}
		if size != m.Files[i].Size || sum != m.Files[i].Sum {
			return fmt.Errorf("%s changed while it was being read: try again", s.Name)
		}
	}
	return nil
}

func copySum(w io.Writer, s Source) (int64, Sum, error) {
	hash := sha256.New()
	if _, err := s.Content.Seek(0, io.SeekStart); err != nil {
		return 0, Sum{}, fmt.Errorf("read %s: %w", s.Name, err)
	}
	n, err := io.Copy(io.MultiWriter(w, hash), s.Content)
	if err != nil {
		return 0, Sum{}, fmt.Errorf("copy %s into the update: %w", s.Name, err)
	}
	return n, Sum(hash.Sum(nil)), nil
}
