// Command storednames lists the struct fields that reach JSON or TOML without a name in their tag.
// Such a field is stored and sent under its Go name, so renaming it would silently change a format.
//
// It follows values through parameters, results, fields and type parameters that hide their type.
// It does not follow function values, so it also requires that a struct which names one field for a
// format names all of them.
//
// Usage: storednames DIRECTORY…
package main

import (
	"fmt"
	"os"

	"cairn/test/internal/source"
)

func main() {
	status := 0
	for _, dir := range os.Args[1:] {
		program, err := source.Load(source.Config{Dir: dir, Platform: "linux/amd64", Tags: "appliance"})
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}
		for _, problem := range untagged(program) {
			fmt.Println(problem)
			status = 1
		}
	}
	os.Exit(status)
}
