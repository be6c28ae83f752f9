package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/u-root/u-root/pkg/dt"

	"cairn/cmd/cairn-image/fat"
	"cairn/platform/appliance/raspberry"
	"cairn/platform/appliance/slot"
)

// raspberryConfig is the content of config.txt and, until the first update, of tryboot.txt. The
// letter in os_prefix selects the slot to boot. Package platform/appliance/slot changes that letter
// in place, which requires the file to be at most 512 bytes.
//
// It relies on the following behaviour, which Raspberry Pi documents and Debian's firmware package
// implements:
//
//   - A Pi 3 boots from the first MBR partition, which must be FAT. It tolerates a GPT on the same
//     card if the protective GPT entry is the second entry of the MBR (package gpt, Hybrid).
//   - os_prefix is prepended to the names of the kernel, the initramfs, cmdline.txt and the device
//     tree. The firmware ignores the prefix unless it finds both the kernel and the device tree
//     there.
//   - The kernel is kernel8.img. It is uncompressed, as in Debian's own images, because the
//     firmware has an undocumented size limit for compressed kernels.
//   - upstream_kernel makes the firmware load device trees by their Linux names. However, it
//     validates os_prefix first, using Raspberry Pi's own names. Some device trees are therefore
//     stored under both names.
//   - The firmware passes the screen's framebuffer to the kernel automatically, and loads no
//     overlay unless a file requests one.
//   - A Pi 5 has all its firmware in EEPROM. It boots kernel8.img if there is no kernel_2712.img.
//   - gpu_mem=32 leaves more memory to cairn than the desktop default. 16 would require a different
//     start.elf.
const raspberryConfig = `# The letter in the next line says which version starts. cairn changes it.
os_prefix=cairn-a/
arm_64bit=1
initramfs initramfs.img followkernel
upstream_kernel=1
enable_uart=1
gpu_mem=32
`

// raspberryFirmware lists the firmware files that a Raspberry Pi boots from. A Pi 3 uses
// bootcode.bin, start.elf and fixup.dat. A Pi 4 has its boot code in EEPROM, and uses start4.elf
// and fixup4.dat.
var raspberryFirmware = []string{"bootcode.bin", "start.elf", "fixup.dat", "start4.elf", "fixup4.dat"}

// raspberryTrees maps the file names that Linux uses for device trees to the names that the
// Raspberry Pi firmware uses.
var raspberryTrees = map[string]string{
	"bcm2837-rpi-3-b.dtb":      "bcm2710-rpi-3-b.dtb",
	"bcm2837-rpi-3-b-plus.dtb": "bcm2710-rpi-3-b-plus.dtb", // also for the 3 A+
	"bcm2837-rpi-cm3-io3.dtb":  "bcm2710-rpi-cm3.dtb",
	"bcm2837-rpi-zero-2-w.dtb": "bcm2710-rpi-zero-2.dtb",
	"bcm2711-rpi-cm4-io.dtb":   "bcm2711-rpi-cm4.dtb",
	pi5D0Tree:                  "bcm2712d0-rpi-5-b.dtb",
}

// isRaspberryTree reports whether a file of the kernel package is a device tree for a 64-bit
// Raspberry Pi.
func isRaspberryTree(file string) bool {
	chip, _, ok := strings.Cut(path.Base(file), "-rpi-")
	return ok && path.Ext(file) == ".dtb" && slices.Contains([]string{"bcm2837", "bcm2711", "bcm2712", "bcm2712-d"}, chip)
}

// raspberryPi returns the boot files for a Raspberry Pi, whose firmware does not support EFI.
func raspberryPi(b board, packages string, s *system, _, cmdline string) ([]fat.File, error) {
	if len(s.trees) == 0 {
		return nil, errors.New("the kernel package has no device trees for a Raspberry Pi")
	}
	staged := slot.Tryboot{}.StagingPath(slot.A)
	files := []fat.File{
		{Name: staged + "kernel8.img", Data: s.kernel},
		{Name: staged + "initramfs.img", Data: s.initrd},
		{Name: staged + "cmdline.txt", Data: []byte(cmdline + "\n")},
	}
	for _, name := range slices.Sorted(maps.Keys(s.trees)) {
		if name == pi5Tree && s.trees[pi5D0Tree] == nil {
			continue // a kernel that predates the D0 stepping has no network on a Pi 5
		}
		tree, err := withMessage(s.trees[name])
		if err == nil && (name == pi5Tree || name == pi5D0Tree) {
			tree, err = withActivityLED(tree)
		}
		if err != nil {
			return nil, fmt.Errorf("device tree %s: %w", name, err)
		}
		files = append(files, fat.File{Name: staged + name, Data: tree})
		if other := raspberryTrees[name]; other != "" {
			files = append(files, fat.File{Name: staged + other, Data: tree})
		}
	}
	overlays, err := raspberryOverlays(s.trees)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(overlays)) {
		files = append(files, fat.File{Name: staged + "overlays/" + name, Data: overlays[name]})
	}

	const licence = "usr/share/doc/raspi-firmware/copyright"
	firmware, err := readPackage(packages, b, "raspi-firmware_", func(file string) bool {
		return file == licence || path.Dir(file) == "usr/lib/raspi-firmware"
	})
	if err != nil {
		return nil, err
	}
	files = append(files,
		fat.File{Name: "config.txt", Data: []byte(raspberryConfig)},
		fat.File{Name: "tryboot.txt", Data: []byte(raspberryConfig)},
		fat.File{Name: "firmware-licence.txt", Data: firmware[licence]}, // must be distributed with the firmware
	)
	for _, name := range raspberryFirmware {
		body := firmware["usr/lib/raspi-firmware/"+name]
		if body == nil || firmware[licence] == nil {
			return nil, fmt.Errorf("the package raspi-firmware lacks %s or its licence", name)
		}
		files = append(files, fat.File{Name: name, Data: body})
	}
	return files, nil
}

// withMessage adds a reserved page of memory to a device tree. At runtime, package raspberry uses
// that page to ask the Raspberry Pi's firmware to boot a newly installed version once.
func withMessage(tree []byte) ([]byte, error) {
	t, err := dt.ReadFDT(bytes.NewReader(tree))
	if err != nil {
		return nil, err
	}
	memory, ok := t.RootNode.LookupChildByName("reserved-memory")
	if !ok {
		return nil, errors.New("missing reserved-memory node")
	}
	var reg []uint32
	for _, field := range []struct {
		cells string
		value uint32
	}{{"#address-cells", raspberry.MessageAt}, {"#size-cells", raspberry.MessageSize}} {
		cells, ok := memory.LookProperty(field.cells)
		if !ok {
			return nil, fmt.Errorf("the reserved-memory node has no %s", field.cells)
		}
		n, err := cells.AsU32()
		if err != nil || n < 1 || n > 2 {
			return nil, fmt.Errorf("the reserved-memory node has %s %x, want 1 or 2", field.cells, cells.Value)
		}
		reg = append(append(reg, make([]uint32, n-1)...), field.value)
	}
	memory.Children = append(memory.Children, dt.NewNode(fmt.Sprintf("%s@%x", raspberry.MessageNode, raspberry.MessageAt), dt.WithProperty(
		dt.PropertyU32Array("reg", reg),
		dt.Property{Name: "no-map"},
	)))
	var out bytes.Buffer
	_, err = t.Write(&out)
	return out.Bytes(), err
}
