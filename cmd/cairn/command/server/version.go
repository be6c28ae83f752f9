package server

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/storage/datadir"
)

// VersionCommand returns `cairn version`.
func VersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this binary, its Go version and its platform",
		Args:    cobra.NoArgs,
		Example: "  cairn version",
		RunE: func(c *cobra.Command, _ []string) error {
			v := struct {
				Version string            `json:"version"`
				Go      string            `json:"go"`
				System  string            `json:"system"`
				Format  int               `json:"data_format"` // newest data directory format that this binary can open
				Modules map[string]string `json:"modules"`
			}{cli.Version, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, datadir.FormatMax, map[string]string{}}
			if info, ok := debug.ReadBuildInfo(); ok {
				for _, m := range info.Deps {
					v.Modules[m.Path] = m.Version
				}
			}
			out := cli.NewPrinter(c)
			if out.JSON {
				return out.Object(v)
			}
			out.Line(fmt.Sprintf("cairn %s (%s, %s)", v.Version, v.Go, v.System))
			return nil
		},
	}
}
