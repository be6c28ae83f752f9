package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn-image/disk"
	"cairn/platform/appliance/gpt"
)

func inspectCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "inspect IMAGE",
		Short: "Show an image's board, version, partitions, files and checksums",
		Long:  "Show the contents of an image. The image may be compressed with xz or zstd.",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			image, layout, table, err := openImage(args[0])
			if err != nil {
				return err
			}
			out := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			if _, err := io.WriteString(out, describe(image.Size(), layout, table)); err != nil {
				return err
			}
			return out.Flush()
		},
	}
}

// openImage reads a plain or compressed image and parses its layout.
func openImage(path string) (*disk.Memory, disk.Layout, gpt.Table, error) {
	image, err := disk.Open(path)
	if err != nil {
		return nil, disk.Layout{}, gpt.Table{}, err
	}
	layout, table, err := disk.Read(image, image.Size())
	if err != nil {
		return nil, layout, table, fmt.Errorf("%s: %w", path, err)
	}
	return image, layout, table, nil
}

// describe returns a report on an image, with tab-separated columns.
func describe(size int64, layout disk.Layout, table gpt.Table) string {
	var b strings.Builder
	fmt.Fprintf(&b, "version\t%s\nboard\t%s\nrollback index\t%d\nmade\t%s\nsize\t%d\n", layout.Version, layout.Board, layout.Index,
		layout.Time.Format("2006-01-02 15:04:05 UTC"), size)
	b.WriteString("\nPARTITION\tFIRST BYTE\tSIZE\n")
	for _, p := range table.Partitions {
		fmt.Fprintf(&b, "%s\t%d\t%d\n", p.Name, p.Offset(), p.Size())
	}
	b.WriteString("\nFILE\tSIZE\tSHA-256\n")
	for _, f := range layout.Boot {
		fmt.Fprintf(&b, "%s\t%d\t%x\n", f.Name, len(f.Data), sha256.Sum256(f.Data))
	}
	return b.String()
}
