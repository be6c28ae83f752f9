// Package source type-checks Go packages from their source, for the checks of test/check/lint. It
// compiles nothing, so it takes seconds where a build takes minutes.
package source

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

// Config selects the packages in and below Dir, as they are built for one platform.
type Config struct {
	Dir string
	// Platform is OS/ARCH.
	Platform string
	// Tags are build tags, separated by commas.
	Tags string
}

// Program is the main module's part of the selected packages and of their dependencies.
type Program struct {
	Positions *token.FileSet
	Packages  map[*types.Package][]*ast.File
	Info      *types.Info
}

// listed is a package as `go list` describes it.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Standard        bool
	Module          struct{ Main bool }
}

// Load type-checks the packages and their dependencies, without tests. It returns the errors of the
// first package that has any.
func Load(c Config) (*Program, error) {
	goos, goarch, _ := strings.Cut(c.Platform, "/")
	list := exec.Command("go", "list", "-deps", "-tags="+c.Tags, "-json=ImportPath,Dir,GoFiles,ImportMap,Standard,Module", "./...")
	list.Dir = c.Dir
	list.Stderr = os.Stderr
	list.Env = append(list.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	l := loader{program: newProgram(), sizes: types.SizesFor("gc", goarch), checked: map[string]*types.Package{}}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); { // dependencies come first
		var p listed
		if err := packages.Decode(&p); err != nil {
			return nil, err
		}
		if err := l.check(p); err != nil {
			return nil, err
		}
	}
	return l.program, nil
}

func newProgram() *Program {
	return &Program{
		Positions: token.NewFileSet(),
		Packages:  map[*types.Package][]*ast.File{},
		Info: &types.Info{
			Types:     map[ast.Expr]types.TypeAndValue{},
			Instances: map[*ast.Ident]types.Instance{},
			Defs:      map[*ast.Ident]types.Object{},
			Uses:      map[*ast.Ident]types.Object{},
		},
	}
}

type loader struct {
	program *Program
	sizes   types.Sizes
	checked map[string]*types.Package
}

func (l loader) check(p listed) (failures error) {
	if p.ImportPath == "unsafe" {
		l.checked[p.ImportPath] = types.Unsafe
		return nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(l.program.Positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	config := types.Config{
		Sizes: l.sizes, IgnoreFuncBodies: p.Standard,
		Importer: importer(func(path string) *types.Package { return l.checked[cmp.Or(p.ImportMap[path], path)] }),
		Error:    func(err error) { failures = errors.Join(failures, err) },
	}
	var info *types.Info
	if p.Module.Main {
		info = l.program.Info
	}
	checked, _ := config.Check(p.ImportPath, l.program.Positions, files, info) // its error is the first of failures
	l.checked[p.ImportPath] = checked
	if p.Module.Main {
		l.program.Packages[checked] = files
	}
	return failures
}

type importer func(path string) *types.Package

func (find importer) Import(path string) (*types.Package, error) { return find(path), nil }
