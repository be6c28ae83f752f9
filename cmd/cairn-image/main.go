// Command cairn-image builds and flashes bootable disk images that run only cairn.
//
// It is a separate module because, unlike cairn, it also runs on Windows and macOS, from which
// users often flash their SD cards. Each subcommand has its own file, and this file assembles them.
package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn-image/flash"
)

// version is set by the build.
var version = "unknown"

func main() {
	if err := rootCommand().Execute(); err != nil {
		fmt.Fprintln(os.Stderr, "cairn-image:", err)
		os.Exit(1)
	}
}

// rootCommand returns the root command with all its subcommands.
func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "cairn-image",
		Short:         "Build, inspect and flash bootable disk images that run only cairn",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version,
	}
	root.AddCommand(configCommand(), buildCommand(), inspectCommand(), flashCommand(flash.ThisHost()), bundleCommand(), updateKeyCommand(), secureBootKeyCommand(), signCommand())
	return root
}

// require marks flags as required.
func require(c *cobra.Command, names ...string) {
	for _, name := range names {
		if err := c.MarkFlagRequired(name); err != nil {
			panic(err) // no such flag
		}
	}
}
