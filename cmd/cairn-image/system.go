package main

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cairn/cmd/cairn-image/debian"
	"cairn/cmd/cairn-image/initramfs"
	"cairn/cmd/cairn-image/kmodule"
)

// system is what a machine boots: the kernel and the initramfs.
type system struct {
	release string // kernel release
	kernel  []byte
	initrd  []byte
	modules int
	trees   map[string][]byte // Raspberry Pi device trees, by file name
}

// assemble builds the kernel and the initramfs. The kernel comes from the Debian packages in the
// given directory. The initramfs holds the kernel modules, the firmware that they load into devices,
// the cairn binary as /init, and any additional files that the caller passes.
func assemble(b board, packages string, cairn []byte, more []initramfs.File) (*system, error) {
	if err := checkProgram(b, cairn); err != nil {
		return nil, err
	}
	s, files, err := readKernel(packages, b)
	if err != nil {
		return nil, err
	}
	tree, err := kmodule.NewTree(s.release, files)
	if err != nil {
		return nil, err
	}
	index, err := tree.Choose(b.arch)
	if err != nil {
		return nil, err
	}
	s.modules = len(index.Modules)
	content, err := readFirmware(packages, b, tree.Firmware(index))
	if err != nil {
		return nil, err
	}
	content = append(content, initramfs.PackedModules(index, tree.File)...)
	content = append(content, initramfs.File{Path: "/init", Executable: true, Body: cairn})
	var archive bytes.Buffer
	if err := initramfs.Write(&archive, append(content, more...)); err != nil {
		return nil, err
	}
	s.initrd = archive.Bytes()
	return s, nil
}

// checkProgram returns an error unless program is a statically linked Linux executable for the
// board.
func checkProgram(b board, program []byte) error {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return fmt.Errorf("--cairn is not a Linux executable: %w", err)
	}
	if file.Machine != b.machine {
		return fmt.Errorf("--cairn is built for %v, but the board %s requires %v", file.Machine, b.name, b.machine)
	}
	for _, p := range file.Progs {
		if p.Type == elf.PT_INTERP {
			return errors.New("--cairn needs shared libraries, which an image does not have: build it with CGO_ENABLED=0")
		}
	}
	return nil
}

// readPackage finds the board's Debian package whose file name has the given prefix, and returns
// the files in it for which the want function is true. Exactly one package must match.
func readPackage(packages string, b board, start string, want func(string) bool) (map[string][]byte, error) {
	pattern := filepath.Join(packages, b.arch, start+"*.deb")
	found, err := filepath.Glob(pattern)
	if err != nil {
		return nil, err
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("found %d files that match %s, want one: run cmd/cairn-image/fetch %s %s to download it", len(found), pattern, packages, b.arch)
	}
	f, err := os.Open(found[0])
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	files, err := debian.Files(f, want)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", found[0], err)
	}
	return files, nil
}
