package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"cairn/cmd/cairn-image/debian"
	"cairn/cmd/cairn-image/initramfs"
	"cairn/cmd/cairn-image/internal/notice"
	"cairn/platform/appliance/bundle"
)

// licencesName is the file on the boot partition with the licences and source versions.
const licencesName = "licences.txt"

// licences returns the licences and source versions of an image, as text and as the file for its
// initramfs. If some are missing, it prints a warning, because the image still works.
func (o *buildOptions) licences(out io.Writer, b board, cairn []byte) ([]byte, initramfs.File, error) {
	packages, packagesErr := debianParts(o.packages, b)
	program, programErr := notice.Program(o.version, cairn)
	if err := errors.Join(packagesErr, programErr); err != nil {
		_, _ = fmt.Fprintf(out, "warning: %s is incomplete, so do not pass this image on to others: %v\n", licencesName, err)
	}
	text := notice.Text(o.version, append(packages, program...))
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := w.Write(text)
	err = errors.Join(err, w.Close())
	return text, initramfs.File{Path: "/" + bundle.LicencesFile, Body: compressed.Bytes()}, err
}

// copyrightSum matches the copyright file in a package's list of checksums.
var copyrightSum = regexp.MustCompile(`(?m)^([0-9a-f]+) +(usr/share/doc/[^/]+/copyright)$`)

// debianParts describes the Debian packages of a board. Packages of one source often share a
// copyright file, which is then read and listed only once.
func debianParts(packages string, b board) (parts []notice.Part, _ error) {
	names, err := filepath.Glob(filepath.Join(packages, b.arch, "*.deb"))
	if err != nil {
		return nil, err
	}
	unused := "raspi-firmware_"
	if b.name == "pi" {
		unused = "systemd-boot-efi_"
	}
	seen := map[string]bool{}
	for _, name := range names {
		if strings.HasPrefix(filepath.Base(name), unused) {
			continue
		}
		part, err := debianPart(name, seen)
		if err != nil {
			return parts, fmt.Errorf("%s: %w", name, err)
		}
		parts = append(parts, part)
	}
	return parts, nil
}

// debianPart describes one package. It omits the copyright file if seen has its checksum.
func debianPart(name string, seen map[string]bool) (notice.Part, error) {
	f, err := os.Open(name)
	if err != nil {
		return notice.Part{}, err
	}
	defer func() { _ = f.Close() }() // read-only
	control, err := debian.Control(f)
	if err != nil {
		return notice.Part{}, err
	}
	m := copyrightSum.FindStringSubmatch(string(control["md5sums"]))
	if m == nil || seen[m[1]] {
		return notice.Debian(control["control"], nil), nil
	}
	seen[m[1]] = true
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return notice.Part{}, err
	}
	files, err := debian.Files(f, func(file string) bool { return file == m[2] })
	return notice.Debian(control["control"], files[m[2]]), err
}
