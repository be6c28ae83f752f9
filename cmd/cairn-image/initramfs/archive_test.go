package initramfs

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/u-root/u-root/pkg/cpio"

	"cairn/platform/appliance/kmodule"
)

func write(t *testing.T, files ...File) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := Write(&b, files); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// unpack gives a line for each record, as Linux would find them.
func unpack(t *testing.T, archive []byte) string {
	t.Helper()
	decoder, err := zstd.NewReader(bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	plain, err := io.ReadAll(decoder)
	if err != nil {
		t.Fatal(err)
	}
	records, err := cpio.ReadAllRecords(cpio.Newc.Reader(bytes.NewReader(plain)))
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, r := range records {
		body, err := io.ReadAll(io.NewSectionReader(r, 0, int64(r.FileSize)))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&b, "%o %s %q\n", r.Mode, r.Name, body)
	}
	return b.String()
}

func TestWrite(t *testing.T) {
	files := []File{{Path: "/lib/modules/6.1/index", Body: []byte("x")}, {Path: "/init", Body: []byte("cairn"), Executable: true}, {Path: "/etc/empty"}}
	archive := write(t, files...)
	want := `40755 etc ""
100644 etc/empty ""
100755 init "cairn"
40755 lib ""
40755 lib/modules ""
40755 lib/modules/6.1 ""
100644 lib/modules/6.1/index "x"
`
	if got := unpack(t, archive); got != want {
		t.Errorf("unpacked\n%s\nwant\n%s", got, want)
	}
	slices.Reverse(files)
	if !bytes.Equal(write(t, files...), archive) {
		t.Error("another order of the same files gives another archive")
	}
}

func TestWriteRefuses(t *testing.T) {
	for name, paths := range map[string][]string{
		"a relative path":          {"init"},
		"the root":                 {"/"},
		"a path that leads out":    {"/../init"},
		"a file twice":             {"/init", "/init"},
		"a folder that is a file":  {"/lib", "/lib/a"},
		"a file that is a folder":  {"/lib/a", "/lib"},
		"a path with a last slash": {"/lib/"},
	} {
		var files []File
		for _, p := range paths {
			files = append(files, File{Path: p})
		}
		if err := Write(io.Discard, files); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// Linux gives up on a frame whose window is larger than it allows.
func TestWindowIsWhatLinuxTakes(t *testing.T) {
	large := make([]byte, 3*windowBytes)
	random := rand.New(rand.NewPCG(1, 2))
	for i := 0; i < len(large); i += 64 {
		large[i] = byte(random.Uint32())
	}
	var h zstd.Header
	if err := h.Decode(write(t, File{Path: "/init", Body: large})); err != nil {
		t.Fatal(err)
	}
	if h.WindowSize == 0 || h.WindowSize > 8<<20 {
		t.Errorf("the window has %d bytes, want at most %d", h.WindowSize, 8<<20)
	}
}

func TestModules(t *testing.T) {
	index := &kmodule.Index{Release: "6.1", Modules: []kmodule.Module{{Name: "ext4"}, {Name: "vfat"}}}
	files := PackedModules(index, func(name string) []byte { return []byte("module " + name) })
	if len(files) != 3 || files[0].Path != "/lib/modules/6.1/index" || string(files[0].Body) != index.String() {
		t.Fatalf("files %v", files)
	}
	if string(files[2].Body) != "module vfat" || files[2].Path != "/lib/modules/6.1/vfat.ko.xz" {
		t.Errorf("%s has %q", files[2].Path, files[2].Body)
	}
}

// The kernel refuses a frame without a content size, which encoders omit for small inputs.
func TestFirmwareStatesItsSize(t *testing.T) {
	for _, size := range []int{1, 144, 2 * windowBytes} {
		f, err := Firmware("tigon/tg3.bin", make([]byte, size))
		if err != nil {
			t.Fatal(err)
		}
		var h zstd.Header
		if err := h.Decode(f.Body); err != nil || !h.HasFCS || h.FrameContentSize != uint64(size) || f.Path != "/lib/firmware/tigon/tg3.bin.zst" {
			t.Errorf("%d bytes: %s has the header %+v, %v", size, f.Path, h, err)
		}
	}
}
