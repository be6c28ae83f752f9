//go:build linux

package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"strings"
)

// loader parses and type-checks packages against the compiled form of their imports.
type loader struct {
	positions *token.FileSet
	config    types.Config
	info      *types.Info
	files     map[string]*ast.File
}

func newLoader(rules []rule) (*loader, error) {
	args := []string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}
	for _, r := range rules {
		args = append(args, "./"+path.Dir(r.file))
	}
	listed, err := goCommand(args...)
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for line := range strings.SplitSeq(listed, "\n") {
		name, file, _ := strings.Cut(line, " ")
		exports[name] = file
	}
	positions := token.NewFileSet()
	open := func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) }
	return &loader{
		positions: positions,
		config:    types.Config{Importer: importer.ForCompiler(positions, "gc", open)},
		info:      &types.Info{Types: map[ast.Expr]types.TypeAndValue{}},
		files:     map[string]*ast.File{},
	}, nil
}

// file returns a file's syntax, and adds the types of its package to l.info.
func (l *loader) file(name string) (*ast.File, error) {
	if l.files[name] == nil {
		if err := l.load(path.Dir(name)); err != nil {
			return nil, err
		}
	}
	if l.files[name] == nil {
		return nil, fmt.Errorf("%s is not part of its package; correct rules.txt", name)
	}
	return l.files[name], nil
}

func (l *loader) load(dir string) error {
	found, err := build.ImportDir(dir, 0)
	if err != nil {
		return err
	}
	var files []*ast.File
	for _, name := range found.GoFiles {
		name = path.Join(dir, name)
		if l.files[name], err = parser.ParseFile(l.positions, name, nil, 0); err != nil {
			return err
		}
		files = append(files, l.files[name])
	}
	_, err = l.config.Check(dir, l.positions, files, l.info)
	return err
}

func goCommand(args ...string) (string, error) {
	var problems strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, &problems)
	}
	return string(out), nil
}
