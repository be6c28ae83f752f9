// Package notice writes the text that accompanies an image: the exact versions of its software,
// where to get the source, and the licences. The package starts no goroutine.
package notice

import (
	"embed"
	"fmt"
	"io/fs"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// texts has the licences that Debian's copyright files refer to without quoting them.
//
//go:embed texts
var texts embed.FS

// Part is a piece of software in an image.
type Part struct {
	Name    string   // with the version
	Sources []string // lines that say where the source is
	Licence string
}

const introduction = `Software in the image of cairn %s

This file lists what the image contains, followed by the licences. Debian packages with the same
source share a licence.

If you pass the image or an update on to others, the GPL and the LGPL require that you also provide
the source of the packages under those licences. "apt-get source NAME=VERSION" downloads a current
version, and snapshot.debian.org keeps all earlier ones.

In an image for UEFI, one byte of systemd's EFI stub is modified: the string ".osrel" is "_osrel".

An update does not replace this file on the boot partition. "cairn machine licences" prints the
file of the version that a machine runs.

`

var commonLicence = regexp.MustCompile(`/usr/share/common-licenses/([A-Za-z0-9.-]*[A-Za-z0-9])`)

// Text returns the notice for an image.
func Text(version string, parts []Part) []byte {
	var list, licences strings.Builder
	section := func(title, text string) {
		fmt.Fprintf(&licences, "\n%s\n%s\n\n%s\n", strings.Repeat("=", 100), title, strings.TrimSpace(text))
	}
	var common []string
	for _, p := range parts {
		list.WriteString(p.Name + "\n")
		for _, source := range p.Sources {
			list.WriteString("    source: " + source + "\n")
		}
		if p.Licence != "" {
			section(p.Name, p.Licence)
		}
		for _, m := range commonLicence.FindAllStringSubmatch(p.Licence, -1) {
			common = append(common, m[1])
		}
	}
	slices.Sort(common)
	for _, name := range slices.Compact(common) {
		text, err := fs.ReadFile(texts, "texts/"+name)
		if err != nil {
			text = []byte("This licence is in Debian's package base-files.")
		}
		section("/usr/share/common-licenses/"+name, string(text))
	}
	return []byte(fmt.Sprintf(introduction, version) + list.String() + licences.String())
}

// relation matches a source package in the fields Source and Built-Using, such as "linux (= 6.1-1)".
var relation = regexp.MustCompile(`([a-z0-9][a-z0-9+.-]+)(?: \((?:= )?([^)]+)\))?`)

// Debian describes a Debian package, given its control file (deb-control(5)) and its copyright file.
func Debian(control, copyright []byte) Part {
	field := func(name string) string {
		_, rest, _ := strings.Cut("\n"+strings.ReplaceAll(string(control), "\n ", " "), "\n"+name+": ")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	p := Part{Name: "Debian package " + field("Package") + " " + field("Version"), Licence: string(copyright)}
	sources := field("Source")
	if sources == "" {
		sources = field("Package")
	}
	// A signed kernel's Source has only the signatures. Built-Using names the kernel's source.
	for _, m := range relation.FindAllStringSubmatch(sources+", "+field("Built-Using"), -1) {
		name, version := m[1], m[2]
		if version == "" {
			version = field("Version")
		}
		p.Sources = append(p.Sources, fmt.Sprintf("%s %s, https://snapshot.debian.org/package/%[1]s/%[3]s/", name, version, url.QueryEscape(version)))
	}
	return p
}
