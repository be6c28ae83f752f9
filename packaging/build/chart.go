package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// imageTag returns the version as the tag of a container image, which cannot contain a plus sign.
func (r *release) imageTag() string { return strings.ReplaceAll(r.version, "+", "_") }

// writeChart packages the Helm chart, with the tag of this build's image as its default.
func (r *release) writeChart() error {
	// Semantic versions have no leading zeros, but the time of day in r.version may have.
	version := regexp.MustCompile(`\.0+(\d+\+)`).ReplaceAllString(r.version, ".$1")
	const unpinned = "version: 0.0.0\nappVersion: \"\"\n"
	source := os.DirFS(filepath.Join(r.root, "packaging/kubernetes/chart"))
	var entries []entry
	err := fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		body, err := fs.ReadFile(source, name)
		if err == nil && name == "Chart.yaml" {
			if !bytes.Contains(body, []byte(unpinned)) {
				return errors.New("the versions in Chart.yaml are not the expected placeholders")
			}
			body = bytes.Replace(body, []byte(unpinned), fmt.Appendf(nil, "version: %s\nappVersion: %q\n", version, r.imageTag()), 1)
		}
		entries = append(entries, entry{name: "cairn/" + name, mode: 0o644, body: body})
		return err
	})
	if err != nil {
		return err
	}
	var archive bytes.Buffer
	if err := r.writeTar(&archive, entries); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, "cairn-"+version+".tgz"), zipped(archive.Bytes()), 0o644)
}
