package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// consoleDir holds the web console, whose libraries and fonts are embedded in the binary.
const consoleDir = "engine/services/console"

func (r *release) consoleLicences() ([]byte, error) {
	file, err := os.ReadFile(filepath.Join(r.root, consoleDir, "dist", "licenses.txt.gz"))
	if err != nil {
		return nil, err
	}
	text, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(text)
}

// consoleParts lists the npm packages in the console's bundle.
func (r *release) consoleParts() ([]component, error) {
	file, err := os.ReadFile(filepath.Join(r.root, consoleDir, "_web", "package.json"))
	if err != nil {
		return nil, err
	}
	var manifest struct{ Dependencies map[string]string }
	if err := json.Unmarshal(file, &manifest); err != nil {
		return nil, err
	}
	var parts []component
	for _, name := range slices.Sorted(maps.Keys(manifest.Dependencies)) {
		version := manifest.Dependencies[name]
		parts = append(parts, component{"library", name, version, "pkg:npm/" + strings.Replace(name, "@", "%40", 1) + "@" + version})
	}
	return parts, nil
}
