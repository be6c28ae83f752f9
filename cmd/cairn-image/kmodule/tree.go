// Package kmodule selects the kernel modules for an image: a fixed list, plus all their
// dependencies. It builds the index from which PID 1 loads them.
//
// The package is pure: it is given the files of a kernel package, and starts no goroutine.
package kmodule

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"cairn/platform/appliance/kmodule"
)

// Tree holds the modules of one kernel. It decompresses only those that an image needs.
type Tree struct {
	release string
	files   map[string][]byte // compressed, by module name
	modules map[string]info   // the modules that have been parsed so far
	builtin map[string]bool   // modules built into the kernel
	crypto  []string          // the modules that implement checksums and ciphers
}

const (
	// Directory holds a subdirectory for the kernel in Debian's packages.
	Directory = "usr/lib/modules/"
	suffix    = ".ko.xz"
)

// unused lists directories of large kernel modules that an image never needs. Skipping them halves
// the memory usage of a build.
var unused = []string{"sound/", "drivers/gpu/", "drivers/infiniband/", "drivers/media/", "drivers/net/wireless/", "drivers/staging/"}

// InTree reports whether NewTree needs the given file of a kernel package.
func InTree(file string) bool {
	inside, ok := strings.CutPrefix(file, Directory)
	if !ok {
		return false
	}
	_, inside, _ = strings.Cut(inside, "/")
	if inside == "modules.builtin" {
		return true
	}
	folder, ok := strings.CutPrefix(inside, "kernel/")
	return ok && strings.HasSuffix(folder, suffix) && !slices.ContainsFunc(unused, func(u string) bool { return strings.HasPrefix(folder, u) })
}

// NewTree finds the modules in files, which are keyed by their paths in the kernel's packages. It
// retains their contents.
func NewTree(release string, files map[string][]byte) (*Tree, error) {
	t := &Tree{release: release, modules: map[string]info{}, files: map[string][]byte{}, builtin: map[string]bool{}}
	top := Directory + release + "/"
	for file := range strings.FieldsSeq(string(files[top+"modules.builtin"])) {
		t.builtin[underscored(strings.TrimSuffix(path.Base(file), ".ko"))] = true
	}
	if len(t.builtin) == 0 {
		return nil, fmt.Errorf("%smodules.builtin is missing or empty in the kernel package", top)
	}
	for file, body := range files {
		if !strings.HasPrefix(file, top) || !strings.HasSuffix(file, suffix) {
			continue
		}
		name := underscored(strings.TrimSuffix(path.Base(file), suffix))
		t.files[name] = body
		if path.Base(path.Dir(file)) == "crypto" && !strings.Contains(file, "/drivers/") {
			t.crypto = append(t.crypto, name)
		}
	}
	return t, nil
}

// parse returns the metadata of a module.
func (t *Tree) parse(name string) (info, error) {
	if m, ok := t.modules[name]; ok {
		return m, nil
	}
	body, ok := t.files[name]
	if !ok {
		return info{}, fmt.Errorf("required module %s is missing: it is not in the kernel package, or is in an excluded directory", name)
	}
	m, err := readInfo(body)
	if err != nil {
		return m, fmt.Errorf("read module %s: %w", name, err)
	}
	t.modules[name] = m
	return m, nil
}

// resolve returns the modules that a softdep refers to. A softdep is the name of a module, or the
// alias of a cryptographic algorithm.
func (t *Tree) resolve(softdep string) ([]string, error) {
	if name := underscored(softdep); t.files[name] != nil {
		return []string{name}, nil
	}
	for _, name := range t.crypto {
		if _, err := t.parse(name); err != nil {
			return nil, err
		}
	}
	return t.index(t.crypto).Match(softdep), nil
}

// index returns an index of the named modules, which must have been parsed, without their
// dependencies.
func (t *Tree) index(names []string) *kmodule.Index {
	x := &kmodule.Index{Release: t.release}
	for _, name := range slices.Sorted(slices.Values(names)) {
		x.Modules = append(x.Modules, kmodule.Module{Name: name, Aliases: t.modules[name].aliases})
	}
	return x
}

// File returns the compressed contents of a module.
func (t *Tree) File(name string) []byte { return t.files[name] }

// Firmware returns the sorted names of the firmware files that the modules of x, a result of
// Choose, may request.
func (t *Tree) Firmware(x *kmodule.Index) []string {
	var names []string
	for _, m := range x.Modules {
		names = append(names, t.modules[m.Name].firmware...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Choose selects the modules for an image of the given architecture, and returns their index. It
// fails if the kernel lacks a required module, so that a new kernel cannot drop a driver unnoticed.
func (t *Tree) Choose(arch string) (*kmodule.Index, error) {
	chosen := map[string][]kmodule.Needed{}
	var missing []string
	for _, name := range ListedFor(arch, t.release) {
		if _, ok := t.files[name]; !ok {
			if !t.builtin[name] {
				missing = append(missing, name)
			}
			continue
		}
		if err := t.add(chosen, name); err != nil {
			return nil, err
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("kernel %s has no %s: correct the list of modules for %s", t.release, strings.Join(missing, ", "), arch)
	}
	x := t.index(slices.Collect(maps.Keys(chosen)))
	for i := range x.Modules {
		x.Modules[i].Before = chosen[x.Modules[i].Name]
	}
	return x, nil
}

// add adds a module and its dependencies to the chosen map. Each module's entry lists the modules
// that must be loaded before it.
func (t *Tree) add(chosen map[string][]kmodule.Needed, name string) error {
	if _, ok := chosen[name]; ok {
		return nil
	}
	before, err := t.before(name)
	if err != nil {
		return err
	}
	if after := t.modules[name].after; len(after) > 0 {
		return fmt.Errorf("module %s requires %v to be loaded after it, which the index cannot express", name, after)
	}
	chosen[name] = before
	for _, b := range before {
		if err := t.add(chosen, b.Name); err != nil {
			return err
		}
	}
	return nil
}

// before returns the modules to load before the named module, in order. Modules that are reached
// only through a softdep are optional.
func (t *Tree) before(name string) ([]kmodule.Needed, error) {
	must := map[string]bool{}
	if err := t.walk(name, must, false, func(string) {}); err != nil {
		return nil, err
	}
	var needed []kmodule.Needed
	err := t.walk(name, map[string]bool{}, true, func(n string) {
		if n != name {
			needed = append(needed, kmodule.Needed{Name: n, Optional: !must[n]})
		}
	})
	return needed, err
}

// walk calls visit once for the module and for each of its dependencies, dependencies first. Like
// modprobe, it visits softdeps before hard dependencies.
func (t *Tree) walk(name string, seen map[string]bool, soft bool, visit func(string)) error {
	if seen[name] {
		return nil
	}
	seen[name] = true
	m, err := t.parse(name)
	if err != nil {
		return err
	}
	needs := m.depends
	if soft {
		needs = nil
		for _, alias := range slices.Concat(m.before, onDemand[name]) {
			names, err := t.resolve(alias)
			if err != nil {
				return err
			}
			needs = append(needs, names...)
		}
		needs = append(needs, m.depends...)
	}
	for _, n := range needs {
		if err := t.walk(n, seen, soft, visit); err != nil {
			return err
		}
	}
	visit(name)
	return nil
}
