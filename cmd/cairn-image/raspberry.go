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

// raspberryConfig is config.txt and, before the first update, tryboot.txt. Its letter says which
// version starts: package platform/appliance/slot changes it in place, and wants at most 512 bytes.
//
// What is relied on is in Raspberry Pi's documentation, and Debian's package has firmware that does it:
//
//   - A Pi 3 looks for a card's files in the first partition of the MBR, which has to be FAT. It gets
//     along with a GPT beside that if the MBR's entry for the GPT is the second (package gpt, Hybrid).
//   - os_prefix stands before the names of kernel, initramfs, cmdline.txt and device tree, if kernel and
//     device tree are there. Otherwise the firmware ignores it.
//   - The kernel is kernel8.img. It is not packed, as in Debian's own images: the firmware takes packed
//     ones only up to a size that nobody tells.
//   - upstream_kernel takes the device trees by Linux's names. But os_prefix is judged before that, by
//     Raspberry Pi's own names. So some are there under both.
//   - The firmware tells the kernel of the screen by itself, and reads no overlay unless a file asks for
//     one.
//   - gpu_mem leaves the memory to cairn that a desktop would need. 16 would take another start.elf.
const raspberryConfig = `# The letter in the next line says which version starts. cairn changes it.
os_prefix=cairn-a/
arm_64bit=1
initramfs initramfs.img followkernel
upstream_kernel=1
enable_uart=1
gpu_mem=32
`

// raspberryFirmware are the files that a Raspberry Pi starts from. A Pi 3 takes the first three. A Pi 4
// has the first in a chip, and takes the last two.
var raspberryFirmware = []string{"bootcode.bin", "start.elf", "fixup.dat", "start4.elf", "fixup4.dat"}

// raspberryTrees are the names that Raspberry Pi gives to device trees, by Linux's.
var raspberryTrees = map[string]string{
	"bcm2837-rpi-3-b.dtb":      "bcm2710-rpi-3-b.dtb",
	"bcm2837-rpi-3-b-plus.dtb": "bcm2710-rpi-3-b-plus.dtb", // also for the 3 A+
	"bcm2837-rpi-cm3-io3.dtb":  "bcm2710-rpi-cm3.dtb",
	"bcm2837-rpi-zero-2-w.dtb": "bcm2710-rpi-zero-2.dtb",
	"bcm2711-rpi-cm4-io.dtb":   "bcm2711-rpi-cm4.dtb",
}

// isRaspberryTree picks the device trees of 64-bit Raspberry Pis from the kernel's package.
func isRaspberryTree(file string) bool {
	return strings.HasPrefix(file, "usr/lib/linux-image-") &&
		(strings.HasPrefix(path.Base(file), "bcm2711-rpi-") || strings.HasPrefix(path.Base(file), "bcm2837-rpi-"))
}

// raspberryPi gives the files for a Raspberry Pi 3 or 4, whose firmware knows no EFI.
func raspberryPi(b board, packages string, s *system, _, cmdline string) ([]fat.File, error) {
	if len(s.trees) == 0 {
		return nil, errors.New("the kernel package has no device trees for a Raspberry Pi")
	}
	place := slot.Tryboot{}.Place(slot.A)
	files := []fat.File{
		{Name: place + "kernel8.img", Data: s.kernel},
		{Name: place + "initramfs.img", Data: s.initrd},
		{Name: place + "cmdline.txt", Data: []byte(cmdline + "\n")},
	}
	for _, name := range slices.Sorted(maps.Keys(s.trees)) {
		tree, err := withMessage(s.trees[name])
		if err != nil {
			return nil, fmt.Errorf("device tree %s: %w", name, err)
		}
		files = append(files, fat.File{Name: place + name, Data: tree})
		if other := raspberryTrees[name]; other != "" {
			files = append(files, fat.File{Name: place + other, Data: tree})
		}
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
		fat.File{Name: "firmware-licence.txt", Data: firmware[licence]}, // which has to go with it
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

// withMessage keeps a page of memory from the kernel, for messages to the firmware (package raspberry).
func withMessage(tree []byte) ([]byte, error) {
	t, err := dt.ReadFDT(bytes.NewReader(tree))
	if err != nil {
		return nil, err
	}
	memory, ok := t.RootNode.LookupChildByName("reserved-memory")
	if !ok {
		return nil, errors.New("missing reserved-memory node")
	}
	cells, ok := memory.LookProperty("#address-cells")
	if !ok {
		return nil, errors.New("the reserved-memory node has no #address-cells")
	}
	n, err := cells.AsU32()
	if err != nil || n < 1 || n > 2 {
		return nil, fmt.Errorf("the reserved-memory node has #address-cells %d, want 1 or 2: %w", n, err)
	}
	memory.Children = append(memory.Children, dt.NewNode(fmt.Sprintf("%s@%x", raspberry.MessageNode, raspberry.MessageAt), dt.WithProperty(
		dt.PropertyU32Array("reg", append(make([]uint32, n-1), raspberry.MessageAt, raspberry.MessageSize)),
		dt.Property{Name: "no-map"},
	)))
	var out bytes.Buffer
	_, err = t.Write(&out)
	return out.Bytes(), err
}
