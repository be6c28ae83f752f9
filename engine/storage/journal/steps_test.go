package journal

import (
	"errors"
	"testing"

	"cairn/platform/vfs"
	"cairn/platform/vfs/disktest"
)

func TestDiskSteps(t *testing.T) {
	disktest.Run(t, disktest.Operations{
		"prepare": func(fs vfs.FS) func() error {
			must(t, vfs.WriteFile(fs, "/"+Name+"0", []byte("the wrong size")))
			return func() (err error) {
				for ready := false; !ready && err == nil; {
					ready, err = Config{FS: fs, FileBytes: fillBytes + BlockBytes}.Prepare()
				}
				return err
			}
		},
		"commit": func(fs vfs.FS) func() error {
			_, j := open(t, fs, "/data", 5)
			return func() error { return errors.Join(commit(j, "a"), commit(j, "b")) }
		},
		"retire": func(fs vfs.FS) func() error {
			_, j := open(t, fs, "/data", 5)
			must(t, commit(j, "a"))
			j.Switch()
			return j.Retire
		},
		"retire-after-replay": func(fs vfs.FS) func() error {
			c, j := open(t, fs, "/data", 5)
			must(t, commit(j, "a"))
			j.Switch()
			must(t, j.Retire())
			return expect(t, c, false).Retire
		},
		"remove": func(fs vfs.FS) func() error {
			c, _ := open(t, fs, "/data", 5)
			return c.Remove
		},
	})
}
