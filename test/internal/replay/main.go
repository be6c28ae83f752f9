// Command replay writes an overlay for `go test -overlay` that makes Go's runtime deterministic in a
// testing/synctest bubble, so that a seed of engine/sim replays exactly. It edits copies of the
// installed runtime's files. Nothing that is shipped is built with them.
//
// Usage:
//
//	go run ./test/internal/replay DIRECTORY
//
// The result is DIRECTORY/overlay.json. If the edits do not fit the toolchain, the overlay is empty,
// and the command says why and succeeds.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: replay DIRECTORY")
		os.Exit(2)
	}
	tools, err := installedToolchain()
	if err == nil {
		err = writeOverlay(tools, os.Args[1], os.Stderr)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(1)
	}
}

// toolchain is part of the output of `go env`.
type toolchain struct {
	Root        string `json:"GOROOT"`
	Version     string `json:"GOVERSION"`
	ModuleCache string `json:"GOMODCACHE"`
}

// installedToolchain describes the go command in PATH. `go run` puts its own first.
func installedToolchain() (tools toolchain, err error) {
	out, err := exec.Command("go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE").Output()
	if err != nil {
		return tools, fmt.Errorf("go env: %w", err)
	}
	err = json.Unmarshal(out, &tools)
	return tools, err
}

func writeOverlay(tools toolchain, dir string, warnings io.Writer) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	files, err := editRuntime(tools)
	if err != nil {
		_, _ = fmt.Fprintln(warnings, "replay is not checked:", err)
	}
	replace := map[string]string{}
	for original, text := range files {
		// With another extension, the go command does not take the directory for a package.
		replace[original] = filepath.Join(dir, filepath.Base(original)+".txt")
		if err := os.WriteFile(replace[original], []byte(text), 0o644); err != nil {
			return err
		}
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o644)
}
