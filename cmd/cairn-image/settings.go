package main

import (
	"fmt"
	"slices"
	"strings"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/fat"
	"cairn/configs"
	"cairn/platform/plaintext"
)

// settingsName is the file on the boot partition from which a machine reads its settings at boot.
const settingsName = "cairn.toml"

// readSettings reads a configuration file and validates it as the machine will. Errors must be
// caught here, because the machine usually has no screen to show them.
func readSettings(name string) ([]byte, error) {
	text, err := plaintext.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if _, err := configs.ForMachine(text); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// addSettings adds the configuration file to the boot partition, replacing any existing one.
func addSettings(l *disk.Layout, text []byte) {
	l.Boot = slices.DeleteFunc(l.Boot, func(old fat.File) bool { return strings.EqualFold(old.Name, settingsName) })
	l.Boot = append(l.Boot, fat.File{Name: settingsName, Data: text})
}
