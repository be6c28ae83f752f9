package journal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/platform/vfs"
)

func open(t *testing.T, fs vfs.FS, dir string, blocks int64) (Config, *Journal) {
	t.Helper()
	c := Config{FS: fs, Dir: dir, DirectoryID: [16]byte{7}, FileBytes: blocks * BlockBytes, Random: rand.NewChaCha8([32]byte{1})}
	must(t, fs.MkdirAll(dir))
	must(t, fs.SyncDir("/"))
	for ready := false; !ready; {
		var err error
		ready, err = c.Prepare()
		must(t, err)
	}
	j, err := c.Open()
	must(t, err)
	t.Cleanup(j.Close)
	return c, j
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// commit writes one frame with an entry for each value. The first letter of a value is its topic.
func commit(j *Journal, values ...string) error {
	f := j.NewFrame()
	defer f.Release()
	for i, v := range values {
		to := Target{Partition: Partition{Topic: v[:1], Partition: 3}, TopicID: [16]byte{v[0]}, Base: 1 << 40, Position: int64(i)}
		if !f.Fits(to.Topic, int64(len(v))) {
			return errors.New("no room")
		}
		if err := f.Append(to, len(v), func(b []byte) error { copy(b, v); return nil }); err != nil {
			return err
		}
	}
	_, err := j.Commit(f)
	return err
}

func revoke(t *testing.T, j *Journal, topic string) {
	t.Helper()
	f := j.NewFrame()
	defer f.Release()
	f.Revoke(Partition{Topic: topic, Partition: 3})
	_, err := j.Commit(f)
	must(t, err)
}

// replayed returns the values of all entries. A doubtful one ends with a question mark.
func replayed(t *testing.T, c Config) ([]string, *Recovery) {
	t.Helper()
	r, err := c.Recover()
	must(t, err)
	t.Cleanup(r.Close)
	var values []string
	must(t, r.Replay(func(e Entry) error {
		if e.Topic != string(e.Data[:1]) || e.TopicID != [16]byte{e.Data[0]} || e.Partition.Partition != 3 || e.Base != 1<<40 {
			t.Errorf("entry %q has the target %+v", e.Data, e.Target)
		}
		if values = append(values, string(e.Data)); e.Doubtful {
			values[len(values)-1] += "?"
		}
		return nil
	}))
	return values, r
}

func expect(t *testing.T, c Config, lost bool, want ...string) *Recovery {
	t.Helper()
	got, r := replayed(t, c)
	if !slices.Equal(got, want) || (r.Lost != nil) != lost {
		t.Fatalf("replayed %.20q with loss %v, want %.20q and loss=%v", got, r.Lost, want, lost)
	}
	return r
}

func change(t *testing.T, c Config, file int, at int64, n int, edit func([]byte)) {
	t.Helper()
	f, err := c.FS.Open(c.name(file), vfs.ReadWrite)
	must(t, err)
	defer f.Close()
	b := make([]byte, n)
	_, err = f.ReadAt(b, at)
	must(t, err)
	edit(b)
	_, err = f.WriteAt(b, at)
	must(t, err)
}

func erase(t *testing.T, c Config, file int, block int64) {
	t.Helper()
	change(t, c, file, block*BlockBytes, BlockBytes, func(b []byte) { clear(b) })
}

func TestReplayFollowsCommitsRevokesAndRetirement(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"memory": vfs.NewMem(), "disk": vfs.OS()} {
		t.Run(name, func(t *testing.T) {
			dir := "/d"
			if name == "disk" {
				dir = t.TempDir()
			}
			c, j := open(t, fs, dir, 8)
			expect(t, c, false)
			long := "b" + string(bytes.Repeat([]byte{'x'}, 6000))
			must(t, commit(j, "a1", long, "a2"))
			if !j.Switch() || j.Switch() {
				t.Fatal("want exactly one switch")
			}
			must(t, commit(j, "a3"))
			if j.Switch() {
				t.Fatal("switched to a file that is not retired")
			}
			expect(t, c, false, "a1", long, "a2", "a3")
			revoke(t, j, "a")
			must(t, commit(j, "a4"))
			expect(t, c, false, long, "a4")
			must(t, j.Retire())
			expect(t, c, false, "a4")
			j.Switch() // back to the first file, which still holds its old frames
			must(t, commit(j, "c1"))
			must(t, expect(t, c, false, "a4", "c1").Retire())
			expect(t, c, false)
		})
	}
}

func TestTornCommitIsNotCorruption(t *testing.T) {
	long := "b" + string(bytes.Repeat([]byte{'x'}, 9000))
	outcomes := map[int]bool{}
	for seed := range uint64(60) {
		mem := vfs.NewMem()
		c, j := open(t, mem, "/d", 8)
		must(t, commit(j, "a1"))
		mem.CrashAtSync(mem.Syncs() + 1)
		if commit(j, long) == nil {
			t.Fatal("the power did not fail")
		}
		c.FS = mem.Crash(rand.New(rand.NewPCG(seed, 1)))
		got, r := replayed(t, c)
		if r.Lost != nil || len(got) == 0 || !slices.Equal(got, []string{"a1", long}[:len(got)]) {
			t.Fatalf("seed %d: replayed %.20q, loss %v", seed, got, r.Lost)
		}
		outcomes[len(got)] = true
	}
	if len(outcomes) != 2 {
		t.Errorf("numbers of entries: %v, want both outcomes", outcomes)
	}
}

func TestAnyFlippedBitIsCorrected(t *testing.T) {
	c, j := open(t, vfs.NewMem(), "/d", 4)
	must(t, commit(j, "a1", "b2"))
	must(t, commit(j, "c3"))
	for block, bytes := range map[int64]int64{0: headerBytes, 1: 90, 2: 58, 3: headerBytes} {
		for bit := range bytes * 8 {
			flip := func() { change(t, c, 0, block*BlockBytes+bit/8, 1, func(b []byte) { b[0] ^= 1 << (bit % 8) }) }
			flip()
			expect(t, c, false, "a1", "b2", "c3")
			if j.Extents()[1].Verify(c.FS) == nil {
				t.Fatalf("Verify missed bit %d of block %d", bit, block)
			}
			flip()
		}
	}
	if damage := j.Extents()[1].Verify(c.FS); damage != nil {
		t.Fatal(damage)
	}
}

// badBlock is a file system in which one block may be unreadable.
type badBlock struct {
	vfs.FS
	name string
	at   int64
}

func (b *badBlock) set(name string, block int64) { b.name, b.at = name, block*BlockBytes }

func (b *badBlock) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := b.FS.Open(name, mode)
	if err == nil && name == b.name {
		f = badFile{f, b.at}
	}
	return f, err
}

type badFile struct {
	vfs.File
	at int64
}

func (f badFile) ReadAt(p []byte, at int64) (int, error) {
	if at <= f.at && f.at < at+int64(len(p)) {
		return 0, errors.New("input/output error")
	}
	return f.File.ReadAt(p, at)
}

func TestAnUnreadableBlockIsALossOnlyWhereACommitMayBe(t *testing.T) {
	fs := &badBlock{FS: vfs.NewMem()}
	c, j := open(t, fs, "/d", 8)
	long := string(bytes.Repeat([]byte{'b'}, 6000))
	must(t, commit(j, "a1"))
	must(t, commit(j, long))
	fs.set(c.name(0), 3)
	expect(t, c, true, "a1?")
	for _, block := range []int64{0, 5, 7} {
		fs.set(c.name(0), block)
		expect(t, c, false, "a1", long)
	}
}

func TestLostCommitsAreReported(t *testing.T) {
	for name, tc := range map[string]struct {
		damage func(*testing.T, Config)
		want   []string
	}{
		"middle of a file":      {func(t *testing.T, c Config) { erase(t, c, 0, 2) }, []string{"a1?", "a3", "a4", "a5"}},
		"end of the older file": {func(t *testing.T, c Config) { erase(t, c, 0, 3) }, []string{"a1?", "a2?", "a4", "a5"}},
		"start of a file":       {func(t *testing.T, c Config) { erase(t, c, 1, 1) }, []string{"a1?", "a2?", "a3?", "a5"}},
		"both headers":          {func(t *testing.T, c Config) { erase(t, c, 1, 0); erase(t, c, 1, 7) }, []string{"a1?", "a2?", "a3?"}},
		"unreadable end":        {func(_ *testing.T, c Config) { c.FS.(*badBlock).set(c.name(1), 2) }, []string{"a1?", "a2?", "a3?", "a4?"}},
		"last two commits": {func(t *testing.T, c Config) {
			erase(t, c, 1, 1)
			change(t, c, 1, 2*BlockBytes+frameHeaderBytes, 8, func(b []byte) { clear(b) })
		}, []string{"a1?", "a2?", "a3?"}},
		"missing file": {func(t *testing.T, c Config) { must(t, c.FS.Remove(c.name(0))) }, []string{"a4?", "a5?"}},
	} {
		t.Run(name, func(t *testing.T) {
			c, j := open(t, &badBlock{FS: vfs.NewMem()}, "/d", 8)
			for i := 1; i <= 5; i++ {
				must(t, commit(j, fmt.Sprint("a", i)))
				if i == 3 {
					j.Switch()
				}
			}
			tc.damage(t, c)
			expect(t, c, true, tc.want...)
		})
	}
}

func TestAnotherDirectorysJournalIsNotReplayed(t *testing.T) {
	c, j := open(t, vfs.NewMem(), "/d", 4)
	must(t, commit(j, "a1"))
	c.DirectoryID[0]++
	expect(t, c, true)
}

// A client can put a well-formed frame into a record, at a block boundary. It cannot know the salt.
func TestRecordsCannotForgeAFrame(t *testing.T) {
	c, j := open(t, vfs.NewMem(), "/d", 8)
	forged := newFrame(BlockBytes)
	must(t, forged.Append(Target{Partition: Partition{Topic: "z"}}, 1, func(b []byte) error { b[0] = 'z'; return nil }))
	change(t, c, 0, BlockBytes, BlockBytes, func(b []byte) { copy(b, forged.seal(0, 1, 0)) })
	expect(t, c, false)
	change(t, c, 0, BlockBytes, BlockBytes, func(b []byte) { copy(b, forged.seal(j.current.salt, 2, 0)) })
	expect(t, c, false) // nor is a real frame valid in another place
}

func FuzzEntries(f *testing.F) {
	frame := newFrame(BlockBytes)
	_ = frame.Append(Target{Partition: Partition{Topic: "sensors", Partition: 63}, Base: 9, Position: 4000}, 5, func([]byte) error { return nil })
	frame.Revoke(Partition{Topic: "other"})
	f.Add(frame.buf[frameHeaderBytes:])
	f.Fuzz(func(t *testing.T, b []byte) {
		decode := func(b []byte) (all []entry, err error) {
			err = eachEntry(b, func(e entry) error { all = append(all, e); return nil })
			return all, err
		}
		first, _ := decode(b)
		again := newFrame(FrameBytesMax)
		defer again.Release()
		for i, e := range first {
			if e.Base < 0 || e.Position < 0 || e.Partition.Partition < 0 {
				t.Fatalf("negative number in %+v", e)
			}
			switch {
			case !again.Fits(e.Topic, int64(len(e.data))):
				return
			case e.revoke:
				first[i].TopicID = [16]byte{}
				again.Revoke(e.Partition)
			default:
				_ = again.Append(e.Target, len(e.data), func(b []byte) error { copy(b, e.data); return nil })
			}
		}
		second, err := decode(again.buf[frameHeaderBytes:])
		if err != nil || fmt.Sprint(first) != fmt.Sprint(second) {
			t.Fatalf("%v became %v: %v", first, second, err)
		}
	})
}

func TestSwitchNeedsEntriesAndARetiredFile(t *testing.T) {
	_, j := open(t, vfs.NewMem(), "/data", 5)
	empty := j.Switch()
	must(t, commit(j, "a"))
	used := j.Switch()
	must(t, commit(j, "b"))
	if unretired := j.Switch(); empty || !used || unretired {
		t.Errorf("switches from an empty file %t, from a used one %t, to an unretired one %t", empty, used, unretired)
	}
}
