package main

import (
	"fmt"
	"path"
	"strings"

	"cairn/cmd/cairn-image/fat"
	"cairn/cmd/cairn-image/uki"
	"cairn/platform/appliance/slot"
)

// unifiedName is the path of the unified kernel image in slot A on an EFI machine.
const unifiedName = "EFI/Linux/cairn-a.efi"

// efi returns the function that builds the boot partition's files for an EFI machine. Its argument
// is the architecture suffix of EFI file names, such as x64. The whole system is a single unified
// kernel image.
func efi(suffix string) bootFiles {
	return func(b board, packages string, s *system, version, cmdline string) ([]fat.File, error) {
		stub, loader, err := bootPrograms(b, packages, suffix)
		if err != nil {
			return nil, err
		}
		unified, err := s.unified(stub, version, cmdline)
		if err != nil {
			return nil, err
		}
		return []fat.File{
			{Name: unifiedName, Data: unified},
			{Name: "EFI/BOOT/BOOT" + strings.ToUpper(suffix) + ".EFI", Data: loader},
			{Name: "loader/loader.conf", Data: []byte(slot.LoaderConf)},
			trialEntry(slot.A), trialEntry(slot.B),
		}, nil
	}
}

// bootPrograms returns systemd's EFI stub and boot loader for the board.
func bootPrograms(b board, packages, suffix string) (stub, loader []byte, err error) {
	stubName, loaderName := "linux"+suffix+".efi.stub", "systemd-boot"+suffix+".efi"
	files, err := readPackage(packages, b, "systemd-boot-efi_", func(file string) bool {
		return path.Base(file) == stubName || path.Base(file) == loaderName
	})
	if err != nil {
		return nil, nil, err
	}
	for file, body := range files {
		if path.Base(file) == stubName {
			stub = body
		} else {
			loader = body
		}
	}
	if stub == nil || loader == nil {
		return nil, nil, fmt.Errorf("the package systemd-boot-efi lacks %s or %s", stubName, loaderName)
	}
	return stub, loader, nil
}

// unified returns the system as a unified kernel image. systemd-boot labels and sorts its boot
// entries by the .osrel section (os-release(5)).
func (s *system) unified(stub []byte, version, cmdline string) ([]byte, error) {
	number := strings.TrimPrefix(version, "v")
	release := fmt.Sprintf("ID=cairn\nNAME=cairn\nPRETTY_NAME=\"cairn %s\"\nVERSION_ID=%s\n", number, number)
	return uki.Build(uki.IgnoreRelease(stub), []uki.Section{
		{Name: ".osrel", Body: []byte(release)},
		{Name: ".cmdline", Body: []byte(cmdline)},
		{Name: ".linux", Body: s.kernel},
		{Name: ".initrd", Body: s.initrd},
	})
}

func trialEntry(s slot.Slot) fat.File {
	name, text := slot.TrialEntry(s)
	return fat.File{Name: name, Data: []byte(text)}
}
