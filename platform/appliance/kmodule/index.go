package kmodule

import (
	"fmt"
	"slices"
	"strings"
)

// header begins an index. The number is the format's version.
const header = "cairn-modules 1 "

// Index lists the modules of an image, which all belong to one kernel.
type Index struct {
	Release string   // the kernel release, as reported by uname
	Modules []Module // sorted by name
}

// Module is a kernel module of the image.
type Module struct {
	Name    string   // with underscores, as in /proc/modules
	Before  []Needed // all transitive dependencies, in load order
	Aliases []string // modalias patterns of the devices that the module handles
}

// Needed is a dependency of a module.
type Needed struct {
	Name     string
	Optional bool // the module that depends on Name can load even if Name fails to load
}

// IndexFile is the path of the index in the initramfs.
func IndexFile(release string) string { return "/lib/modules/" + release + "/index" }

// File is the path of a module in the initramfs, where it is compressed with xz.
func File(release, name string) string { return "/lib/modules/" + release + "/" + name + ".ko.xz" }

// Parse reads an index. It accepts only what String writes.
func Parse(text string) (*Index, error) {
	first, rest, _ := strings.Cut(text, "\n")
	release, ok := strings.CutPrefix(first, header)
	if !ok || release == "" {
		return nil, fmt.Errorf("index of kernel modules begins with %.40q, expected %q and a kernel release", first, header)
	}
	x := &Index{Release: release}
	for line := range strings.Lines(rest) {
		line = strings.TrimSuffix(line, "\n")
		if alias, ok := strings.CutPrefix(line, " "); ok {
			if len(x.Modules) == 0 {
				return nil, fmt.Errorf("index of kernel modules: alias %q comes before any module", alias)
			}
			m := &x.Modules[len(x.Modules)-1]
			m.Aliases = append(m.Aliases, alias)
			continue
		}
		words := strings.Split(line, " ")
		m := Module{Name: words[0]}
		for _, word := range words[1:] {
			name, optional := strings.CutSuffix(word, "?")
			m.Before = append(m.Before, Needed{name, optional})
		}
		x.Modules = append(x.Modules, m)
	}
	return x, x.check()
}

// check returns the first problem that would make a load fail later: a missing dependency, or a
// module that is out of order and would be missed by the binary search.
func (x *Index) check() error {
	for i, m := range x.Modules {
		if m.Name == "" || i > 0 && x.Modules[i-1].Name >= m.Name {
			return fmt.Errorf("index of kernel modules: %q is out of order", m.Name)
		}
		for _, b := range m.Before {
			if x.find(b.Name) == nil {
				return fmt.Errorf("index of kernel modules: %s depends on %q, which is missing", m.Name, b.Name)
			}
		}
	}
	return nil
}

// String returns the index in the format that Parse reads.
func (x *Index) String() string {
	var b strings.Builder
	b.WriteString(header + x.Release + "\n")
	for _, m := range x.Modules {
		b.WriteString(m.Name)
		for _, n := range m.Before {
			b.WriteString(" " + n.Name)
			if n.Optional {
				b.WriteByte('?')
			}
		}
		b.WriteByte('\n')
		for _, alias := range m.Aliases {
			b.WriteString(" " + alias + "\n")
		}
	}
	return b.String()
}

func (x *Index) find(name string) *Module {
	i, ok := slices.BinarySearchFunc(x.Modules, name, func(m Module, name string) int { return strings.Compare(m.Name, name) })
	if !ok {
		return nil
	}
	return &x.Modules[i]
}

// Match returns the names of the modules that match its argument. The argument is a device's
// modalias (from sysfs or a uevent), an alias that the kernel requests (such as fs-ext4), or a
// module name.
func (x *Index) Match(wanted string) []string {
	var names []string
	for _, m := range x.Modules {
		if covers(m.Name, wanted) || slices.ContainsFunc(m.Aliases, func(alias string) bool { return covers(alias, wanted) }) {
			names = append(names, m.Name)
		}
	}
	return names
}

// Order returns a module's dependencies in load order, followed by the module itself. It returns
// nil if the image does not have the module.
func (x *Index) Order(name string) []Needed {
	m := x.find(name)
	if m == nil {
		return nil
	}
	return append(slices.Clone(m.Before), Needed{Name: name})
}
