//go:build linux

package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"go/build"
	"os"
	"path/filepath"
	"strings"
)

//go:embed switches.go.txt
var switches string

// buildTests compiles the tests of the mutants' package in the directory work, and returns the
// binary's path. In the binary, mutants[i] has the number i+1.
func buildTests(work string, mutants []mutant) (string, error) {
	dir := mutants[0].dir()
	found, err := build.ImportDir(dir, 0)
	if err != nil {
		return "", err
	}
	clause := "package " + found.Name + "\n"
	// The empty test file gives a package without tests a binary too.
	sources := map[string]string{dir + "/mutants.go": clause + switches, dir + "/mutants_test.go": clause}
	for _, m := range mutants {
		if name := m.start.Filename; sources[name] == "" {
			source, err := os.ReadFile(name)
			if err != nil {
				return "", err
			}
			sources[name] = instrument(name, source, mutants)
		}
	}
	overlay, err := writeOverlay(work, sources)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(work, "tests")
	_, err = goCommand("test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", binary, "./"+dir)
	return binary, err
}

// instrument adds the switches of the named file's mutants to its source. Lines keep their numbers.
func instrument(name string, source []byte, mutants []mutant) string {
	prefixes, suffixes, operators := map[int]string{}, map[int]string{}, map[int]string{}
	for i, m := range mutants {
		if m.start.Filename == name {
			prefixes[m.start.Offset] += fmt.Sprintf(m.prefix, i+1)
			suffixes[m.end.Offset] = m.suffix + suffixes[m.end.Offset]
			operators[m.operatorOffset] = m.operator
		}
	}
	var b strings.Builder
	for i := 0; i < len(source); i++ {
		b.WriteString(suffixes[i] + prefixes[i])
		if operator := operators[i]; operator != "" {
			b.WriteByte(',')
			i += len(operator) - 1
		} else {
			b.WriteByte(source[i])
		}
	}
	return b.String()
}

// writeOverlay stores the sources of one package in work, and returns the file for go's -overlay.
func writeOverlay(work string, sources map[string]string) (string, error) {
	replace := map[string]string{}
	for name, source := range sources {
		replace[name] = filepath.Join(work, filepath.Base(name))
		if err := os.WriteFile(replace[name], []byte(source), 0o600); err != nil {
			return "", err
		}
	}
	encoded, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(work, "overlay.json")
	return overlay, os.WriteFile(overlay, encoded, 0o600)
}
