//go:build unix

package vfs

import (
	"errors"
	"os"
)

// CreateNameless creates a temporary file that disappears when it is closed, or with the process.
func CreateNameless(prefix string) (*os.File, error) {
	f, err := os.CreateTemp("", prefix)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
