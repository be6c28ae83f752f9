package treecopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newCopy returns a copy whose clock is ahead by age, and the number of bytes that it has read.
func newCopy(t *testing.T, age time.Duration) (*Copy, *int64) {
	read := new(int64)
	return &Copy{From: t.TempDir(), To: t.TempDir(), Now: func() time.Time { return time.Now().Add(age) }, Progress: func(n int64) { *read += n }}, read
}

func contents(t *testing.T, root string) map[string]string {
	all := map[string]string{}
	must(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		info, err := e.Info()
		must(t, err)
		text, _ := os.Readlink(path)
		if e.Type().IsRegular() {
			b, err := os.ReadFile(path)
			must(t, err)
			text = fmt.Sprint(info.ModTime().UnixNano(), " ", string(b))
		}
		all[path[len(root):]] = fmt.Sprint(info.Mode(), text)
		return nil
	}))
	return all
}

func writeAt(name string, at int64, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(text), at)
	return errors.Join(err, f.Close())
}

// mutate changes a tree at random. Many changes fail, because a name is of another kind.
func mutate(random *rand.Rand, root string) {
	name := func() string {
		return filepath.Join(root, []string{"a", "b", "c", "a/x", "a/y", "b/x", "a/x/z"}[random.IntN(7)])
	}
	switch random.IntN(8) {
	case 0:
		_ = os.RemoveAll(name())
	case 1:
		_ = os.Rename(name(), name())
	case 2:
		_ = os.Mkdir(name(), 0o750)
	case 3:
		_ = os.Truncate(name(), random.Int64N(3*chunkSize))
	default:
		_ = writeAt(name(), random.Int64N(3*chunkSize), strings.Repeat(fmt.Sprint(random.Int()), random.IntN(500)))
	}
}

func TestLastPassCatchesUp(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		c, _ := newCopy(t, 0)
		for range 30 {
			mutate(random, c.From)
		}
		must(t, os.Symlink("a", filepath.Join(c.From, "link")))
		c.Progress = func(int64) { mutate(random, c.From) }
		_ = c.Pass(t.Context()) // it fails if a name changes its kind under it
		c.Progress = func(int64) {}
		must(t, errors.Join(c.Pass(t.Context()), c.Verify(t.Context())))
		if !maps.Equal(contents(t, c.From), contents(t, c.To)) {
			t.Fatalf("seed %d: the trees differ", seed)
		}
	}
}

func TestZerosAndHolesAreKept(t *testing.T) {
	const size = 3 * chunkSize
	c, _ := newCopy(t, 0)
	must(t, errors.Join(writeAt(c.From+"/zeros", 0, "header"+strings.Repeat("\x00", size)), writeAt(c.From+"/holes", 0, "a"), writeAt(c.From+"/holes", size, "z")))
	must(t, errors.Join(c.Pass(t.Context()), c.Verify(t.Context())))
	firstHole := func(name string) int64 {
		f, err := os.Open(name)
		must(t, err)
		at, err := f.Seek(0, seekHole)
		must(t, errors.Join(err, f.Close()))
		return at
	}
	for _, name := range []string{"/zeros", "/holes"} {
		if got, want := firstHole(c.To+name), firstHole(c.From+name); got != want {
			t.Errorf("%s: the copy's first hole is at byte %d, want %d", name, got, want)
		}
	}
}

func TestOnlyQuietFilesAreSkipped(t *testing.T) {
	for age, want := range map[time.Duration]int64{0: 2 * (5 + 7), 2 * quietTime: 2 * 7} {
		c, read := newCopy(t, age)
		must(t, errors.Join(writeAt(c.From+"/closed", 0, "12345"), writeAt(c.From+"/active", 0, "12345")))
		must(t, errors.Join(c.Pass(t.Context()), c.Verify(t.Context())))
		must(t, writeAt(c.From+"/active", 5, "67"))
		*read = 0
		must(t, errors.Join(c.Pass(t.Context()), c.Verify(t.Context())))
		if *read != want || !maps.Equal(contents(t, c.From), contents(t, c.To)) {
			t.Errorf("files of age %v: read %d bytes, want %d", age, *read, want)
		}
	}
}

func TestVerifyFindsDamage(t *testing.T) {
	for what, damage := range map[string]func(string) error{
		"a changed byte":   func(name string) error { return writeAt(name, 1<<20, "X") },
		"a byte in a hole": func(name string) error { return writeAt(name, 5000, "X") },
		"a shorter file":   func(name string) error { return os.Truncate(name, 2<<20-1) },
		"no file":          os.Remove,
	} {
		c, _ := newCopy(t, 0)
		must(t, errors.Join(writeAt(c.From+"/log", 1<<20, "record"), os.Truncate(c.From+"/log", 2<<20)))
		must(t, errors.Join(c.Pass(t.Context()), damage(c.To+"/log")))
		if c.Verify(t.Context()) == nil {
			t.Errorf("%s is not noticed", what)
		}
	}
}

func TestPassStops(t *testing.T) {
	c, _ := newCopy(t, 0)
	must(t, writeAt(c.From+"/log", 0, strings.Repeat("x", 3*chunkSize)))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.Progress = func(int64) { cancel() }
	if err := c.Pass(ctx); !errors.Is(err, context.Canceled) || len(c.Files) > 0 {
		t.Errorf("got %v and %v", err, c.Files)
	}
}
