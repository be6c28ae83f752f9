package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cairn/configs"
)

// Files of the service that a package installs. `cairn data move` writes the second one, which wins.
const (
	serviceSettings = "etc/cairn/cairn.toml"
	serviceMoved    = "etc/systemd/system/cairn.service.d/data.conf"
)

const dataHelp = " (default: the installed service's data directory, or else ./cairn-data)"

// dataDir finds the data directory of this machine's node, for commands that ask no running node. The
// first of these that says it counts: the flag, CAIRN_DATA, the file that CAIRN_CONFIG names, and the
// service, whose files are below root.
func dataDir(said, root string) (string, error) {
	dir := cmp.Or(said, os.Getenv("CAIRN_DATA"))
	if dir == "" && os.Getenv("CAIRN_CONFIG") == "" {
		dir = movedTo(filepath.Join(root, serviceMoved))
	}
	if dir == "" {
		cfg := configs.Defaults()
		name := cmp.Or(os.Getenv("CAIRN_CONFIG"), filepath.Join(root, serviceSettings))
		if err := cfg.ReadFile(name); err != nil && (os.Getenv("CAIRN_CONFIG") != "" || !errors.Is(err, fs.ErrNotExist)) {
			return "", fmt.Errorf("find the node's data directory: %w; specify it with --data", err)
		}
		dir = cfg.Data
	}
	whole, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("--data %s: %w", dir, err)
	}
	return whole, nil
}

// movedTo is the directory that a file of settings for the service manager names, or nothing.
func movedTo(file string) string {
	text, _ := os.ReadFile(file) // most machines have none
	for line := range strings.Lines(string(text)) {
		if dir, ok := strings.CutPrefix(strings.TrimSpace(line), `Environment="CAIRN_DATA=`); ok {
			return strings.TrimSuffix(dir, `"`)
		}
	}
	return ""
}
