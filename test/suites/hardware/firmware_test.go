//go:build hardware

package hardware

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/platform/appliance/status"
	"cairn/test/image/machine"
)

func init() {
	ownPreparations["TestFirmwareSecureBoot"] = `
test/check/need sbverify sbsigntool
test/check/need curl curl
test/check/need qemu-img qemu-utils`
	ownPreparations["TestFirmwareSecureBootARM"] = `
test/check/need qemu-system-aarch64 qemu-system-arm
test/check/need /usr/share/AAVMF/AAVMF_CODE.ms.fd qemu-efi-aarch64
mkdir -p "$1/arm64"
[ -e "$1/arm64/cairn-arm64.img" ] || test/suites/image/build "$1/arm64" arm64`
}

const unifiedImage = "::EFI/Linux/cairn-a.efi"

// secureBoard returns a machine whose firmware supports Secure Boot and is in setup mode.
func secureBoard(board string) machine.Config {
	if board == "arm64" {
		return machine.Config{Board: board, Memory: 512, Firmware: machine.Firmware{Code: "/usr/share/AAVMF/AAVMF_CODE.ms.fd", Variables: "/usr/share/AAVMF/AAVMF_VARS.fd"}}
	}
	return machine.Config{
		Memory:   384, // this firmware leaves less room for the initramfs
		Firmware: machine.Firmware{Code: "/usr/share/OVMF/OVMF_CODE_4M.secboot.fd", Variables: "/usr/share/OVMF/OVMF_VARS_4M.fd"},
		More:     []string{"-M", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on"},
	}
}

func secureBootKey(t *testing.T, name string) string {
	key := filepath.Join(scratch(t), "secure-boot.pem")
	run(t, "cairn-image", "secure-boot-key", "--name", name, key)
	return key
}

func signed(t *testing.T, image, key string) string {
	out := filepath.Join(scratch(t), "signed.img")
	run(t, "cairn-image", "sign", "--key", key, "--out", out, image)
	return out
}

func bundled(t *testing.T, image string) string {
	out := filepath.Join(scratch(t), "cairn.update")
	run(t, "cairn-image", "bundle", "--key", built("update.key"), "--out", out, image)
	return out
}

// extracted copies a file out of an image's boot partition.
func extracted(t *testing.T, image, name string) string {
	out := filepath.Join(scratch(t), "file")
	run(t, "mcopy", "-i", image+"@@4M", name, out)
	return out
}

// modified returns a copy of an image in which one letter of the kernel command line differs.
func modified(t *testing.T, image string) string {
	return withCommandLine(t, image, "panic=10", "panic=11")
}

// withCommandLine returns a copy of an image in which a part of the kernel command line is replaced
// by a text of the same length.
func withCommandLine(t *testing.T, image, old, text string) string {
	file := extracted(t, image, unifiedImage)
	b, err := os.ReadFile(file)
	check(t, err)
	changed := bytes.Replace(b, []byte(old), []byte(text), 1)
	if bytes.Equal(changed, b) {
		t.Fatal("the kernel command line was not found")
	}
	check(t, os.WriteFile(file, changed, 0o600))
	out := flashedFile(t, image, "")
	run(t, "mcopy", "-o", "-i", out+"@@4M", file, unifiedImage)
	return out
}

func wantText(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in %.2000q", want, got)
		}
	}
}

// updateAccepted is in the result of sendUpdate if the machine installs the update.
const updateAccepted = "status 204"

// sendUpdate sends an update to a machine whose admin has logged in, and returns the response.
// Unlike `cairn cluster update`, it also sends the version that the machine already runs.
func sendUpdate(v *vm, file string) string {
	password, err := os.ReadFile(filepath.Join(v.dir, "password"))
	check(v.t, err)
	return run(v.t, "curl", "-sS", "--noproxy", "*", "--cacert", filepath.Join(v.dir, "ca.pem"), "--user", "admin:"+string(password),
		"--write-out", "status %{http_code}", "-H", "Content-Type: "+status.UpdateType, "--data-binary", "@"+file, "https://"+v.Address+":9600/api/v1/appliance/update")
}

// refuses checks that the firmware of a machine that has enrolled a key does not boot an image. It
// returns a machine with that image, which is off.
func refuses(t *testing.T, enrolled *vm, cfg machine.Config, image string) *vm {
	cfg.Firmware.Variables, cfg.Disk = filepath.Join(enrolled.dir, "variables"), diskOf(t, image, gigabyte)
	v := newVM(t, cfg)
	v.on()
	// The firmware reports both a loader that it refuses and one that returns an error.
	v.await("Access Denied")
	v.Kill()
	if v.reported("Linux version") > 0 {
		t.Error("the kernel has started")
	}
	return v
}

// A virtual machine with a qcow2 disk enrols the owner's key, and then takes only what that key has
// signed.
func TestFirmwareSecureBoot(t *testing.T) {
	t.Parallel()
	dir, key, settings := scratch(t), secureBootKey(t, "the owner"), managed(t)
	image, qcow, toml := signed(t, built("cairn-amd64.img"), key), filepath.Join(dir, "vm.qcow2"), filepath.Join(dir, "cairn.toml")
	for _, name := range []string{unifiedImage, "::EFI/BOOT/BOOTX64.EFI"} {
		run(t, "sbverify", "--cert", key, extracted(t, image, name))
	}
	check(t, os.WriteFile(toml, []byte(settings), 0o600))
	for _, file := range []string{qcow, filepath.Join(dir, "vm.img")} {
		run(t, "cairn-image", "flash", image, file, "--size", "2G", "--config", toml)
	}
	run(t, "qemu-img", "check", qcow)
	run(t, "qemu-img", "compare", qcow, filepath.Join(dir, "vm.img"))

	cfg := secureBoard("amd64")
	cfg.More = append(cfg.More, "-drive", "if=virtio,format=qcow2,discard=unmap,cache=unsafe,file="+qcow)
	v := newVM(t, cfg)
	v.on()
	v.serves()
	v.use("-keep", "before")
	a := v.admin(settings)
	wantText(t, a.run("machine", "status"), "with Secure Boot")
	licences, err := os.ReadFile(extracted(t, image, "::licences.txt"))
	check(t, err)
	wantText(t, string(licences), "source: linux ", "source: systemd ", "GNU GENERAL PUBLIC LICENSE", "github.com/spf13/cobra v", "@fontsource-variable/inter")
	if a.run("machine", "licences") != string(licences) {
		t.Error("the machine and its boot partition have different licences")
	}
	if v.await("from another computer"); v.reported("Try:") > 0 {
		t.Error("a machine without a shell suggests commands")
	}

	unsigned := built("cairn-amd64.img")
	for want, image := range map[string]string{
		"not signed for Secure Boot":  unsigned,
		"which is not enrolled":       signed(t, unsigned, secureBootKey(t, "another owner")),
		"does not match its contents": modified(t, image),
	} {
		wantText(t, sendUpdate(v, bundled(t, image)), want)
	}
	if boots := v.reported("Linux version"); boots != 1 {
		t.Errorf("the machine has booted %d times although it refused all updates", boots)
	}
	wantText(t, sendUpdate(v, bundled(t, image)), updateAccepted)
	v.await(`msg="this version is on trial"`)
	v.serves()
	wantText(t, v.admin(settings).run("machine", "status"), "in slot b", "with Secure Boot")
	v.use("-find", "before")
	if line := v.await("trimmed the data partition"); strings.HasSuffix(line, "bytes=0") {
		t.Error(line)
	}
	v.off()
	run(t, "qemu-img", "check", qcow)

	refuses(t, v, secureBoard("amd64"), modified(t, image))
	refuses(t, v, secureBoard("amd64"), unsigned)

	// An update that the firmware refuses after all, here on its last attempt, gives way to slot a.
	stuck := flashedFile(t, image, "")
	run(t, "mcopy", "-i", stuck+"@@4M", extracted(t, unsigned, unifiedImage), "::EFI/Linux/cairn-b+0-0.efi")
	run(t, "mren", "-i", stuck+"@@4M", "::loader/entries/cairn-b+0.conf", "::loader/entries/cairn-b+1-2.conf")
	back := refuses(t, v, secureBoard("amd64"), stuck)
	back.on()
	back.await("Linux version")
}

func TestFirmwareSecureBootARM(t *testing.T) {
	t.Parallel()
	image, settings := signed(t, built("arm64/cairn-arm64.img"), secureBootKey(t, "the owner")), managed(t)
	cfg := secureBoard("arm64")
	cfg.Disk = diskOf(t, flashedFile(t, image, settings), gigabyte)
	v := newVM(t, cfg)
	v.on()
	v.serves()
	wantText(t, v.admin(settings).run("machine", "status"), "with Secure Boot")
	v.Kill()
	refuses(t, v, cfg, modified(t, image))
}

func TestFirmwareLegacyBIOS(t *testing.T) {
	t.Parallel()
	v := newVM(t, machine.Config{Disk: flashed(t, ""), BIOS: true, More: []string{"-device", "VGA"}})
	v.on()
	dump := filepath.Join(v.dir, "screen")
	eventually(t, "read the screen", func() error {
		const textMemory, cells = 0xb8000, 80 * 25 // each cell is a character and its colour
		check(t, v.Monitor.Do("pmemsave", map[string]any{"val": textMemory, "size": 2 * cells, "filename": dump}))
		b, err := os.ReadFile(dump)
		check(t, err)
		var screen []byte
		for i := 0; i < len(b); i += 2 {
			screen = append(screen, b[i])
		}
		if !bytes.Contains(screen, []byte("cairn requires UEFI")) || !bytes.Contains(screen, []byte("next boot device.")) {
			return fmt.Errorf("it shows %q", bytes.Fields(screen))
		}
		return nil
	})
}
