// Command cairn-image makes and writes disk images whose only program is cairn.
//
// It is a module of its own, since it also runs where cairn does not: on Windows and macOS, beside
// the card reader. Each subcommand has a file of its own, and this file joins them.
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

// rootCommand is the program with all of its commands.
func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "cairn-image",
		Short:         "Build, inspect and flash bootable disk images that run only cairn",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version,
	}
	root.AddCommand(configCommand(), buildCommand(), inspectCommand(), flashCommand(flash.ThisHost()), bundleCommand())
	return root
}

// require marks flags that a command does not work without.
func require(c *cobra.Command, names ...string) {
	for _, name := range names {
		if err := c.MarkFlagRequired(name); err != nil {
			panic(err) // a flag that is not there
		}
	}
}
