package objects

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/vfs"
	"cairn/platform/vfs/disktest"
)

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestDirectory(t *testing.T) {
	fs, ctx := vfs.NewMem(), t.Context()
	d := NewDirectory(fs, "/usb", time.Hour)
	wantError(t, d.Put(ctx, "a/b/c", nil), "mount the disk")
	if err := errors.Join(d.Init(), d.Put(ctx, "a/b/c", []byte("data"))); err != nil {
		t.Fatal(err)
	}
	if data, err := NewDirectory(fs.CrashStrict(), "/usb", time.Hour).Get(ctx, "a/b/c", 4); string(data) != "data" {
		t.Errorf("after a power cut: %q, %v", data, err)
	}
}

func TestDirectoryLimits(t *testing.T) {
	fs, ctx := vfs.NewMem(), t.Context()
	d := NewDirectory(fs, "/usb", time.Hour)
	d.Init()
	usage, _ := fs.Usage("/usb")
	fs.SetCapacity(usage.Device, 1_000_000)
	d.Put(ctx, "a", make([]byte, 900_000))
	wantError(t, d.Put(ctx, "b", make([]byte, 60_000)), "would be free")
	_, err := d.Get(ctx, "a", 899_999)
	wantError(t, err, "too large")
}

type hungFS struct {
	vfs.FS
	calls chan string
}

func (h hungFS) Stat(name string) (vfs.Info, error) {
	h.calls <- name
	return vfs.Info{}, vfs.ErrNotExist
}

func TestHungDirectoryBlocksOneGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := hungFS{calls: make(chan string)}
		d := NewDirectory(fs, "/nfs", time.Minute)
		for range 3 {
			wantError(t, d.Probe(t.Context(), "a"), "does not respond")
		}
		<-fs.calls // synctest fails if another one stays blocked
	})
}

func TestDiskSteps(t *testing.T) {
	directory := func(fs vfs.FS) *Directory {
		d := NewDirectory(fs, "/backups", time.Hour)
		if err := errors.Join(d.Init(), d.Put(t.Context(), "old", nil)); err != nil {
			t.Fatal(err)
		}
		return d
	}
	disktest.Run(t, disktest.Operations{
		"put": func(fs vfs.FS) func() error {
			d := directory(fs)
			return func() error { return d.Put(t.Context(), "series/packs/new", nil) }
		},
		"delete": func(fs vfs.FS) func() error {
			d := directory(fs)
			return func() error { return d.Delete(t.Context(), "old") }
		},
		"delete-missing": func(fs vfs.FS) func() error {
			d := directory(fs)
			return func() error { return d.Delete(t.Context(), "missing") }
		},
	})
}
