package quarantine

import (
	"errors"
	"testing"

	"cairn/platform/vfs"
	"cairn/platform/vfs/disktest"
)

func TestTheNewestCopiesAreKept(t *testing.T) {
	m := vfs.NewMem()
	for i := range 3 * filesMax {
		if err := vfs.WriteFile(m, "/f", []byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
		if _, err := Copy(m, "/", "/f"); err != nil {
			t.Fatal(err)
		}
	}
	kept, err := vfs.Files(m, "/"+Dir)
	if err != nil || len(kept) != filesMax {
		t.Fatalf("kept %v, %v", kept, err)
	}
	for i, f := range kept {
		if b, err := vfs.ReadFile(m, f.Name, 1); err != nil || int(b[0]) != 2*filesMax+i {
			t.Errorf("%s holds %v, %v", f.Name, b, err)
		}
	}
}

func TestNoCopyFillsTheDevice(t *testing.T) {
	m := vfs.NewMem()
	m.SetCapacity(1, 1<<20)
	if err := vfs.WriteFile(m, "/f", make([]byte, 300<<10)); err != nil {
		t.Fatal(err)
	}
	if _, err := Copy(m, "/", "/f"); !errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("Copy: %v", err)
	}
}

func TestOnlyTheNewestDirectoriesAreKept(t *testing.T) {
	fs, parent := vfs.OS(), t.TempDir()
	var paths []string
	for _, name := range []string{"a", "b", "c", "d", "d"} {
		to, err := Directory(fs, parent, name)
		if err == nil {
			err = vfs.WriteFile(fs, to+"/file", []byte(name))
		}
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, to)
	}
	if paths[3] != paths[4] {
		t.Errorf("a repeated call creates %s beside %s", paths[4], paths[3])
	}
	for i, to := range paths {
		if _, err := fs.Stat(to + "/file"); (err == nil) != (i > 0) {
			t.Errorf("%s: %v", to, err)
		}
	}
}

func TestDiskSteps(t *testing.T) {
	filled := func(add func(vfs.FS, string, string) (string, error), name string) func(vfs.FS) func() error {
		return func(fs vfs.FS) func() error {
			fs.MkdirAll("/" + Dir + "/notes")
			vfs.WriteFile(fs, "/"+Dir+"/notes.txt", nil)
			vfs.WriteFile(fs, "/f", nil)
			for range filesMax {
				Copy(fs, "/", "/f")
			}
			for _, name := range []string{"a", "b", "c"} {
				Directory(fs, "/", name)
			}
			return func() error { _, err := add(fs, "/", name); return err }
		}
	}
	disktest.Run(t, disktest.Operations{
		"copy": filled(Copy, "/f"), "directory": filled(Directory, "d"), "directory-again": filled(Directory, "c"),
	})
}
