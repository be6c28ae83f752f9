package main

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn-image/disk"
	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/slot"
)

func bundleCommand() *cobra.Command {
	var keys []string
	var update string
	c := &cobra.Command{
		Use:   "bundle --key FILE --out FILE IMAGE",
		Short: "Create a signed update from an image, for machines that run an older image",
		Long: `Create a signed update from an image, for machines that run an older image.

A machine accepts the update only if its image was built with --trust and the same key.
Generate the key once, and store it where no machine of the cluster can read it:

  openssl genpkey -algorithm ed25519 -out update.key

To rotate the key, build an image that trusts the new key. Pass --key twice, with the
new and the old key, until all machines run that image.`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return signUpdate(c.OutOrStdout(), args[0], update, keys)
		},
	}
	c.Flags().StringArrayVar(&keys, "key", nil, "PEM file with the private signing key (repeatable)")
	c.Flags().StringVar(&update, "out", "", "file to write the update to")
	require(c, "key", "out")
	return c
}

func signUpdate(out io.Writer, path, update string, names []string) error {
	var keys []ed25519.PrivateKey
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		key, err := bundle.ParseSigner(text)
		if err != nil {
			return fmt.Errorf("--key %s: %w", name, err)
		}
		keys = append(keys, key)
	}
	_, l, _, err := openImage(path)
	if err != nil {
		return err
	}
	m := bundle.Manifest{Version: l.Version, Board: l.Board, Index: l.Index, Encryption: supportsEncryption(l)}
	if err := writeFile(update, func(f *os.File) error { return bundle.Write(f, m, ofVersion(l), keys...) }); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(out, "%s updates machines with board type %s to version %s, rollback index %d\n", update, l.Board, l.Version, l.Index)
	for _, key := range keys {
		if public, ok := key.Public().(ed25519.PublicKey); ok {
			_, _ = fmt.Fprintln(out, "signed by", bundle.Fingerprint(public))
		}
	}
	return nil
}

// ofVersion returns the files to put into an update: the system files in the image's boot slot A,
// renamed so that they can be installed into either A/B slot.
func ofVersion(l disk.Layout) (files []bundle.Source) {
	for _, f := range l.Boot {
		name, raspberry := strings.CutPrefix(f.Name, slot.Tryboot{}.StagingPath(slot.A))
		if f.Name == unifiedName {
			name = "cairn.efi"
		} else if !raspberry {
			continue
		}
		files = append(files, bundle.Source{Name: name, Content: bytes.NewReader(f.Data)})
	}
	return files
}

func supportsEncryption(l disk.Layout) bool {
	for _, f := range l.Boot {
		if f.Name == bundle.EncryptionFile {
			return true
		}
	}
	return false
}
