// Command typecheck type-checks packages and their dependencies for other platforms. It finds what
// usually breaks a cross build, such as a constant that overflows 32 bits or a function that one
// operating system lacks.
//
// Usage: typecheck DIRECTORY OS/ARCH…
package main

import (
	"fmt"
	"os"

	"cairn/test/internal/source"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck DIRECTORY OS/ARCH…")
		os.Exit(2)
	}
	for _, platform := range os.Args[2:] {
		fmt.Printf("type-check %s for %s\n", os.Args[1], platform)
		if _, err := source.Load(source.Config{Dir: os.Args[1], Platform: platform}); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}
