package kmodule

import (
	"slices"
	"strings"
	"testing"

	"cairn/cmd/cairn-image/specimen"
	"cairn/platform/appliance/kmodule"
)

const top = "usr/lib/modules/7.3/"

// tree has a few modules, and everything else of amd64's list built in.
func tree(t *testing.T, modules ...[]string) *Tree {
	t.Helper()
	files := map[string][]byte{}
	var builtin strings.Builder
	for _, name := range ListedFor("amd64", "7.3") {
		if !slices.ContainsFunc(modules, func(m []string) bool { return m[0] == "name="+name }) {
			builtin.WriteString("kernel/" + name + ".ko\n")
		}
	}
	files[top+"modules.builtin"] = []byte(builtin.String())
	for _, fields := range modules {
		name := strings.TrimPrefix(fields[0], "name=")
		if strings.HasPrefix(name, "crc32c") {
			name = "crypto/" + name
		}
		files[top+"kernel/"+strings.ReplaceAll(name, "_", "-")+".ko.xz"] = specimen.CompressedModule(fields...)
	}
	built, err := NewTree("7.3", files)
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
	want := `cairn-modules 1 7.3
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
	if _, err := tree(t).Choose("arm64"); err == nil || !strings.Contains(err.Error(), "kernel 7.3 has no ahci_platform, ") {
		t.Errorf("a kernel without a module of the list: %v", err)
	}
}

func TestDamagedKernels(t *testing.T) {
	if _, err := NewTree("7.3", map[string][]byte{top + "kernel/a.ko.xz": specimen.CompressedModule("name=a")}); err == nil {
		t.Error("no list of built-in modules: no error")
	}
	for name, body := range map[string][]byte{
		"not compressed": specimen.Module("name=ext4"),
		"truncated":      specimen.CompressedModule("name=ext4")[:60],
		"without a name": specimen.CompressedModule("license=GPL"),
	} {
		damaged := tree(t)
		damaged.files["ext4"] = body
		if _, err := damaged.Choose("amd64"); err == nil || !strings.Contains(err.Error(), "read module ext4") {
			t.Errorf("a module that is %s: %v", name, err)
		}
	}
}

func TestFirmwareOfChosenModules(t *testing.T) {
	built := tree(t,
		[]string{"name=r8169", "softdep=pre: realtek", "firmware=b.fw", "firmware=a.fw"},
		[]string{"name=realtek", "firmware=phy.bin", "firmware=a.fw"},
		[]string{"name=btusb", "firmware=bluetooth.bin"})
	x, err := built.Choose("amd64")
	if err != nil {
		t.Fatal(err)
	}
	if got := built.Firmware(x); !slices.Equal(got, []string{"a.fw", "b.fw", "phy.bin"}) {
		t.Errorf("firmware %v", got)
	}
}

func TestOnlyTheStableKernelMayLackRecentModules(t *testing.T) {
	for release, want := range map[string]bool{"6.12.122+deb13-arm64": false, "7.3.8+deb13-arm64": true} {
		if got := slices.Contains(ListedFor("arm64", release), "rp1_pci"); got != want {
			t.Errorf("%s: rp1_pci is required: %v, want %v", release, got, want)
		}
	}
}

func TestInTree(t *testing.T) {
	for file, want := range map[string]bool{
		top + "kernel/fs/ext4/ext4.ko.xz":        true,
		top + "modules.builtin":                  true,
		top + "modules.builtin.modinfo":          false,
		top + "kernel/sound/soundcore.ko.xz":     false,
		top + "kernel/drivers/media/tuner.ko.xz": false,
		"boot/vmlinuz-7.3":                       false,
	} {
		if got := InTree(file); got != want {
			t.Errorf("%s: %v, want %v", file, got, want)
		}
	}
}

func TestEveryNameIsListedOnce(t *testing.T) {
	for _, arch := range []string{"amd64", "arm64", "armhf"} {
		names := ListedFor(arch, "7.3")
		slices.Sort(names)
		for i := range names[1:] {
			if names[i] == names[i+1] {
				t.Errorf("%s: %s is listed twice", arch, names[i])
			}
		}
	}
}
