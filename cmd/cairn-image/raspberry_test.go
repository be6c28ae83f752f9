package main

import (
	"bytes"
	"debug/elf"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/u-root/u-root/pkg/dt"

	"cairn/cmd/cairn-image/specimen"
	"cairn/platform/appliance/slot"
)

// raspberryPackages makes a directory as the script fetch does, and a program for it.
func raspberryPackages(t *testing.T, firmware map[string]string) (dir, program string) {
	t.Helper()
	dir = t.TempDir()
	kernelPackages(t, dir, "arm64", map[string]string{
		"broadcom/bcm2837-rpi-3-b.dtb":           string(rawTree(t, 1, 1)),
		"broadcom/bcm2711-rpi-4-b.dtb":           string(rawTree(t, 2, 1)),
		"broadcom/bcm2712-rpi-5-b.dtb":           string(rawTree(t, 2, 2)),
		"broadcom/bcm2712-d-rpi-5-b.dtb":         string(rawTree(t, 2, 2)),
		"rockchip/rk3568-radxa-cm3j-rpi-cm4.dtb": "another tree",
	})
	write(t, filepath.Join(dir, "arm64", "raspi-firmware_1_all.deb"), specimen.Package(firmware))
	program = filepath.Join(dir, "cairn")
	body := specimen.Module("any program")
	body[18] = byte(elf.EM_AARCH64) // e_machine
	write(t, program, body)
	return dir, program
}

// rawTree makes a device tree whose addresses and sizes have the given numbers of cells.
func rawTree(t *testing.T, cells, sizeCells uint32, reserved ...*dt.Node) []byte {
	t.Helper()
	tree := dt.FDT{Header: dt.Header{Magic: 0xd00dfeed, Version: 17, LastCompVersion: 16}, RootNode: dt.NewNode("", dt.WithChildren(dt.NewNode("reserved-memory",
		dt.WithProperty(dt.PropertyU32("#address-cells", cells), dt.PropertyU32("#size-cells", sizeCells)), dt.WithChildren(reserved...))))}
	var b bytes.Buffer
	if _, err := tree.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// reserved is the same tree with the page for messages.
func reserved(t *testing.T, cells, sizeCells uint32) string {
	t.Helper()
	return string(rawTree(t, cells, sizeCells, dt.NewNode("cairn-message@10000000", dt.WithProperty(
		dt.PropertyU32Array("reg", slices.Concat([]uint32{0, 0x10000000}[2-cells:], []uint32{0, 4096}[2-sizeCells:])), dt.Property{Name: "no-map"}))))
}

func firmwareFiles() map[string]string {
	files := map[string]string{"usr/share/doc/raspi-firmware/copyright": "who may copy it", "usr/lib/raspi-firmware/start_x.elf": "with a camera"}
	for _, name := range raspberryFirmware {
		files["usr/lib/raspi-firmware/"+name] = "firmware " + name
	}
	return files
}

func TestRaspberryPiImage(t *testing.T) {
	dir, program := raspberryPackages(t, firmwareFiles())
	out := func(name string) string { return filepath.Join(dir, name) }
	if err := build("--board", "pi", "--cairn", program, "--packages", dir, "--version", "v1.2.3",
		"--out", out("img"), "--initrd-out", out("initrd")); err != nil {
		t.Fatal(err)
	}
	_, layout, _, err := openImage(out("img"))
	if err != nil {
		t.Fatal(err)
	}
	if layout.Board != "pi" || !layout.Hybrid {
		t.Errorf("board %s, hybrid partition table %v", layout.Board, layout.Hybrid)
	}
	want := map[string]string{
		"config.txt":                    raspberryConfig,
		"tryboot.txt":                   raspberryConfig,
		"firmware-licence.txt":          "who may copy it",
		licencesName:                    "a text that names the version",
		"bootcode.bin":                  "firmware bootcode.bin",
		"start.elf":                     "firmware start.elf",
		"fixup.dat":                     "firmware fixup.dat",
		"start4.elf":                    "firmware start4.elf",
		"fixup4.dat":                    "firmware fixup4.dat",
		"cairn-a/kernel8.img":           "the kernel",
		"cairn-a/initramfs.img":         string(read(t, out("initrd"))),
		"cairn-a/cmdline.txt":           "console=tty0 console=ttyAMA10,115200 console=ttyS1,115200 panic=10 loglevel=6 gpt rootfstype=ramfs iomem=relaxed " + raspberryQuirks + "\n",
		"cairn-a/bcm2711-rpi-4-b.dtb":   reserved(t, 2, 1),
		"cairn-a/bcm2712-rpi-5-b.dtb":   reserved(t, 2, 2),
		"cairn-a/bcm2712-d-rpi-5-b.dtb": reserved(t, 2, 2),
		"cairn-a/bcm2712d0-rpi-5-b.dtb": reserved(t, 2, 2),
		"cairn-a/overlays/README":       overlaysReadme,
		"cairn-a/bcm2837-rpi-3-b.dtb":   reserved(t, 1, 1),
		"cairn-a/bcm2710-rpi-3-b.dtb":   reserved(t, 1, 1),
	}
	overlays, err := raspberryOverlays(map[string][]byte{pi5Tree: rawTree(t, 2, 2), pi5D0Tree: rawTree(t, 2, 2)})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"bcm2712d0", "rtc-ds1307", "rtc-ds3231", "rtc-pcf8523", "rtc-pcf8563", "rtc-pcf85063"} {
		want["cairn-a/overlays/"+name+".dtbo"] = string(overlays[name+".dtbo"])
	}
	var files []slot.File // as PID 1 lists them
	for _, f := range layout.Boot {
		if f.Name == licencesName && strings.Contains(string(f.Data), "v1.2.3") {
			want[f.Name] = string(f.Data)
		}
		if text, ok := want[f.Name]; !ok || text != string(f.Data) {
			t.Errorf("%s has %d bytes that it should not have", f.Name, len(f.Data))
		}
		delete(want, f.Name)
		files = append(files, slot.File{Name: strings.TrimSuffix(f.Name, "/kernel8.img"), Size: int64(len(f.Data)), Text: string(f.Data)})
	}
	if len(want) > 0 {
		t.Errorf("missing: %v", slices.Sorted(maps.Keys(want)))
	}
	if s := (slot.Tryboot{}).States(files); s[slot.A] != slot.Proven || s[slot.B] != slot.Empty {
		t.Errorf("slots stand as %v", s)
	}
	if steps := (slot.Tryboot{}).Set(files, slot.B, slot.Trying); len(steps) != 1 {
		t.Errorf("an update cannot be tried: %v", steps)
	}
}

// Slots change the letter of os_prefix in place, and a disk writes a sector whole. The firmware ignores
// what stands behind the 78th character of a line.
func TestRaspberryConfigIsShort(t *testing.T) {
	if len(raspberryConfig) > 512 {
		t.Errorf("it has %d bytes", len(raspberryConfig))
	}
	for line := range strings.Lines(raspberryConfig) {
		if len(line) > 78 {
			t.Errorf("this line is too long: %s", line)
		}
	}
}

func TestRaspberryPiNeedsItsFirmware(t *testing.T) {
	files := firmwareFiles()
	delete(files, "usr/lib/raspi-firmware/start4.elf")
	dir, program := raspberryPackages(t, files)
	args := []string{"--board", "pi", "--cairn", program, "--packages", dir, "--version", "v1", "--out", filepath.Join(dir, "img")}
	if err := build(args...); err == nil || !strings.Contains(err.Error(), "start4.elf") {
		t.Errorf("a package without start4.elf: %v", err)
	}
	if err := os.Remove(filepath.Join(dir, "arm64", "raspi-firmware_1_all.deb")); err != nil {
		t.Fatal(err)
	}
	if err := build(args...); err == nil || !strings.Contains(err.Error(), "cairn-image/fetch") {
		t.Errorf("no package: %v", err)
	}
}
