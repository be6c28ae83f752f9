package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/cmd/cairn-image/specimen"
)

// packageWithCopyright returns a Debian package with control files and a copyright file.
func packageWithCopyright(name, sum, copyright string) []byte {
	member := func(as string, files map[string]string) []byte {
		_, rest, _ := bytes.Cut(specimen.Package(files), []byte("data.tar.xz   "))
		return append([]byte(as), rest...)
	}
	file := "usr/share/doc/" + name + "/copyright"
	return slices.Concat([]byte("!<arch>\n"),
		member("control.tar.xz", map[string]string{"control": "Package: " + name + "\nSource: source\nVersion: 1-1\n", "md5sums": "00  usr/lib/a\n" + sum + "  " + file + "\n"}),
		member("data.tar.xz   ", map[string]string{file: copyright}))
}

func TestLicences(t *testing.T) {
	o := buildOptions{packages: t.TempDir(), version: "v2"}
	for _, p := range [][3]string{{"firmware-a", "aa", "shared terms"}, {"firmware-b", "aa", "shared terms"}, {"systemd-boot-efi", "bb", "loader terms"}, {"raspi-firmware", "cc", "Pi terms"}} {
		write(t, filepath.Join(o.packages, "arm64", p[0]+"_1-1_all.deb"), packageWithCopyright(p[0], p[1], p[2]))
	}
	for name, own := range map[string][2]string{"arm64": {"loader terms", "Pi terms"}, "pi": {"Pi terms", "loader terms"}} {
		var out strings.Builder
		text, file, err := o.licences(&out, board{name: name, arch: "arm64"}, []byte("no Go program"))
		if err != nil || !strings.Contains(out.String(), "incomplete") {
			t.Errorf("%s: printed %q, %v", name, out.String(), err)
		}
		for want, count := range map[string]int{"shared terms": 1, "firmware-b 1-1\n    source: source 1-1": 1, own[0]: 1, own[1]: 0} {
			if got := bytes.Count(text, []byte(want)); got != count {
				t.Errorf("%s: %q occurs %d times, want %d", name, want, got, count)
			}
		}
		r, err := gzip.NewReader(bytes.NewReader(file.Body))
		if err != nil {
			t.Fatal(err)
		}
		if inside, err := io.ReadAll(r); err != nil || !bytes.Equal(inside, text) {
			t.Errorf("%s: the initramfs has another text: %v", name, err)
		}
	}
}
