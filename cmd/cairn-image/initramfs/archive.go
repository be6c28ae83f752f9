// Package initramfs writes the archive that Linux unpacks as its initial root file system. The
// cairn image has no other file system for programs.
//
// The output is reproducible. The package starts no goroutine and does not read from disk.
package initramfs

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/u-root/u-root/pkg/cpio"

	"cairn/platform/appliance/kmodule"
)

// windowBytes is the zstd window size. Linux accepts up to 8 MiB (lib/decompress_unzstd.c), but
// allocates the whole window in addition to the unpacked files, which a machine with little
// memory cannot spare. The smaller window makes the archive about 1 % larger.
const windowBytes = 1 << 20

// File is a file in the archive.
type File struct {
	Path       string // absolute, such as /init; parent directories are added automatically
	Executable bool
	Body       []byte // borrowed until Write returns
}

// Modules is PackedModules for uncompressed bodies, which it compresses with zstd.
// Images do not use it, because Debian 13's kernel decompresses only xz modules.
func Modules(index *kmodule.Index, body func(name string) []byte) ([]File, error) {
	encoder, err := newEncoder(nil)
	if err != nil {
		return nil, err
	}
	files := PackedModules(index, func(name string) []byte { return encoder.EncodeAll(body(name), nil) })
	for i := range files {
		files[i].Path = strings.Replace(files[i].Path, ".ko.xz", ".ko.zst", 1)
	}
	return files, nil
}

// PackedModules returns the files for the kernel modules in index, and for the index itself. The bodies
// are Debian's signed and compressed files, which the kernel decompresses when it loads them.
func PackedModules(index *kmodule.Index, body func(name string) []byte) []File {
	files := []File{{Path: kmodule.IndexFile(index.Release), Body: []byte(index.String())}}
	for _, m := range index.Modules {
		files = append(files, File{Path: kmodule.File(index.Release, m.Name), Body: body(m.Name)})
	}
	return files
}

// Firmware returns the file from which the kernel loads the named device firmware. It is compressed,
// because it stays in memory even if the machine does not have the device.
func Firmware(name string, body []byte) (File, error) {
	// The kernel requires the frame to state its content size, which a single segment always does
	// (drivers/base/firmware_loader/main.c, fw_decompress_zstd).
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithSingleSegment(true), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return File{}, err
	}
	return File{Path: "/lib/firmware/" + name + ".zst", Body: encoder.EncodeAll(body, nil)}, nil
}

func newEncoder(w io.Writer) (*zstd.Encoder, error) {
	return zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(windowBytes), zstd.WithEncoderConcurrency(1))
}

// Write writes the archive in the newc cpio format (Linux's
// Documentation/driver-api/early-userspace/buffer-format.rst), compressed as a single zstd frame.
// The output does not depend on the order of files.
func Write(w io.Writer, files []File) error {
	records, err := listing(files)
	if err != nil {
		return err
	}
	compressed, err := newEncoder(w)
	if err != nil {
		return err
	}
	archive := cpio.Newc.Writer(compressed)
	for i, r := range records {
		r.Ino, r.NLink = uint64(i+1), 1
		if err := archive.WriteRecord(r); err != nil {
			return fmt.Errorf("write %s to the initramfs: %w", r.Name, err)
		}
	}
	if err := cpio.WriteTrailer(archive); err != nil {
		return err
	}
	return compressed.Close()
}

// listing returns the records for the files and their parent directories, each directory before its
// contents.
func listing(files []File) ([]cpio.Record, error) {
	byName := map[string]cpio.Record{}
	for _, f := range files {
		name, ok := strings.CutPrefix(f.Path, "/")
		if !ok || name == "" || path.Clean(f.Path) != f.Path {
			return nil, fmt.Errorf("invalid path %q in the initramfs: want a clean absolute path such as /lib/file", f.Path)
		}
		if _, ok := byName[name]; ok {
			return nil, fmt.Errorf("%s appears twice in the initramfs, or as both a file and a directory", f.Path)
		}
		mode := uint64(cpio.S_IFREG | 0o644)
		if f.Executable {
			mode |= 0o111
		}
		byName[name] = cpio.StaticRecord(f.Body, cpio.Info{Name: name, Mode: mode})
		for folder := path.Dir(name); folder != "."; folder = path.Dir(folder) {
			if r, ok := byName[folder]; ok && r.Mode&cpio.S_IFMT != cpio.S_IFDIR {
				return nil, fmt.Errorf("/%s is both a file and a directory in the initramfs", folder)
			}
			byName[folder] = cpio.Directory(folder, 0o755)
		}
	}
	var sorted []cpio.Record
	for _, r := range byName {
		sorted = append(sorted, r)
	}
	slices.SortFunc(sorted, func(a, b cpio.Record) int { return strings.Compare(a.Name, b.Name) })
	return sorted, nil
}
