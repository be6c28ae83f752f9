// Package siteops has what a command for one cluster shares with its counterpart in `cairn fleet`: it
// reads site files and update files, and presents plans and support bundles. It starts no goroutine.
package siteops

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/sitefile"
	"cairn/platform/plaintext"

	"github.com/spf13/cobra"
)

// Loader reads one site file, possibly for several sites in turn.
type Loader struct {
	// Site is that of sitefile.Sources. VariableFile is a path, or "".
	Site, VariableFile string

	variables []string
	warned    []string // unused variables
	content   []byte   // standard input can be read only once
}

// AddVariables adds the flag --var.
func (l *Loader) AddVariables(c *cobra.Command) {
	c.Flags().StringArrayVar(&l.variables, "var", nil, "set a variable, as NAME=VALUE (repeatable)")
}

// Load parses the file. Its error is a usage error.
func (l *Loader) Load(c *cobra.Command, name string) (*sitefile.File, error) {
	f, err := l.load(c, name)
	if err != nil {
		return nil, cli.Usage("%w", err)
	}
	return f, nil
}

func (l *Loader) load(c *cobra.Command, name string) (*sitefile.File, error) {
	sources := sitefile.Sources{Variables: map[string]string{}, Site: l.Site, LookupEnv: os.LookupEnv, ReadFile: func(other string, bytesMax int64) ([]byte, error) {
		if !filepath.IsAbs(other) {
			other = filepath.Join(filepath.Dir(name), other)
		}
		return cli.ReadInput(c, other, bytesMax)
	}}
	if l.VariableFile != "" {
		content, err := plaintext.ReadFile(l.VariableFile)
		if err == nil {
			sources.Variables, err = sitefile.ParseVariables(l.VariableFile, content)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, text := range l.variables {
		variable, value, ok := strings.Cut(text, "=")
		if !ok || value == "" { // an unset shell variable must not reset a setting
			return nil, fmt.Errorf("--var is %q, want NAME=VALUE", text)
		}
		sources.Variables[variable] = value
	}
	if l.content == nil {
		content, err := cli.ReadInput(c, name, plaintext.BytesMax)
		if err != nil {
			return nil, err
		}
		l.content = content
	}
	sources.AllowUnused = func(variable string) bool { return l.allowUnused(c, name, variable) }
	return sitefile.Parse(name, l.content, sources)
}

// allowUnused implements sitefile.Sources.AllowUnused. A site's own variables serve all files that
// are pushed to it, whereas --var and --var-file are meant for this file.
func (l *Loader) allowUnused(c *cobra.Command, name, variable string) bool {
	if l.Site == "" || slices.ContainsFunc(l.variables, func(text string) bool { return strings.HasPrefix(text, variable+"=") }) {
		return false
	}
	if !slices.Contains(l.warned, variable) {
		l.warned = append(l.warned, variable)
		cli.Note(c, "warning: %s sets the variable %q, which %s does not use", l.VariableFile, variable, name)
	}
	return true
}
