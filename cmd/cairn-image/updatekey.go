package main

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

func updateKeyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "update-key", Short: "Print the path of your key for signing updates, and create the key if it is missing", Args: cobra.NoArgs,
		Example: "  cairn-image update-key",
		RunE: func(c *cobra.Command, _ []string) error {
			dir, err := os.UserConfigDir()
			if err != nil {
				return fmt.Errorf("find a directory for the update key: %w; name a key with UPDATE_KEY=FILE", err)
			}
			file := filepath.Join(dir, "cairn", "update.key")
			if err := ensureUpdateKey(file); err != nil {
				return fmt.Errorf("create the update key: %w", err)
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), file)
			return err
		},
	}
}

// ensureUpdateKey replaces no file, not even an unreadable one, because machines may trust its key.
func ensureUpdateKey(file string) error {
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700)); err != nil {
		return err
	}
	return writeNew(file, func(f *os.File) error { return pem.Encode(f, &pem.Block{Type: "PRIVATE KEY", Bytes: der}) })
}
