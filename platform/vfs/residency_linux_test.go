package vfs

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

type verifiedPrefix struct {
	bytes     int64
	forgotten bool
}

func (v *verifiedPrefix) Extent() (from, to int64) { return 0, v.bytes }
func (v *verifiedPrefix) Forget()                  { v.forgotten = true }

func TestResidency(t *testing.T) {
	const size = residencyReadBytesMin
	name := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(name, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	opened, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	if err := opened.Truncate(64 << 20); err != nil { // a hole is not cached until it is read
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var r Residency
		for _, step := range []struct {
			name      string
			after     time.Duration
			reads     uint64
			verified  int64
			readBytes int
			forgotten bool
		}{
			{"the first read", 0, 1, 0, size, true},
			{"cached", time.Hour, 1, size, size, false},
			{"just checked", residencyInterval - 1, 2, size, size, false},
			{"possibly loaded again", 1, 2, size, size, true},
			{"cached since then", time.Hour, 2, size, size, false},
			{"not cached", time.Hour, 2, 64 << 20, size, true},
			{"a small read", time.Hour, 2, size, 1, true},
			{"reads are unknown", time.Hour, 0, size, size, true},
			{"reads are still unknown", time.Hour, 0, size, size, true},
		} {
			time.Sleep(step.after)
			v := verifiedPrefix{bytes: step.verified}
			r.check(&osFile{f: opened}, step.readBytes, &v, func(File) uint64 { return step.reads })
			if v.forgotten != step.forgotten {
				t.Errorf("%s: forgotten is %v", step.name, v.forgotten)
			}
		}
	})
}
