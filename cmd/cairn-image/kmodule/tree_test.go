package kmodule

import (
	"slices"
	"strings"
	"testing"

	"cairn/cmd/cairn-image/specimen"
	"cairn/platform/appliance/kmodule"
)

const top = "lib/modules/6.1/"

// tree has a few modules, and everything else of amd64's list built in.
func tree(t *testing.T, modules ...[]string) *Tree {
	t.Helper()
	files := map[string][]byte{}
	var builtin strings.Builder
	for _, name := range Listed("amd64") {
		if !slices.ContainsFunc(modules, func(m []string) bool { return m[0] == "name="+name }) {
			builtin.WriteString("kernel/" + name + ".ko\n")
		}
	}
	files[top+"modules.builtin"] = []byte(builtin.String())
	for _, fields := range modules {
		files[top+"kernel/"+strings.TrimPrefix(fields[0], "name=")+".ko"] = specimen.Module(fields...)
	}
	built, err := NewTree("6.1", files)
	if err != nil {
		t.Fatal(err)
	}
	return built
}

func TestChoose(t *testing.T) {
	x, err := tree(t,
		[]string{"name=ext4", "softdep=pre: crypto-crc32c", "depends=jbd2,crc16", "alias=fs-ext4"},
		[]string{"name=jbd2", "softdep=pre: crypto-crc32c", "depends="},
		[]string{"name=crc16"},
		[]string{"name=crc32c_generic", "alias=crypto-crc32c"},
		[]string{"name=crc32c_intel", "alias=crypto-crc32c", "depends=crc16"},
		[]string{"name=vfat", "depends=fat"},
		[]string{"name=fat"},
		[]string{"name=nls_cp437"},
		[]string{"name=xhci_pci", "depends=xhci-hcd"},
		[]string{"name=xhci_hcd"},
		[]string{"name=btrfs", "depends=crc16"},
	).Choose("amd64")
	if err != nil {
		t.Fatal(err)
	}
	want := `cairn-modules 1 6.1
crc16
crc32c_generic
 crypto-crc32c
crc32c_intel crc16
 crypto-crc32c
ext4 crc32c_generic? crc16 crc32c_intel? jbd2
 fs-ext4
fat
jbd2 crc32c_generic? crc16? crc32c_intel?
nls_cp437
vfat nls_cp437? fat
xhci_hcd
xhci_pci xhci_hcd
`
	if x.String() != want {
		t.Errorf("chose\n%s\nwant\n%s", x, want)
	}
	if _, err := kmodule.Parse(x.String()); err != nil {
		t.Errorf("PID 1 could not read it: %v", err)
	}
}

func TestChooseRefuses(t *testing.T) {
	for want, modules := range map[string][][]string{
		"required module jbd2 is missing": {{"name=ext4", "depends=jbd2"}},
		"loaded after it":                 {{"name=ext4", "softdep=pre: a post: b"}},
	} {
		if _, err := tree(t, modules...).Choose("amd64"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one that says %q", err, want)
		}
	}
	if _, err := tree(t).Choose("arm64"); err == nil || !strings.Contains(err.Error(), "kernel 6.1 has no ahci_platform, ") {
		t.Errorf("a kernel without a module of the list: %v", err)
	}
}

func TestNewTreeRefuses(t *testing.T) {
	builtin := []byte("kernel/a.ko\n")
	for name, files := range map[string]map[string][]byte{
		"no list of what is built in": {top + "kernel/a.ko": specimen.Module("name=a")},
		"a module that is no ELF":     {top + "modules.builtin": builtin, top + "kernel/a.ko": []byte("text")},
		"a module without a name":     {top + "modules.builtin": builtin, top + "kernel/a.ko": specimen.Module("license=GPL")},
	} {
		if _, err := NewTree("6.1", files); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestInTree(t *testing.T) {
	for file, want := range map[string]bool{
		top + "kernel/fs/ext4/ext4.ko":        true,
		top + "modules.builtin":               true,
		top + "modules.builtin.modinfo":       false,
		top + "kernel/sound/soundcore.ko":     false,
		top + "kernel/drivers/media/tuner.ko": false,
		"boot/vmlinuz-6.1":                    false,
	} {
		if got := InTree(file); got != want {
			t.Errorf("%s: %v, want %v", file, got, want)
		}
	}
}

func TestEveryNameIsListedOnce(t *testing.T) {
	for _, arch := range []string{"amd64", "arm64", "armhf"} {
		names := Listed(arch)
		slices.Sort(names)
		for i := range names[1:] {
			if names[i] == names[i+1] {
				t.Errorf("%s: %s is listed twice", arch, names[i])
			}
		}
	}
}
