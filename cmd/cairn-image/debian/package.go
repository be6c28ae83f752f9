// Package debian reads files out of Debian packages. A package goes by once, as a stream, so that a
// kernel's 400 MB never lie on disk.
//
// It has no goroutine. It must not install or run anything of a package.
package debian

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/ulikunitz/xz"
)

// fileBytesMax is the size of the largest file that Files gives: several times a kernel.
const fileBytesMax = 256 << 20

// Files gives the contents of the files that want asks for, by their path, as
// boot/vmlinuz-6.1.0-59-amd64. It reads the package to its end, so damage anywhere is an error.
func Files(pkg io.Reader, want func(path string) bool) (map[string][]byte, error) {
	compressed, err := member(bufio.NewReaderSize(pkg, 1<<20), "data.tar")
	if err != nil {
		return nil, err
	}
	data, err := xz.NewReader(compressed)
	if err != nil {
		return nil, fmt.Errorf("read the package's files: %w", err)
	}
	files := map[string][]byte{}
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
	if _, err := io.Copy(io.Discard, data); err != nil { // the checksum comes last
		return nil, fmt.Errorf("read the package's files: %w", err)
	}
	if compressed.N > 0 { // the xz reader takes a stream that ends after its header for an empty one
		return nil, fmt.Errorf("the package is truncated: it ends %d bytes early", compressed.N)
	}
	return files, nil
}

// A package is an ar archive (deb(5), ar(5)): a line of magic, and then members. Each has a header
// of 60 bytes of text, and starts at an even position:
//
//	0 name 16 | 16 time 12 | 28 owner 6 | 34 group 6 | 40 mode 8 | 48 size 10 | 58 "`\n"
const (
	magic       = "!<arch>\n"
	headerBytes = 60
)

// member gives the contents of the member that is called name, with .xz after it.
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
