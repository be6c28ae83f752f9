package main

import (
	"debug/elf"
	"fmt"
	"strings"

	"cairn/cmd/cairn-image/fat"
)

// board is a type of machine for which images can be built.
type board struct {
	name    string // value of --board
	arch    string // Debian's name of the architecture
	machine elf.Machine
	cmdline string
	boot    bootFiles // nil if the board has no disk image and boots only with qemu's -kernel
	// stable selects Debian's stable kernel even if the backported one has been downloaded too.
	stable bool
}

// bootFiles returns the files of the boot partition, with the system installed in the first of the
// two A/B update slots.
type bootFiles func(b board, packages string, s *system, version, cmdline string) ([]fat.File, error)

// raspberryQuirks disables UAS for the USB-SATA bridges of ASMedia, VIA and JMicron that hang with it
// on a Raspberry Pi. Home Assistant OS lists the same devices.
const raspberryQuirks = "usb-storage.quirks=174c:55aa:u,174c:0829:u,2109:0715:u,152d:0578:u,152d:1561:u,152d:1576:u"

// boards lists the supported boards. About their kernel command lines:
//   - console and loglevel show kernel notices, which include cairn's messages, on the screen and
//     the serial port. A Raspberry Pi 5 has ttyAMA10, and older models have ttyS1.
//   - gpt makes the kernel use the backup partition table if the primary one is damaged.
//   - rootfstype=ramfs lets the initramfs use more than half of the memory on a small machine
//     (init/do_mounts.c, init_rootfs).
//   - hugepages=0 is the default, but naming it makes the EFI stub put the kernel at a fixed physical
//     address (drivers/firmware/efi/libstub/x86-stub.c). A random one can split 256 MB so that the
//     initramfs no longer fits. The kernel's virtual address stays random.
//   - cma lowers the 64 MiB that the kernel reserves for video devices, which have no drivers here.
//
// Only the Raspberry Pi needs the backported kernel. It is larger, and UEFI cannot reliably load it in
// 256 MB (docs/reference/hardware.md, "Memory during the boot").
var boards = []board{
	{"amd64", "amd64", elf.EM_X86_64, "console=tty0 console=ttyS0,115200 panic=10 loglevel=6 gpt rootfstype=ramfs hugepages=0", efi("x64"), true},
	{"arm64", "arm64", elf.EM_AARCH64, "console=tty0 console=ttyAMA0,115200 panic=10 loglevel=6 gpt rootfstype=ramfs cma=16M", efi("aa64"), true},
	{"pi", "arm64", elf.EM_AARCH64, "console=tty0 console=ttyAMA10,115200 console=ttyS1,115200 panic=10 loglevel=6 gpt rootfstype=ramfs iomem=relaxed " + raspberryQuirks, raspberryPi, false},
	{"armv7", "armhf", elf.EM_ARM, "console=tty0 console=ttyAMA0,115200 panic=10 loglevel=6 gpt rootfstype=ramfs", nil, true},
}

func boardOf(name string) (board, error) {
	var names []string
	for _, b := range boards {
		if b.name == name {
			return b, nil
		}
		names = append(names, b.name)
	}
	return board{}, fmt.Errorf("--board %q: want one of %s", name, strings.Join(names, ", "))
}
