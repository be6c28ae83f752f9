package notice

import (
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
)

const ownLicence = `Copyright 2026, The cairn project. cairn is licensed under the Apache License 2.0:
/usr/share/common-licenses/Apache-2.0

It contains the root certificates of Mozilla's NSS trust store, under the Mozilla Public License 2.0:
/usr/share/common-licenses/MPL-2.0`

// consoleLicences has the versions and licences of the web console's npm packages, in a clone.
const consoleLicences = "engine/services/console/dist/licenses.txt.gz"

// Program describes the cairn binary, with its Go modules and its web console. It needs the go
// command, and a clone of cairn around the working directory or this program. Without them it
// returns what it has found, and an error.
func Program(version string, binary []byte) ([]Part, error) {
	parts := []Part{{Name: "cairn " + version, Licence: ownLicence}}
	info, err := buildinfo.Read(bytes.NewReader(binary))
	if err != nil {
		return parts, err
	}
	parts = append(parts, Part{Name: "Go " + info.GoVersion, Licence: "The runtime and the standard library have the licence of golang.org/x/sys."})
	var modules []string
	for _, m := range info.Deps {
		modules = append(modules, m.Path+"@"+m.Version)
	}
	dirs, err := download(modules)
	for _, m := range info.Deps {
		p := Part{Name: "Go module " + m.Path + " " + m.Version}
		if dir := dirs[m.Path]; dir != "" {
			p.Licence = moduleLicence(os.DirFS(dir))
		}
		if p.Licence == "" && err == nil {
			err = fmt.Errorf("found no licence of the module %s", m.Path)
		}
		parts = append(parts, p)
	}
	console, consoleErr := readConsoleLicences()
	return append(parts, Part{Name: "The web console's npm packages, with the versions given below", Licence: console}), errors.Join(err, consoleErr)
}

// download returns the directories of modules in Go's module cache, by module path.
func download(modules []string) (map[string]string, error) {
	c := exec.Command("go", append([]string{"mod", "download", "-json"}, modules...)...)
	c.Dir = os.TempDir() // in a module, the command could change go.sum
	out, err := c.Output()
	dirs := map[string]string{}
	for list := json.NewDecoder(bytes.NewReader(out)); ; {
		var m struct {
			Path string `json:"Path"`
			Dir  string `json:"Dir"`
		}
		if list.Decode(&m) != nil {
			break
		}
		dirs[m.Path] = m.Dir
	}
	if err != nil {
		return dirs, fmt.Errorf("go mod download: %w", err)
	}
	return dirs, nil
}

var licenceName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)`)

// moduleLicence returns the licence files of a module, and of the packages at its first level,
// which it may have copied from elsewhere.
func moduleLicence(module fs.FS) (all string) {
	for _, pattern := range []string{"*", "*/*"} {
		names, _ := fs.Glob(module, pattern) // the pattern is valid
		for _, name := range names {
			if !licenceName.MatchString(path.Base(name)) || path.Ext(name) == ".go" {
				continue
			}
			if text, err := fs.ReadFile(module, name); err == nil { // not a directory
				all += name + ":\n\n" + string(text) + "\n"
			}
		}
	}
	return all
}

func readConsoleLicences() (string, error) {
	working, _ := os.Getwd()   // after an error, only the other place is searched
	self, _ := os.Executable() // likewise
	for _, dir := range []string{working, self} {
		for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			file, err := os.ReadFile(filepath.Join(dir, consoleLicences))
			if err != nil {
				continue
			}
			r, err := gzip.NewReader(bytes.NewReader(file))
			if err != nil {
				return "", err
			}
			text, err := io.ReadAll(r)
			return string(text), err
		}
	}
	return "A machine serves these licences at /ui/licenses.txt.", errors.New("the web console's licences were not found: run the command in a clone of cairn")
}
