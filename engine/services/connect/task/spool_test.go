package task

import (
	"errors"
	"testing"

	"cairn/platform/vfs"
)

type fixedUsage struct {
	vfs.FS
	usage vfs.Usage
}

func (f fixedUsage) Usage(string) (vfs.Usage, error) { return f.usage, nil }

func TestASpoolWaitsOnlyForSpaceThatCanBecomeFree(t *testing.T) {
	s := Spool{FS: fixedUsage{vfs.OS(), vfs.Usage{Total: 3200, Free: 100}}, Dir: t.TempDir()}
	if file, err := s.Create(101); file != nil || err != nil {
		t.Errorf("an input that is too large for the disk: %v, %v", file, err)
	}
	if _, err := s.Create(51); !errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("an input that lacks free space: %v", err)
	}
	file, err := s.Create(50)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	if left, err := s.FS.List(s.Dir); len(left) > 0 || err != nil {
		t.Errorf("the directory has %v (error: %v)", left, err)
	}
}
