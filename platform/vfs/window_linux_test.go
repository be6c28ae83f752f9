package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// windowRig is a watched file of nonzero bytes, in a Cache with a given number of windows.
type windowRig struct {
	*Handle
	t     testing.TB
	cache *Cache
	fs    FS
	name  string
}

func newWindowRig(t testing.TB, windows, size int64) *windowRig {
	dir := t.TempDir()
	r := &windowRig{t: t, name: filepath.Join(dir, "segment"), fs: NewWatch([]string{dir}, func() {}).Wrap(OS())}
	r.cache = NewCache(CacheConfig{WindowBytesMax: windows * windowBytes})
	if r.cache.WindowStats().BytesMax < windows*windowBytes {
		t.Skip("the limit on locked memory (ulimit -l) is too low")
	}
	var err error
	r.Handle, err = r.cache.Acquire(r.fs, r.name, Create)
	r.must(err)
	t.Cleanup(func() { r.Release(); r.cache.Close() })
	for at := int64(0); at < size; at += windowBytes {
		_, err = r.File().WriteAt(bytes.Repeat([]byte{7}, int(min(windowBytes, size-at))), at)
		r.must(err)
	}
	return r
}

func (r *windowRig) must(err error) {
	if err != nil {
		r.t.Helper()
		r.t.Fatal(err)
	}
}

// heat reads a position often enough for a window.
func (r *windowRig) heat(position int64) {
	for range missesToMap {
		_, err := r.Mapped().ReadAt(make([]byte, 8), position)
		r.must(err)
	}
}

func (r *windowRig) mapped() bool {
	maps, err := os.ReadFile("/proc/self/maps")
	r.must(err)
	return strings.Contains(string(maps), r.name)
}

func TestMappedReadsEqualPread(t *testing.T) {
	for seed := range uint64(10) {
		random, r := rand.New(rand.NewPCG(seed, 0)), newWindowRig(t, 2, 1)
		for step := range 2000 {
			size, err := r.File().Size()
			r.must(err)
			near := max(size-random.Int64N([]int64{500, 3 * windowBytes}[random.IntN(4)/3]), 0)
			switch kind := random.IntN(200); {
			case kind == 0:
				r.must(r.File().Truncate(near))
			case kind < 25:
				_, err = r.File().WriteAt(bytes.Repeat([]byte{byte(step) | 1}, random.IntN(2000)), []int64{near, size}[kind%2])
				r.must(err)
			}
			got := make([]byte, 1+random.IntN([]int{300, 20000}[random.IntN(8)/7]))
			want := make([]byte, len(got))
			n, err := r.Mapped().ReadAt(got, near)
			if wantN, wantErr := r.File().ReadAt(want, near); !bytes.Equal(got[:n], want[:wantN]) || !errors.Is(err, wantErr) {
				t.Fatalf("seed %d, step %d: read %d bytes, %v; want %d bytes, %v", seed, step, n, err, wantN, wantErr)
			}
			if s := r.cache.WindowStats(); s.Bytes > s.BytesMax {
				t.Fatalf("seed %d, step %d: %+v", seed, step, s)
			}
		}
		if s := r.cache.WindowStats(); s.Hits < 200 {
			t.Fatalf("seed %d: windows were hardly used: %+v", seed, s)
		}
	}
}

func TestOnlyHotDataIsMappedAndLocked(t *testing.T) {
	r := newWindowRig(t, 1, 8*windowBytes)
	for at := int64(0); at < 8*windowBytes; at += windowBytes / 4 {
		_, err := r.Mapped().ReadAt(make([]byte, windowBytes/4), at)
		r.must(err)
	}
	if r.mapped() {
		t.Fatal("a single scan has mapped the file")
	}
	r.heat(0)
	r.heat(5 * windowBytes)
	before := r.cache.WindowStats()
	if r.heat(5 * windowBytes); r.cache.WindowStats().Misses != before.Misses {
		t.Fatal("the hot window has not replaced the unused one")
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	r.must(err)
	flags := regexp.MustCompile(regexp.QuoteMeta(r.name) + `(?s:.*?)VmFlags:(.*)`).FindSubmatch(smaps)
	if flags == nil || !bytes.Contains(flags[1], []byte(" lo")) {
		t.Fatalf("the window is not locked in memory: %q", flags)
	}
}

// A mapped page would survive DropCache, so a scrub would never read it from the device. A mapping of
// a deleted file would keep its disk space.
func TestWindowsAreReleased(t *testing.T) {
	for name, release := range map[string]func(*windowRig){
		"DropCache": func(r *windowRig) { DropCache(r.Mapped(), 0, 0) },
		"Forget":    func(r *windowRig) { r.cache.Forget(r.fs, r.name); r.Release() },
	} {
		r := newWindowRig(t, 1, windowBytes)
		if r.heat(0); !r.mapped() {
			t.Fatal("hot data is not mapped")
		}
		if release(r); r.mapped() || r.cache.WindowStats().Bytes != 0 {
			t.Errorf("the file is still mapped after %s", name)
		}
	}
}

func TestTruncationUnderAWindow(t *testing.T) {
	for name, truncate := range map[string]func(*windowRig) error{
		"through the cache":  func(r *windowRig) error { return r.File().Truncate(10) },
		"by another process": func(r *windowRig) error { return os.Truncate(r.name, 0) },
		"after Forget":       func(r *windowRig) error { r.cache.Forget(r.fs, r.name); return os.Truncate(r.name, 10) },
	} {
		t.Run(name, func(t *testing.T) {
			if name == "by another process" && os.Getenv("CAIRN_EMULATED") == "arm" {
				t.Skip("qemu-arm does not report the address of a fault")
			}
			r := newWindowRig(t, 1, windowBytes)
			r.heat(100)
			r.must(truncate(r))
			if n, err := r.Mapped().ReadAt(make([]byte, 8), 100); n != 0 || !errors.Is(err, io.EOF) {
				t.Errorf("read %d bytes, %v; want EOF", n, err)
			}
		})
	}
}

func TestWindowsBesideTruncationsAndEvictions(t *testing.T) {
	r := newWindowRig(t, 2, 4*windowBytes)
	var readers sync.WaitGroup
	for i := range int64(4) {
		readers.Go(func() {
			for b, left := make([]byte, 64), 20000; left > 0; left-- {
				if n, err := r.Mapped().ReadAt(b, i*windowBytes); bytes.Count(b[:n], []byte{7}) != n || err != nil {
					t.Errorf("window %d: read %v, %v", i, b[:n], err)
					return
				}
			}
		})
	}
	for range 200 {
		r.must(r.File().Truncate(3*windowBytes + 64))
		DropCache(r.File(), 0, 0)
	}
	readers.Wait()
}

// BenchmarkRead compares the ways to read and checksum cached data.
func BenchmarkRead(b *testing.B) {
	const size = 256 << 20 // beyond the CPU's caches
	r, table := newWindowRig(b, 4, size), crc32.MakeTable(crc32.Castagnoli)
	r.must(r.File().Sync())
	run := func(name string, length, span int64, read func(p []byte, position int64) (int, error)) {
		b.Run(fmt.Sprint(name, "/", length), func(b *testing.B) {
			b.SetBytes(length)
			for p, at := make([]byte, length), int64(0); b.Loop(); at = (at + length) % span {
				n, err := read(p, at)
				r.must(err)
				crc32.Checksum(p[:n], table)
			}
		})
	}
	for _, length := range []int64{256, 4 << 10} {
		run("hot/pread", length, windowBytes, r.File().ReadAt)
		run("hot/window", length, windowBytes, r.Mapped().ReadAt)
	}
	for _, length := range []int64{16 << 10, 64 << 10, 256 << 10, 1 << 20} {
		run("once/pread", length, size, r.File().ReadAt)
		run("once/mapping", length, size, func(_ []byte, position int64) (int, error) {
			m, err := windowedOf(r.File()).os.mapAt(position, length)
			r.must(err)
			r.must(unix.Mlock(m.b))
			crc32.Checksum(m.b, table)
			return 0, m.Close()
		})
	}
}
