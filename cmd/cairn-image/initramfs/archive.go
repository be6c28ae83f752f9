// Package initramfs writes the archive from which Linux fills its first file system. An appliance
// has no other one for its programs.
//
// The same files give the same bytes. The package has no goroutine and reads no disk.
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

// windowBytes is how far back the archive's compression looks. Linux takes up to 8 MiB (8 MB in
// lib/decompress_unzstd.c), and keeps as much beside what it unpacks: a machine with 128 MB has no
// room for that. The archive grows by one part in a hundred.
const windowBytes = 1 << 20

// File is a file of the archive.
type File struct {
	Path       string // from the root on, as /init; its folders come by themselves
	Executable bool
	Body       []byte // borrowed until Write returns
}

// Modules gives the files of an index's kernel modules and the index itself. Each module is
// compressed, since it stays in memory even if the machine never needs it.
func Modules(index *kmodule.Index, body func(name string) []byte) ([]File, error) {
	encoder, err := newEncoder(nil)
	if err != nil {
		return nil, err
	}
	files := []File{{Path: kmodule.IndexFile(index.Release), Body: []byte(index.String())}}
	for _, m := range index.Modules {
		files = append(files, File{Path: kmodule.File(index.Release, m.Name), Body: encoder.EncodeAll(body(m.Name), nil)})
	}
	return files, nil
}

func newEncoder(w io.Writer) (*zstd.Encoder, error) {
	return zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(windowBytes), zstd.WithEncoderConcurrency(1))
}

// Write writes the archive: format newc (Documentation/driver-api/early-userspace/buffer-format.rst
// of Linux), compressed as one frame of zstd. The order of files does not matter.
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

// listing is the files and their folders, each folder before what is in it.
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
