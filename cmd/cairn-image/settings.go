package main

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/fat"
	"cairn/configs"
	"cairn/platform/appliance/kmodule"
	"cairn/platform/plaintext"
)

// settingsName is the file on the boot partition from which a machine reads its settings at boot.
const settingsName = "cairn.toml"

// errNoLogin is for a new machine that would refuse every client. The image generates no admin, because
// it has no shell to print the password.
var errNoLogin = errors.New("clients on other machines need a login, but the file has neither an [admin] nor a secret: " +
	"write the file with `cairn-image config`, or add anonymous = true")

// readSettings reads a configuration file and validates it as the machine will. Errors must be
// caught here, because the machine usually has no screen to show them.
func readSettings(name string) ([]byte, error) {
	text, err := plaintext.ReadFile(name)
	if err != nil {
		return nil, err
	}
	closed := false
	s, err := configs.ForMachineWith(func(c *configs.Config) error {
		closed = c.Lan && len(c.Anonymous) == 0
		return nil
	})(text)
	if err == nil && closed && s.Secret == "" && s.Admin.Name == "" {
		err = errNoLogin
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// addSettings adds a valid configuration file to the boot partition, replacing any existing one. It
// adds the file's kernel options too, because the first boot may need them to read the disk.
func addSettings(l *disk.Layout, text []byte) {
	put := func(name string, data []byte) {
		l.Boot = slices.DeleteFunc(l.Boot, func(old fat.File) bool { return strings.EqualFold(old.Name, name) })
		if data != nil {
			l.Boot = append(l.Boot, fat.File{Name: name, Data: data})
		}
	}
	put(settingsName, text)
	s, _ := configs.ForMachine(text) // readSettings has checked it
	for i, f := range l.Boot {
		if path.Base(f.Name) == "cmdline.txt" {
			l.Boot[i].Data = []byte(kmodule.WithOptions(string(f.Data), s.Kernel.Options))
		}
	}
	var options []byte
	if !l.Hybrid && len(s.Kernel.Options) > 0 {
		options = []byte(strings.Join(s.Kernel.Options, " ") + "\n")
	}
	put(kmodule.OptionsFile, options)
}
