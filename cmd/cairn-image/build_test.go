package main

import (
	"bytes"
	"crypto/x509"
	"debug/pe"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"cairn/cmd/cairn-image/kmodule"
	"cairn/cmd/cairn-image/specimen"
	"cairn/platform/appliance/bundle"
)

// kernelPackages writes a kernel in three packages, and the firmware packages. The kernel has the
// whole list of modules built in, except r8169.
func kernelPackages(t *testing.T, dir, arch string, trees map[string]string) {
	t.Helper()
	top := "usr/lib/modules/7.3-" + arch + "/"
	base := map[string]string{top + "modules.builtin": strings.Replace(strings.Join(kmodule.ListedFor(arch, "7.3"), ".ko\n"), "r8169.ko", "", 1)}
	for name, tree := range trees {
		base[top+"dtb/"+name] = tree
	}
	module := specimen.CompressedModule("name=r8169", "firmware=rtl_nic/link.fw", "firmware=rtl_nic/unreleased.fw")
	all := map[string]map[string]string{
		"linux-base-7.3":    base,
		"linux-binary-7.3":  {top + "vmlinuz": "the kernel"},
		"linux-modules-7.3": {top + "kernel/drivers/net/r8169.ko.xz": string(module)},
	}
	for _, name := range firmwarePackages {
		all[name] = map[string]string{}
	}
	all["firmware-realtek"] = map[string]string{"usr/lib/firmware/rtl_nic/1.fw": "code", "usr/lib/firmware/rtl_nic/link.fw": "-> 1.fw"}
	for name, files := range all {
		write(t, filepath.Join(dir, arch, name+"_1_all.deb"), specimen.Package(files))
	}
}

// packages makes a directory as the script fetch does.
func packages(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	kernelPackages(t, dir, "amd64", nil)
	write(t, filepath.Join(dir, "amd64", "systemd-boot-efi_252_amd64.deb"), specimen.Package(map[string]string{
		"usr/lib/systemd/boot/efi/linuxx64.efi.stub":   string(specimen.Stub(nil)),
		"usr/lib/systemd/boot/efi/systemd-bootx64.efi": "the loader",
	}))
	return dir
}

func write(t *testing.T, name string, body []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, body, 0o644); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	body, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

func build(args ...string) error {
	c := rootCommand()
	c.SetArgs(append([]string{"build"}, args...))
	c.SetOut(new(bytes.Buffer))
	return c.Execute()
}

func TestBuild(t *testing.T) {
	dir := packages(t)
	program := filepath.Join(dir, "cairn")
	write(t, program, specimen.Module("any program for x86-64"))
	out := func(name string) string { return filepath.Join(dir, name) }
	write(t, out("settings"), []byte("lan = true\nanonymous = true\n"))
	if err := build("--board", "amd64", "--cairn", program, "--packages", dir, "--version", "v1.2.3", "--config", out("settings"),
		"--out", out("img"), "--kernel-out", out("kernel"), "--initrd-out", out("initrd")); err != nil {
		t.Fatal(err)
	}
	_, layout, _, err := openImage(out("img"))
	if err != nil {
		t.Fatal(err)
	}
	found := map[string][]byte{}
	for _, f := range layout.Boot {
		found[f.Name] = f.Data
	}
	unified := found[unifiedName]
	file, err := pe.NewFile(bytes.NewReader(unified))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		".osrel":   "ID=cairn\nNAME=cairn\nPRETTY_NAME=\"cairn 1.2.3\"\nVERSION_ID=1.2.3\n",
		".cmdline": boards[0].cmdline,
		".linux":   string(read(t, out("kernel"))),
		".initrd":  string(read(t, out("initrd"))),
	} {
		s := file.Section(name)
		if s == nil || string(unified[s.Offset:][:s.VirtualSize]) != want {
			t.Errorf("section %s is not %.80q", name, want)
		}
	}

	if string(found["EFI/BOOT/BOOTX64.EFI"]) != "the loader" || found["loader/loader.conf"] == nil || string(found[settingsName]) != "lan = true\nanonymous = true\n" {
		t.Errorf("the boot partition has other files: %d", len(found))
	}
	if info, err := os.Stat(out("img")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read an image with a secret: %v, %v", info.Mode(), err)
	}
}

// A running image reads what it is and whom it trusts from its first file system. The private half of
// a key stays out of it.
func TestIdentity(t *testing.T) {
	private, public := filepath.Join(t.TempDir(), "update.key"), filepath.Join(t.TempDir(), "update.pub")
	key := newKey(t, private, 3)
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	write(t, public, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	for _, trust := range []string{private, public} {
		files, err := (&buildOptions{board: "amd64", version: "v1.2.3", index: 7, trust: trust}).identity()
		if err != nil {
			t.Fatal(err)
		}
		root := fstest.MapFS{}
		for _, f := range files {
			root[strings.TrimPrefix(f.Path, "/")] = &fstest.MapFile{Data: f.Body}
			if bytes.Contains(f.Body, []byte("PRIVATE")) {
				t.Errorf("%s has the private key", f.Path)
			}
		}
		m, trusted, err := bundle.ReadRelease(root)
		if err != nil || m.Board != "amd64" || m.Version != "v1.2.3" || m.Index != 7 || len(trusted) != 1 || !trusted[0].Equal(key) {
			t.Errorf("it reads %+v and %d keys, %v", m, len(trusted), err)
		}
	}
	write(t, public, []byte("no key"))
	if _, err := (&buildOptions{trust: public}).identity(); err == nil {
		t.Error("a file without a key: no error")
	}
}

func TestBuildRefuses(t *testing.T) {
	dir := packages(t)
	program, text := filepath.Join(dir, "cairn"), filepath.Join(dir, "text")
	write(t, program, specimen.Module("any program for x86-64"))
	write(t, text, []byte("text"))
	out := filepath.Join(dir, "out")
	for _, c := range []struct{ want, board, cairn, out string }{
		{"want one of amd64", "pdp11", program, out},
		{"nothing to write", "amd64", program, ""},
		{"has no disk image", "armv7", program, out},
		{"not a Linux executable", "amd64", text, out},
		{"requires EM_AARCH64", "arm64", program, out},
	} {
		err := build("--board", c.board, "--cairn", c.cairn, "--packages", dir, "--out", c.out, "--version", "v1")
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("error %v, want one that says %q", err, c.want)
		}
		if _, err := os.Stat(out); err == nil {
			t.Errorf("%s: there is an image", c.want)
		}
	}
	if err := build("--board", "amd64", "--cairn", program, "--packages", dir, "--kernel-out", out, "--xz"); err == nil {
		t.Error("--xz without an image: no error")
	}
	err := build("--board", "amd64", "--cairn", program, "--packages", t.TempDir(), "--out", out, "--version", "v1")
	if err == nil || !strings.Contains(err.Error(), "cmd/cairn-image/fetch") {
		t.Errorf("no packages: %v", err)
	}
}
