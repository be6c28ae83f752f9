package vfs

import (
	"crypto/rand"
	"os"
	"path/filepath"
)

// CreateNameless creates a file that Windows deletes when it is closed. An open file cannot be removed.
func CreateNameless(prefix string) (*os.File, error) {
	const deleteOnClose = 0x04000000 // FILE_FLAG_DELETE_ON_CLOSE
	name := filepath.Join(os.TempDir(), prefix+rand.Text())
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL|deleteOnClose, 0o600)
}
