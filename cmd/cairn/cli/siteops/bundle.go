package siteops

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
)

// SaveBundle writes a support bundle to a file or to standard output, and says what it lacks.
func SaveBundle(c *cobra.Command, to string, archive []byte) error {
	missing := missingIn(archive)
	if len(missing) > 0 {
		cli.Note(c, "The bundle lacks %s. Its README.txt says why.", cli.SomeNames(missing))
	}
	if cli.IsStdout(to) {
		out, err := cli.TakeStdout(c)
		if err == nil {
			_, err = out.Write(archive)
		}
		return err
	}
	if err := os.WriteFile(to, archive, 0o600); err != nil {
		return err
	}
	return cli.NewPrinter(c).Result("Wrote "+to+".", map[string]any{"file": to, "bytes": len(archive), "missing": missing})
}

// missingIn reads the archive's first file, which is its README.txt.
func missingIn(archive []byte) []string {
	names := []string{}
	unzipped, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return names
	}
	files := tar.NewReader(io.LimitReader(unzipped, 1<<20))
	_, _ = files.Next() // the text is then empty
	readme, _ := io.ReadAll(files)
	for line := range strings.Lines(string(readme)) {
		if name, _, ok := strings.Cut(line, " is missing: "); ok {
			names = append(names, name)
		}
	}
	return names
}
