package kmodule

import (
	"bytes"
	"debug/elf"
	"fmt"
	"io"
	"strings"

	"github.com/ulikunitz/xz"
)

// info is a kernel module's metadata. Linux's include/linux/module.h defines the fields.
type info struct {
	name    string
	depends []string // modules whose symbols this module uses
	before  []string // aliases of optional modules to load before this module
	after   []string // aliases of optional modules to load after this module
	aliases []string
	// firmware lists the files below /lib/firmware that the module may request.
	firmware []string
}

// readInfo parses the .modinfo section of an xz-compressed module, a list of NUL-terminated strings
// such as depends=mbcache,jbd2. File names and dependencies may have a hyphen where the name of the
// loaded module has an underscore.
func readInfo(compressed []byte) (info, error) {
	var m info
	r, err := xz.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return m, err
	}
	module, err := io.ReadAll(r)
	if err != nil {
		return m, err
	}
	file, err := elf.NewFile(bytes.NewReader(module))
	if err != nil {
		return m, err
	}
	section := file.Section(".modinfo")
	if section == nil {
		return m, fmt.Errorf("missing section .modinfo")
	}
	text, err := section.Data()
	if err != nil {
		return m, err
	}
	for field := range strings.SplitSeq(string(text), "\x00") {
		key, value, _ := strings.Cut(field, "=")
		switch key {
		case "name":
			m.name = underscored(value)
		case "depends":
			for name := range strings.SplitSeq(value, ",") {
				if name != "" {
					m.depends = append(m.depends, underscored(name))
				}
			}
		case "alias":
			m.aliases = append(m.aliases, value)
		case "firmware":
			m.firmware = append(m.firmware, value)
		case "softdep":
			m.addSoft(value)
		}
	}
	if m.name == "" {
		return m, fmt.Errorf("section .modinfo has no name field")
	}
	return m, nil
}

// addSoft adds the modules of a softdep such as "pre: crc32c post: mpls_gso". Like modprobe, it
// ignores words before the first "pre:" or "post:".
func (m *info) addSoft(softdep string) {
	var to *[]string
	for word := range strings.FieldsSeq(softdep) {
		switch {
		case word == "pre:":
			to = &m.before
		case word == "post:":
			to = &m.after
		case to != nil:
			*to = append(*to, word)
		}
	}
}

func underscored(name string) string { return strings.ReplaceAll(name, "-", "_") }
