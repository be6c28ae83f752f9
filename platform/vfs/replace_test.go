package vfs

import (
	"bytes"
	"errors"
	"io"
	"syscall"
	"testing"
)

// A file appears whole or not at all, whatever is there, and durable.
func TestReplaceFile(t *testing.T) {
	mem := NewMem()
	if err := mem.MkdirAll("/d"); err != nil {
		t.Fatal(err)
	}
	if err := WriteFile(mem, "/d/f", []byte("old")); err != nil {
		t.Fatal(err)
	}
	broken := errors.New("the source is gone")
	if err := ReplaceFile(mem, "/d/f", func(w io.Writer) error {
		if _, err := w.Write(bytes.Repeat([]byte("x"), 1<<20)); err != nil {
			return err
		}
		return broken
	}); !errors.Is(err, broken) {
		t.Error(err)
	}
	if b, err := ReadFile(mem, "/d/f", 1<<20); err != nil || string(b) != "old" {
		t.Errorf("%.20q, %v", b, err)
	}
	if infos, err := mem.List("/d"); err != nil || len(infos) != 1 {
		t.Errorf("%v, %v", infos, err)
	}
	if err := ReplaceFile(mem, "/d/f", func(w io.Writer) error { _, err := w.Write([]byte("new")); return err }); err != nil {
		t.Fatal(err)
	}
	if b, err := ReadFile(mem, "/d/f", 1<<20); err != nil || string(b) != "new" {
		t.Errorf("%q, %v", b, err)
	}
}

func TestWriteFileIsDurableOrFails(t *testing.T) {
	for nth, failed := 1, true; failed; nth++ {
		mem, plan := NewMem(), NewPlan(Fault{Nth: nth})
		must(t, WriteFile(mem, "/f", []byte("old")))
		put(t, open(t, mem, "/f.tmp", Create), "a longer leftover", 0)
		err := WriteFile(WithErrors(mem, plan), "/f", []byte("new"))
		if failed = plan.Injected() > 0; failed != (err != nil) {
			t.Fatalf("a fault at operation %d gives %v", nth, err)
		}
		wantContent(t, mem.CrashStrict(), "/f", map[bool]string{true: "old", false: "new"}[failed])
	}
}

func TestRemoveAllRemovesOneTreeOrFails(t *testing.T) {
	for nth, failed := 1, true; failed; nth++ {
		mem, plan := NewMem(), NewPlan(Fault{Nth: nth})
		must(t, errors.Join(mem.MkdirAll("/d/e"), WriteFile(mem, "/d/e/f", nil), WriteFile(mem, "/d2", nil)))
		err := RemoveAll(WithErrors(mem, plan), "/d")
		if failed = plan.Injected() > 0; failed != errors.Is(err, syscall.EIO) {
			t.Fatalf("a fault at operation %d gives %v", nth, err)
		}
		must(t, RemoveAll(mem, "/d"))
		if left, _ := mem.List("/"); len(left) != 1 || left[0].Name != "d2" {
			t.Fatalf("%v remain", left)
		}
	}
}
