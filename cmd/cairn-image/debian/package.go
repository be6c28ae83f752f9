// Package debian extracts files from Debian packages. It reads a package once, as a stream, so that
// the 400 MB of an unpacked kernel package are never written to disk.
//
// It starts no goroutine, and must not install or run anything from a package.
package debian

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"strconv"
	"strings"

	"github.com/ulikunitz/xz"
)

// fileBytesMax is the maximum size of a file that Files returns. It is several times the size of a
// kernel.
const fileBytesMax = 256 << 20

// Files returns the contents of the files for which want returns true, keyed by a relative path
// such as usr/lib/firmware/tigon/tg3.bin. A symbolic link counts as a copy of its target, provided
// that both are wanted. Files reads the whole package, so corruption anywhere is an error.
func Files(pkg io.Reader, want func(path string) bool) (map[string][]byte, error) {
	return extract(pkg, "data.tar", want)
}

// Control returns a package's control files, such as control and md5sums, by name.
func Control(pkg io.Reader) (map[string][]byte, error) {
	return extract(pkg, "control.tar", func(string) bool { return true })
}

func extract(pkg io.Reader, archiveName string, want func(path string) bool) (map[string][]byte, error) {
	compressed, err := member(bufio.NewReaderSize(pkg, 1<<20), archiveName)
	if err != nil {
		return nil, err
	}
	data, err := xz.NewReader(compressed)
	if err != nil {
		return nil, fmt.Errorf("read the package's files: %w", err)
	}
	files, links := map[string][]byte{}, map[string]string{}
	archive := tar.NewReader(data)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("read the package's files: %w", err)
		}
		path := strings.TrimPrefix(h.Name, "./")
		if h.Typeflag == tar.TypeSymlink && want(path) {
			links[path] = h.Linkname
		}
		if h.Typeflag != tar.TypeReg || !want(path) {
			continue
		}
		if h.Size > fileBytesMax {
			return nil, fmt.Errorf("%s has %d bytes, and at most %d are allowed", path, h.Size, fileBytesMax)
		}
		body := make([]byte, h.Size)
		if _, err := io.ReadFull(archive, body); err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		files[path] = body
	}
	// read to the end, so that the xz checksum is verified
	if _, err := io.Copy(io.Discard, data); err != nil {
		return nil, fmt.Errorf("read the package's files: %w", err)
	}
	if compressed.N > 0 { // the xz reader treats a stream truncated after its header as empty
		return nil, fmt.Errorf("the package is truncated: it ends %d bytes early", compressed.N)
	}
	return withLinks(files, links), nil
}

// withLinks adds the relative symbolic links that point directly to one of the files.
func withLinks(files map[string][]byte, links map[string]string) map[string][]byte {
	all := maps.Clone(files)
	for name, target := range links {
		if body, ok := files[path.Join(path.Dir(name), target)]; ok {
			all[name] = body
		}
	}
	return all
}

// A package is an ar archive (deb(5), ar(5)): a magic line followed by members. Each member starts
// at an even position, with a 60-byte text header:
//
//	0 name 16 | 16 time 12 | 28 owner 6 | 34 group 6 | 40 mode 8 | 48 size 10 | 58 "`\n"
const (
	magic       = "!<arch>\n"
	headerBytes = 60
)

// member returns a reader for the archive member called name + ".xz".
func member(r io.Reader, name string) (*io.LimitedReader, error) {
	first := make([]byte, len(magic))
	if _, err := io.ReadFull(r, first); err != nil || string(first) != magic {
		return nil, fmt.Errorf("not a Debian package: begins with %q, want %q", first, magic)
	}
	for {
		header := make([]byte, headerBytes)
		if _, err := io.ReadFull(r, header); err != nil {
			return nil, fmt.Errorf("Debian package has no %s: %w", name, err)
		}
		size, err := strconv.ParseInt(strings.TrimSpace(string(header[48:58])), 10, 64)
		if err != nil || size < 0 || string(header[58:]) != "`\n" {
			return nil, fmt.Errorf("damaged header in a Debian package: %q", header)
		}
		called := strings.TrimRight(string(header[:16]), " /")
		switch {
		case called == name+".xz":
			return &io.LimitedReader{R: r, N: size}, nil
		case strings.HasPrefix(called, name):
			return nil, fmt.Errorf("the package contains %s, but only %s.xz is supported", called, name)
		}
		if _, err := io.CopyN(io.Discard, r, size+size%2); err != nil {
			return nil, fmt.Errorf("skip %s of a Debian package: %w", called, err)
		}
	}
}
