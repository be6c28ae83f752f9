package main

import (
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/cpuguy83/go-md2man/v2/md2man"
)

// buildShared builds the files that all architectures share: shell completions, which the binary
// generates, the manual pages, the licences and the changelog.
func (r *release) buildShared() error {
	if err := r.build(r.binary(host()), host()); err != nil {
		return err
	}
	text, err := r.query("version", "--json")
	if err != nil {
		return err
	}
	var v struct {
		Format int `json:"data_format"`
	}
	if err := json.Unmarshal([]byte(text), &v); err != nil || v.Format == 0 {
		return fmt.Errorf("cairn version --json reports no data_format: %s", text)
	}
	r.format = fmt.Sprint(v.Format)
	for _, shell := range []string{"bash", "zsh", "fish"} {
		script, err := r.query("completion", shell)
		if err != nil {
			return err
		}
		if err := r.write("completion."+shell, []byte(script)); err != nil {
			return err
		}
	}
	for page, source := range map[string]string{"cairn.1": "commands.md", "cairn.toml.5": "settings.md"} {
		if err := r.writeManual(page, source); err != nil {
			return err
		}
	}
	if err := r.writeLicences(); err != nil {
		return err
	}
	if err := r.listManual(); err != nil {
		return err
	}
	changelog := fmt.Sprintf("cairn (%s) stable; urgency=medium\n\n  * Built from commit %s.\n  * Changed behaviour by release: docs/release-notes.md.\n\n -- %s  %s\n",
		r.version, r.commit, maintainer, r.time.Format("Mon, 02 Jan 2006 15:04:05 -0700"))
	entry := fmt.Sprintf("- semver: %s\n  date: %s\n  packager: %s\n  changes:\n    - note: Built from commit %s. Changed behaviour by release is in docs/release-notes.md.\n",
		r.version, r.time.Format(time.RFC3339), maintainer, r.commit)
	return errors.Join(r.write("changelog.gz", zipped([]byte(changelog))), r.write("changelog.yaml", []byte(entry)))
}

// listManual finds the manual's pages and their images, which the packages ship for sites without
// internet access.
func (r *release) listManual() error {
	return fs.WalkDir(os.DirFS(r.root), "docs", func(name string, _ fs.DirEntry, err error) error {
		switch filepath.Ext(name) {
		case ".md", ".png", ".svg":
			r.manual = append(r.manual, name)
		}
		return err
	})
}

var licence = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)`)

// writeLicences collects the licences of the modules linked into the binary. They must be
// distributed with it.
func (r *release) writeLicences() error {
	info, err := buildinfo.ReadFile(r.binary(host()))
	if err != nil {
		return err
	}
	var all strings.Builder
	fmt.Fprintf(&all, "cairn %s, from commit %s, under the Apache License 2.0\n\n", r.version, r.commit)
	own, err := os.ReadFile(filepath.Join(r.root, "LICENSE"))
	if err != nil {
		return err
	}
	fmt.Fprintf(&all, "%s\n\nThe runtime and standard library of %s have the licence of golang.org/x/sys, below.\n\n", own, info.GoVersion)
	for _, m := range info.Deps {
		c := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", m.Path)
		c.Dir = r.root
		dir, err := c.Output()
		if err != nil {
			return fmt.Errorf("find module %s: %w", m.Path, err)
		}
		module := os.DirFS(strings.TrimSpace(string(dir)))
		// A package that a module has copied from elsewhere, such as go-jose's json, has its own licence.
		names, err := fs.Glob(module, "*")
		nested, nestedErr := fs.Glob(module, "*/*")
		if err = errors.Join(err, nestedErr); err != nil {
			return err
		}
		before := all.Len()
		for _, name := range append(names, nested...) {
			if info, err := fs.Stat(module, name); err != nil || info.IsDir() || !licence.MatchString(info.Name()) {
				continue
			}
			text, err := fs.ReadFile(module, name)
			if err != nil {
				return err
			}
			fmt.Fprintf(&all, "%s %s, %s\n\n%s\n\n", m.Path, m.Version, name, text)
		}
		if all.Len() == before {
			return fmt.Errorf("module %s has no licence", m.Path)
		}
	}
	console, err := r.consoleLicences()
	if err != nil {
		return err
	}
	return r.write("licences.gz", zipped(append([]byte(all.String()), console...)))
}

// writeManual converts a page of docs/reference into a manual page.
func (r *release) writeManual(page, source string) error {
	text, err := os.ReadFile(filepath.Join(r.root, "docs/reference", source))
	if err != nil {
		return err
	}
	name, section, _ := strings.Cut(page[len("cairn"):], ".")
	if name == "" && section == "toml.5" {
		name, section = ".toml", "5"
	}
	_, body, _ := strings.Cut(string(text), "-->\n")
	title := fmt.Sprintf("%% CAIRN%s %s \"%s\" \"cairn %s\"\n\n# NAME\n\ncairn%s - %s\n", strings.ToUpper(name), section, r.time.Format("January 2006"), r.version, name, summary)
	return r.write(page+".gz", zipped(md2man.Render([]byte(title+forTerminals(body)))))
}

// forTerminals adapts a reference page for a terminal. It turns tables, which would be too wide,
// into definition lists, and removes links.
func forTerminals(body string) string {
	var out strings.Builder
	var head []string // header of the current table
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "- [") {
			continue // the page's table of contents
		}
		line = links.ReplaceAllString(line, "$1")
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), " | ")
		switch {
		case strings.HasPrefix(line, "|---"):
		case !strings.HasPrefix(line, "|"):
			head = nil
			out.WriteString(line)
		case head == nil:
			head = cells
		default:
			last := len(cells) - 1
			fmt.Fprintf(&out, "\n**%s**\n: %s", strings.Trim(cells[0], "` "), strings.TrimSpace(cells[last]))
			for i := 1; i < last; i++ {
				if value := strings.TrimSpace(cells[i]); value != "" {
					fmt.Fprintf(&out, " (%s: %s)", strings.TrimSpace(head[i]), value)
				}
			}
			out.WriteString("\n")
		}
	}
	return out.String()
}

func (r *release) write(name string, b []byte) error {
	return os.WriteFile(filepath.Join(r.work, name), b, 0o644)
}

// zipped compresses b with gzip, without a file name or timestamp.
func zipped(b []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	_, _ = w.Write(b)                                       // writing to a bytes.Buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}
