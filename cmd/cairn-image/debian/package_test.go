package debian

import (
	"bytes"
	"strings"
	"testing"

	"cairn/cmd/cairn-image/specimen"
)

func TestFiles(t *testing.T) {
	pkg := specimen.Package(map[string]string{"boot/vmlinuz-6.1": "kernel", "boot/config-6.1": "settings", "lib/a.ko": strings.Repeat("module", 1000)})
	files, err := Files(bytes.NewReader(pkg), func(path string) bool { return path != "boot/config-6.1" })
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != 2 || string(files["boot/vmlinuz-6.1"]) != "kernel" || len(files["lib/a.ko"]) != 6000 {
		t.Errorf("read %q", files)
	}
}

func TestLinksCountAsCopies(t *testing.T) {
	pkg := specimen.Package(map[string]string{"a/ice-1.pkg": "body", "a/ice.pkg": "-> ice-1.pkg", "b/up": "-> ../a/ice-1.pkg", "b/dangling": "-> none"})
	files, err := Files(bytes.NewReader(pkg), func(string) bool { return true })
	if err != nil || len(files) != 3 || string(files["a/ice.pkg"]) != "body" || string(files["b/up"]) != "body" {
		t.Errorf("read %q, %v", files, err)
	}
}

func TestDamagedPackages(t *testing.T) {
	good := specimen.Package(map[string]string{"boot/vmlinuz-6.1": strings.Repeat("kernel", 1000)})
	all := func(string) bool { return true }
	for length := range good[:len(good)-1] { // the last byte may be padding
		if _, err := Files(bytes.NewReader(good[:length]), all); err == nil {
			t.Fatalf("%d of %d bytes were read without an error", length, len(good))
		}
	}
	other := bytes.Replace(good, []byte("data.tar.xz "), []byte("data.tar.zst"), 1)
	_, err := Files(bytes.NewReader(other), all)
	if err == nil || !strings.Contains(err.Error(), "data.tar.zst") {
		t.Errorf("a package of another compression: %v", err)
	}
}
