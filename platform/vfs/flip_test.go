package vfs

import (
	"errors"
	"path"
	"testing"
)

func wantStored(t *testing.T, files FS, name, want string) {
	t.Helper()
	got, err := ReadFile(files, name, 100)
	must(t, err)
	if string(got) != want {
		t.Fatalf("%s holds %q, want %q", name, got, want)
	}
}

func TestFlipBitSurvivesCrashes(t *testing.T) {
	m := NewMem()
	must(t, WriteFile(m, "/f", []byte("aaaa")))
	f, err := m.Open("/f", ReadWrite)
	must(t, err)
	_, err = f.WriteAt([]byte("dd"), 3) // not flushed
	must(t, err)
	must(t, m.FlipBit("/f", 3, 0))
	wantStored(t, m, "/f", "aaaed")
	m.PowerOff()
	must(t, m.FlipBit("/f", 0, 1))
	wantStored(t, m.CrashStrict(), "/f", "caaa")
	wantStored(t, m.CrashAll(), "/f", "caaed")
	if m.FlipBit("/f", 5, 0) == nil || !errors.Is(m.FlipBit("/g", 0, 0), ErrNotExist) {
		t.Error("a bit that does not exist was flipped")
	}
}

func TestFlipBitInRealFile(t *testing.T) {
	dir := t.TempDir()
	name := path.Join(dir, "below", "f")
	must(t, OS().MkdirAll(path.Dir(name)))
	must(t, WriteFile(OS(), name, []byte("aaaa")))
	all, err := Files(OS(), dir)
	must(t, err)
	if len(all) != 1 || all[0] != (Info{Name: name, Size: 4}) {
		t.Fatalf("Files = %v, want %s with 4 bytes", all, name)
	}
	must(t, FlipBit(OS(), name, 2, 1))
	f, err := OS().Open(name, ReadOnly)
	must(t, err)
	DropCache(f, 0, 0)
	must(t, f.Close())
	wantStored(t, OS(), name, "aaca")
}
