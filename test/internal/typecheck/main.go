// Command typecheck type-checks packages and their dependencies for other platforms. It finds what
// usually breaks a cross build, such as a constant that overflows 32 bits or a function that one
// operating system lacks. It generates no code, so it takes seconds where a build takes minutes.
//
// Usage: typecheck DIRECTORY OS/ARCH…
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck DIRECTORY OS/ARCH…")
		os.Exit(2)
	}
	for _, platform := range os.Args[2:] {
		fmt.Printf("type-check %s for %s\n", os.Args[1], platform)
		if err := check(os.Args[1], platform); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

// listed is a package as `go list` describes it.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Standard        bool
}

// check type-checks the packages in and below dir. It returns the errors of the first package that
// has any.
func check(dir, platform string) error {
	goos, goarch, _ := strings.Cut(platform, "/")
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,Standard", "./...")
	list.Dir, list.Stderr = dir, os.Stderr
	list.Env = append(list.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	c := checker{files: token.NewFileSet(), sizes: types.SizesFor("gc", goarch), checked: map[string]*types.Package{}}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); { // dependencies come first
		var p listed
		if err := packages.Decode(&p); err != nil {
			return err
		}
		if err := c.check(p); err != nil {
			return err
		}
	}
	return nil
}

type checker struct {
	files   *token.FileSet
	sizes   types.Sizes
	checked map[string]*types.Package
}

func (c checker) check(p listed) (failures error) {
	if p.ImportPath == "unsafe" {
		c.checked[p.ImportPath] = types.Unsafe
		return nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(c.files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	config := types.Config{
		Sizes: c.sizes, IgnoreFuncBodies: p.Standard,
		Importer: importer(func(path string) *types.Package { return c.checked[cmp.Or(p.ImportMap[path], path)] }),
		Error:    func(err error) { failures = errors.Join(failures, err) },
	}
	c.checked[p.ImportPath], _ = config.Check(p.ImportPath, c.files, files, nil) // its error is the first of failures
	return failures
}

type importer func(path string) *types.Package

func (find importer) Import(path string) (*types.Package, error) { return find(path), nil }
