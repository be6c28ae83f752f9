package kmodule

import (
	"slices"
	"strings"
	"unicode"
)

// The owner's options must be known before the disk's driver is loaded, so the firmware delivers them.
const (
	// OptionsFile is on the boot partition of a UEFI machine. systemd's EFI stub adds it to the
	// initramfs as DeliveredOptionsFile (systemd-stub(7), "Companion Files").
	OptionsFile          = "loader/credentials/cairn-options.cred"
	DeliveredOptionsFile = "/.extra/global_credentials/cairn-options.cred"
	// optionsMark precedes the owner's options in the cmdline.txt of a Raspberry Pi. The kernel ignores
	// unknown words that contain a dot.
	optionsMark = " cairn.options "
)

// quirksBytesMax is the longest value of usb-storage.quirks (drivers/usb/storage/usb.c).
const quirksBytesMax = 127

// Options are the words of a kernel command line. The kernel applies MODULE.PARAMETER=VALUE only to
// built-in modules, and leaves the others to the program that loads them.
type Options []string

// ParseOptions splits a command line as the kernel does: double quotes protect spaces, and "--" ends it.
func ParseOptions(line string) (o Options) {
	var word strings.Builder
	quoted := false
	for _, r := range line {
		switch {
		case r == '"':
			quoted = !quoted
		case r == 0, unicode.IsSpace(r) && !quoted:
			o = append(o, word.String())
			word.Reset()
		default:
			word.WriteRune(r)
		}
	}
	o = append(o, word.String())
	if end := slices.Index(o, "--"); end >= 0 {
		o = o[:end]
	}
	return slices.DeleteFunc(o, func(word string) bool { return word == "" })
}

// SplitOption returns the parts of MODULE.PARAMETER=VALUE, with underscores for the hyphens in both
// names. The module of another option is "".
func SplitOption(option string) (module, parameter, value string) {
	name, value, _ := strings.Cut(option, "=")
	module, parameter, dotted := strings.Cut(strings.ReplaceAll(name, "-", "_"), ".")
	if !dotted {
		return "", module, value
	}
	return module, parameter, value
}

// List returns the comma-separated items of all occurrences of a parameter, the last occurrence first.
func (o Options) List(module, parameter string) (items []string) {
	for _, option := range slices.Backward(o) {
		if m, p, value := SplitOption(option); m == module && p == parameter && value != "" {
			items = append(items, strings.Split(value, ",")...)
		}
	}
	return items
}

// Blocks reports whether modprobe.blacklist names a module.
func (o Options) Blocks(module string) bool {
	return slices.ContainsFunc(o.List("modprobe", "blacklist"), func(name string) bool {
		return strings.ReplaceAll(name, "-", "_") == module
	})
}

// For returns the parameters of a module, for finit_module(2). The owner's usb-storage.quirks come
// before the image's instead of replacing them; the driver uses the first entry that matches.
func (o Options) For(module string) string {
	var words []string
	for _, option := range o {
		m, word, value := SplitOption(option)
		if m != module || word == "" {
			continue
		}
		if m == "usb_storage" && word == "quirks" {
			value = strings.Join(o.List(m, word), ",")
			if len(value) > quirksBytesMax {
				value = value[:max(strings.LastIndexByte(value[:quirksBytesMax+1], ','), 0)]
			}
		}
		if strings.Contains(option, "=") {
			word += `="` + value + `"`
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// WithOptions returns a cmdline.txt in which options replace those that an earlier call has added.
func WithOptions(cmdline string, options []string) string {
	line, _, _ := strings.Cut(cmdline, "\n") // the firmware reads only the first line
	line, _, marked := strings.Cut(line+" ", optionsMark)
	if !marked && len(options) == 0 {
		return cmdline
	}
	line = strings.TrimSpace(line)
	if len(options) > 0 {
		line += optionsMark + strings.Join(options, " ")
	}
	return line + "\n"
}
