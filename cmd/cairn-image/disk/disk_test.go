package disk

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"cairn/cmd/cairn-image/fat"
	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
)

func sample() Layout {
	kernel := make([]byte, 3<<20)
	for i := range kernel {
		kernel[i] = byte(i * i >> 8)
	}
	return Layout{
		Version: "v1.2.3", Board: "amd64", Index: 7, Time: time.Date(2026, 5, 6, 7, 8, 10, 0, time.UTC), Hybrid: true,
		Boot: []fat.File{{Name: "EFI/BOOT/BOOTX64.EFI", Data: []byte("loader")}, {Name: "EFI/Linux/cairn-a.efi", Data: kernel}},
		Meta: append([]byte("slot a"), make([]byte, MetaSize-6)...),
	}
}

func made(t *testing.T, l Layout) *Memory {
	t.Helper()
	m := NewMemory(Size)
	if err := Write(m, l); err != nil {
		t.Fatal(err)
	}
	return m
}

func content(t *testing.T, m *Memory) []byte {
	t.Helper()
	b := make([]byte, m.Size())
	if _, err := m.ReadAt(b, 0); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestReadGivesTheLayoutThatWasWritten(t *testing.T) {
	want := sample()
	m := made(t, want)
	got, table, err := Read(m, m.Size())
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("read %.300v, %v", got, err)
	}
	for _, p := range table.Partitions {
		if p.Offset()%(4<<20) != 0 {
			t.Errorf("%s begins at byte %d, which is no multiple of 4 MiB", p.Name, p.Offset())
		}
	}
	if !bytes.Equal(content(t, m), content(t, made(t, got))) {
		t.Error("writing what was read gives another image")
	}
}

// The outside judges see each partition as the machine will.
func TestOthersFindTheImageClean(t *testing.T) {
	dir := t.TempDir()
	image := filepath.Join(dir, "image")
	f, err := os.Create(image)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := Write(f, sample()); err != nil {
		t.Fatal(err)
	}
	if info, err := f.Stat(); err != nil || info.Size() != Size {
		t.Fatalf("the file has %d bytes, want %d: %v", info.Size(), int64(Size), err)
	}
	_, table, err := Read(f, Size)
	if err != nil {
		t.Fatal(err)
	}
	for i, program := range [][]string{{"fsck.vfat", "-n"}, nil, {"e2fsck", "-fn"}} {
		if program == nil {
			continue
		}
		p := table.Partitions[i]
		part, err := os.Create(filepath.Join(dir, p.Name))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(part, io.NewSectionReader(f, p.Offset(), p.Size())); err != nil {
			t.Fatal(err)
		}
		part.Close()
		run(t, program[0], program[1], part.Name())
	}
	if out := run(t, "sgdisk", "-v", image); !strings.Contains(out, "No problems found") {
		t.Errorf("sgdisk -v:\n%s", out)
	}
}

// run runs an outside judge, if it is installed.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("%s is not installed", name)
	}
	out, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

func TestTheDataPartitionIsFresh(t *testing.T) {
	m := made(t, sample())
	fresh, err := ext4.Fresh(io.NewSectionReader(m, dataAt, ext4.Size))
	if !fresh || err != nil {
		t.Errorf("fresh %v, %v", fresh, err)
	}
}

func TestWriteRefuses(t *testing.T) {
	for name, spoil := range map[string]func(*Layout){
		"no version":       func(l *Layout) { l.Version = "" },
		"a board of words": func(l *Layout) { l.Board = "a b" },
		"too much meta":    func(l *Layout) { l.Meta = make([]byte, MetaSize+1) },
		"a bad file name":  func(l *Layout) { l.Boot[0].Name = "a:" },
	} {
		l := sample()
		spoil(&l)
		if Write(NewMemory(Size), l) == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestReadRefusesOtherDisks(t *testing.T) {
	if _, _, err := Read(NewMemory(1<<20), 1<<20); !errors.Is(err, ErrNotCairn) || !errors.Is(err, gpt.ErrNoTable) {
		t.Errorf("an empty disk: %v", err)
	}
	other := NewMemory(Size)
	table := table(false)
	table.Partitions = table.Partitions[:2]
	if err := table.Write(other); err != nil {
		t.Fatal(err)
	}
	if _, _, err := Read(other, Size); !errors.Is(err, ErrNotCairn) {
		t.Errorf("a disk with other partitions: %v", err)
	}
	if _, _, err := Read(made(t, sample()), Size-1<<20); !errors.Is(err, ErrIncomplete) {
		t.Errorf("an image that ends early: %v", err)
	}
}

func TestMemoryIsLikeAFile(t *testing.T) {
	const size = 3*chunkSize + 777
	m, want := NewMemory(size), make([]byte, size)
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		at := r.Int64N(size)
		part := make([]byte, min(size-at, r.Int64N(chunkSize*3/2)))
		if r.IntN(3) > 0 {
			for i := range part {
				part[i] = byte(r.Uint32())
			}
		}
		copy(want[at:], part)
		if _, err := m.WriteAt(part, at); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, r.Int64N(chunkSize*2))
		at = r.Int64N(size)
		n, err := m.ReadAt(got, at)
		if (err == io.EOF) != (at+int64(len(got)) > size) || !bytes.Equal(got[:n], want[at:at+int64(n)]) {
			t.Fatalf("read %d of %d bytes at %d: %v", n, len(got), at, err)
		}
	}
	if _, err := m.WriteAt([]byte{1}, size); err == nil {
		t.Error("a write behind the end: no error")
	}
}

func TestOpenReadsPackedImages(t *testing.T) {
	if testing.Short() {
		t.Skip("compresses 40 MiB")
	}
	want := content(t, made(t, sample()))[:40<<20]
	want = append(want, 1, 2, 3) // the end is at no round number
	for name, pack := range map[string]func(io.Writer, io.Reader) error{
		"image.img":    func(w io.Writer, r io.Reader) error { _, err := io.Copy(w, r); return err },
		"image.img.xz": Pack,
		"image.img.zst": func(w io.Writer, r io.Reader) error {
			z, err := zstd.NewWriter(w)
			_, copied := io.Copy(z, r)
			return errors.Join(err, copied, z.Close())
		},
	} {
		var packed bytes.Buffer
		if err := pack(&packed, bytes.NewReader(want)); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, packed.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		m, err := Open(path)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !bytes.Equal(content(t, m), want) {
			t.Errorf("%s: unpacks to something else", name)
		}
		if name == "image.img" {
			continue
		}
		for _, cut := range []int{10, packed.Len() / 2, packed.Len() - 1} {
			if err := os.WriteFile(path, packed.Bytes()[:cut], 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(path); err == nil {
				t.Errorf("%s cut to %d of %d bytes: no error", name, cut, packed.Len())
			}
		}
		packed.Bytes()[packed.Len()/2] ^= 1
		if err := os.WriteFile(path, packed.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(path); err == nil {
			t.Errorf("%s with a changed bit: no error", name)
		}
	}
}
