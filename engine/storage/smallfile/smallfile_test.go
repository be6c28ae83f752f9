package smallfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"cairn/engine/storage/damage"
	"cairn/platform/vfs"
	"cairn/platform/vfs/disktest"
)

const (
	name     = "/f.json"
	copyName = name + CopySuffix
	content  = `{"node": 1, "disk": "5f3a9c0e7b1d4a6f8e2c0b9d7a5f3e1c"}`
)

var file = File{Name: "f.json", BytesMax: 1000, Remedy: "restore it", Validate: func(b []byte) error { return json.Unmarshal(b, new(any)) }}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func written(t *testing.T) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	must(t, file.Write(m, "/", []byte(content)))
	return m
}

func newDir(m vfs.FS) *Dir { return NewDir(m, "/", slog.New(slog.DiscardHandler)) }

// wantIntact checks that the file and its copy hold want, and that verifying them writes nothing.
func wantIntact(t *testing.T, m *vfs.Mem, want string) {
	t.Helper()
	for name, want := range map[string][]byte{name: []byte(want), copyName: encodeCopy([]byte(want))} {
		if got, err := vfs.ReadFile(m, name, 1000); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%s holds %q, %v; want %q", name, got, err, want)
		}
	}
	syncs := m.Syncs()
	if r := newDir(m).Verify(file); len(r.Reports) > 0 || r.Files != 1 || m.Syncs() != syncs {
		t.Fatalf("intact files: %+v, %d flushes", r, m.Syncs()-syncs)
	}
}

func TestEveryBitFlipIsRepaired(t *testing.T) {
	for target, size := range map[string]int{name: len(content), copyName: len(encodeCopy([]byte(content)))} {
		for bit := range 8 * size {
			m := written(t)
			must(t, m.FlipBit(target, int64(bit/8), uint(bit%8)))
			if got, err := file.Read(m, "/"); err != nil || string(got) != content {
				t.Fatalf("bit %d of %s: Read = %q, %v", bit, target, got, err)
			}
			reports := newDir(m).Verify(file).Reports
			if len(reports) != 1 || reports[0].Path != target || reports[0].Position != int64(bit/8) || reports[0].State != damage.Repaired {
				t.Fatalf("bit %d of %s: %+v", bit, target, reports)
			}
			wantIntact(t, m, content)
			if kept, err := m.List("/quarantine"); err != nil || len(kept) != 1 {
				t.Fatalf("quarantined: %v, %v", kept, err)
			}
		}
	}
}

func TestFlipsInBothFilesAreRepaired(t *testing.T) {
	for seed := range uint64(200) {
		r, m := rand.New(rand.NewPCG(seed, 0)), written(t)
		// Each flip hits another bit of the content: no copy is left of a bit that both have lost.
		for i, bit := range r.Perm(8 * len(content))[:2+r.IntN(8)] {
			target, position := name, int64(bit/8)
			if i%2 == 0 {
				target, position = copyName, position+32
			}
			must(t, m.FlipBit(target, position, uint(bit%8)))
		}
		must(t, m.FlipBit(copyName, r.Int64N(32), 0))
		if reports := newDir(m).Verify(file).Reports; len(reports) != 2 {
			t.Fatalf("seed %d: %+v", seed, reports)
		}
		wantIntact(t, m, content)
	}
}

func TestFilesOfOtherWritersCount(t *testing.T) {
	for _, replaced := range []string{`{"node": 1}`, `{"node": 1, "disk": "0d2b4f6a8c1e3957b0d2f4a6c8e13579"}`, content + "\n"} {
		m := written(t)
		must(t, vfs.WriteFile(m, name, []byte(replaced)))
		if reports := newDir(m).Verify(file).Reports; len(reports) > 0 {
			t.Errorf("%s: %+v", replaced, reports)
		}
		wantIntact(t, m, replaced)
	}
	m, edited := written(t), strings.Replace(content, "1", "3", 1)
	must(t, errors.Join(vfs.WriteFile(m, name, []byte(edited)), m.Remove(copyName)))
	newDir(m).Verify(file)
	wantIntact(t, m, edited)

	must(t, m.Remove(name))
	newDir(m).Verify(file)
	if left, _ := m.List("/"); len(left) > 0 {
		t.Errorf("the file was deleted, and there are %v", left)
	}
}

func TestMemoryIsTheLastCopy(t *testing.T) {
	m := written(t)
	running := newDir(m)
	running.Verify(file)
	must(t, errors.Join(vfs.WriteFile(m, name, make([]byte, 50)), vfs.WriteFile(m, copyName, nil)))
	var corrupt *CorruptError
	if _, err := file.Read(m, "/"); !errors.As(err, &corrupt) || corrupt.Path != name || !strings.Contains(err.Error(), file.Remedy) {
		t.Errorf("Read without a good copy: %v", err)
	}
	if reports := newDir(m).Verify(file).Reports; len(reports) != 1 || reports[0].State != damage.Unrepairable {
		t.Errorf("another process: %+v", reports)
	}
	running.Verify(file)
	wantIntact(t, m, content)
	if reports := running.Reports(); len(reports) != 2 {
		t.Errorf("reports: %+v", reports)
	}
}

// A write that changes one bit looks like corruption if the old copy survives it.
func TestACrashNeverUndoesAWrite(t *testing.T) {
	next := strings.Replace(content, "1", "3", 1)
	for n := 1; ; n++ {
		for seed := range uint64(20) {
			m := written(t)
			m.CrashAtSync(m.Syncs() + n)
			err := file.Write(m, "/", []byte(next))
			after := m.Crash(rand.New(rand.NewPCG(seed, 0)))
			reports := newDir(after).Verify(file).Reports
			got, readErr := file.Read(after, "/")
			if len(reports) > 0 || readErr != nil || string(got) != next && (err == nil || string(got) != content) {
				t.Fatalf("crash at flush %d, write: %v: read %q, %v, %+v", n, err, got, readErr, reports)
			}
			if err == nil && n > 5 {
				return
			}
		}
	}
}

func FuzzResolve(f *testing.F) {
	f.Add([]byte(content), encodeCopy([]byte(content)))
	f.Add([]byte(content[:20]), encodeCopy([]byte(content)))
	f.Fuzz(func(t *testing.T, b, stored []byte) {
		if v := resolve(b, stored, file.Validate); v.fileCause == "" && !bytes.Equal(v.content, b) {
			t.Errorf("%q is replaced by %q without a cause", b, v.content)
		}
	})
}

func TestDiskSteps(t *testing.T) {
	disktest.Run(t, disktest.Operations{"replace": func(fs vfs.FS) func() error {
		write := func() error { return File{Name: "f"}.Write(fs, "/", []byte("text")) }
		if err := write(); err != nil {
			t.Fatal(err)
		}
		return write
	}})
}

func TestOnlyDamageIsReplacedByTheCopy(t *testing.T) {
	const good = "00000\n11\n"
	for file, damaged := range map[string]bool{
		"????0\n11\n": true, // 16 bits differ
		"????1\n11\n": false,
		"00000\n1":    true,
		"00000\n":     false,
		"00000":       false,
		"22":          false,
		"\x00":        true,
		"\xff":        true,
	} {
		want := file
		if damaged {
			want = good
		}
		if v := resolve([]byte(file), encodeCopy([]byte(good)), func([]byte) error { return nil }); string(v.content) != want || v.copyCause != "" {
			t.Errorf("%q: got %+q", file, v)
		}
	}
}

// deniedFS is a directory whose files belong to another user.
type deniedFS struct{ vfs.FS }

func (deniedFS) Open(string, vfs.Mode) (vfs.File, error) { return nil, os.ErrPermission }

// The remedy for corruption gives the file up, which would destroy intact data here.
func TestDeniedPermissionHasItsOwnRemedy(t *testing.T) {
	fs := deniedFS{written(t)}
	if _, err := file.Read(fs, "/"); !errors.Is(err, os.ErrPermission) || !strings.Contains(err.Error(), ownerRemedy) {
		t.Errorf("Read: %v", err)
	}
	if reports := newDir(fs).Verify(file).Reports; len(reports) != 1 || reports[0].Detail != ownerRemedy {
		t.Errorf("Verify: %+v", reports)
	}
}
