package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/flash"
	"cairn/cmd/cairn-image/internal/qcow2"
)

const (
	virtualSizeMin = 1 << 30
	// qcow2Size is the default of --size for a qcow2 file. A raw file has the size of the image.
	qcow2Size = "8G"
)

// virtualFormat returns "raw" or "qcow2" if the target names a virtual machine's disk, or else "".
func virtualFormat(target string) string {
	return map[string]string{".img": "raw", ".qcow2": "qcow2"}[strings.ToLower(filepath.Ext(target))]
}

// file creates a disk image file for a virtual machine.
func (f *flasher) file(path, name string) (err error) {
	if f.keep {
		return fmt.Errorf("--keep-data requires a device, but %s is a file name: attach the disk to another virtual machine, and flash it there", name)
	}
	format, size := virtualFormat(name), int64(disk.Size)
	if f.size != "" || format == "qcow2" {
		if size, err = parseSize(cmp.Or(f.size, qcow2Size)); err != nil {
			return err
		}
	}
	image, layout, err := f.prepare(path)
	if err != nil {
		return err
	}
	err = writeNew(name, func(file *os.File) error {
		if format == "qcow2" {
			return qcow2.Write(file, io.NewSectionReader(image, 0, image.Size()), size)
		}
		if err := disk.Write(file, layout); err != nil {
			return err
		}
		return file.Truncate(size)
	})
	if err != nil {
		return err
	}
	f.printf("cairn %s for %s: %s is a %s disk image of %s.\n", layout.Version, layout.Board, name, format, flash.Bytes(size))
	if size == disk.Size {
		f.printf("Before you start the virtual machine, enlarge the file to the disk size that you need.\n")
	}
	f.printf("The virtual machine needs UEFI firmware.\n")
	return nil
}

var sizeText = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([MGT])(?:I?B)?$`)

// parseSize parses the value of --size. Units are powers of 1024, as for qemu-img. The result is
// rounded down to whole MiB.
func parseSize(text string) (int64, error) {
	if m := sizeText.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text))); m != nil {
		number, _ := strconv.ParseFloat(m[1], 64) // infinite if out of range
		size := number * float64(int64(1)<<(20+10*strings.Index("MGT", m[2])))
		if size >= virtualSizeMin && size <= qcow2.SizeMax {
			return int64(size) &^ (1<<20 - 1), nil
		}
	}
	return 0, fmt.Errorf("--size %q: want a size from 1G to 16T, such as 32G", text)
}
