package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cairn/engine/ensemble/raftlog/powercut"
	"cairn/engine/storage/damage"
	"cairn/platform/vfs"
)

func correcting(dir string) Config { return Config{Dir: dir, SegmentBytes: 600, Correct: true} }

var realFiles = Deps{FS: vfs.OS()}

// content is all that a node must not lose.
type content struct {
	Snapshot SnapshotID
	Tree     string
	Entries  []string
	Hard     HardState
	Conf     ConfState
}

func readContent(dir string) (c content, repairs []damage.Report, err error) {
	l, r, err := Open(correcting(dir), realFiles, into(&c.Tree))
	if err != nil {
		return c, nil, err
	}
	c.Snapshot, c.Entries, c.Hard, c.Conf = r.Snapshot, texts(r.Entries), r.HardState, r.ConfState
	return c, r.Repairs, l.Close()
}

func wantContent(t *testing.T, dir string, want content, when string) []damage.Report {
	t.Helper()
	got, repairs, err := readContent(dir)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: read %+v, %v\nwant %+v", when, got, err, want)
	}
	return repairs
}

func cloneDir(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(tempDir(t), "copy")
	must(t, powercut.Copy(dir, to, powercut.Tail{}, powercut.Damage{}))
	return to
}

func filesOf(t *testing.T, dir string) (all []vfs.Info) {
	t.Helper()
	for _, sub := range Directories {
		files, err := vfs.Files(vfs.OS(), filepath.Join(dir, sub))
		must(t, err)
		all = append(all, files...)
	}
	return all
}

// smallLog returns an open log with records of every type, whose one snapshot has no fallback. Its
// last write is an entry and a vote.
func smallLog(t *testing.T) (*Log, string) {
	t.Helper()
	dir := tempDir(t)
	l, _, err := Open(correcting(dir), realFiles, none)
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	must(t, l.Append(Batch{ConfState: &ConfState{Voters: []uint64{1, 2, 3}}}))
	receive(t, l, 10, 1)
	must(t, l.MarkSnapshot(SnapshotID{10, 1}))
	for i := uint64(11); i <= 15; i++ {
		must(t, l.Append(Batch{Entries: []Entry{entry(i, i, strings.Repeat("x", int(i-11)*30))}, HardState: &HardState{i, i % 3, i - 1}}))
		must(t, l.Flush())
	}
	return l, dir
}

func TestEveryBitFlipIsCorrectedAtOpen(t *testing.T) {
	l, live := smallLog(t)
	dir := cloneDir(t, live) // as after a crash: nothing proves that the last write was flushed
	must(t, l.Close())
	want, _, err := readContent(dir)
	must(t, err)
	for _, f := range filesOf(t, dir) {
		step := int64(7) // every byte of a segment; TestOneFlipIsLocatedAndTwoAreNot tries every bit
		if strings.HasSuffix(f.Name, snapshotSuffix) {
			step = 1
		}
		before := wholeFile(t, f.Name)
		for bit := int64(0); bit < 8*f.Size; bit += step {
			must(t, vfs.FlipBit(vfs.OS(), f.Name, bit/8, uint(bit%8)))
			repairs := wantContent(t, dir, want, fmt.Sprintf("bit %d of %s", bit, f.Name))
			if len(repairs) != 1 || repairs[0].Path != f.Name || repairs[0].Position != bit/8 || !bytes.Equal(wholeFile(t, f.Name), before) {
				t.Fatalf("bit %d of %s: repairs %+v", bit, f.Name, repairs)
			}
		}
	}
}

// A crash during a rewrite leaves a START file, which may get a flipped bit before the next start.
func TestAFlipInAStartFileIsCorrected(t *testing.T) {
	l, dir := smallLog(t)
	must(t, l.Close())
	want, _, err := readContent(dir)
	must(t, err)
	found, err := list(vfs.OS(), filepath.Join(dir, "wal"))
	must(t, err)
	name := filepath.Join(dir, "wal", segmentName(found.segments[0]))
	must(t, vfs.FlipBit(vfs.OS(), name, 20, 3))
	must(t, vfs.OS().Rename(name, name+startSuffix))
	if repairs := wantContent(t, dir, want, "a START file"); len(repairs) != 1 {
		t.Errorf("repairs %+v", repairs)
	}
}

func TestAFlipInEachChunkOfASnapshotIsCorrected(t *testing.T) {
	l, dir := smallLog(t)
	tree := make([]byte, 3*snapshotChunkBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(tree)
	must(t, l.Append(Batch{HardState: &HardState{20, 0, 15}}))
	snapshot(t, l, 100, 20, tree) // beyond the log, so the older one is of no use
	must(t, l.Close())
	for chunk := range int64(3) {
		must(t, vfs.FlipBit(vfs.OS(), filepath.Join(dir, "snap", snapshotName(100)), chunk*snapshotChunkBytes+1000*(chunk+1), 3))
	}
	if got, repairs, err := readContent(dir); err != nil || got.Tree != string(tree) || len(repairs) != 1 {
		t.Fatalf("snapshot %d, repairs %+v, %v", got.Snapshot.Index, repairs, err)
	}
}

func TestOneFlipIsLocatedAndTwoAreNot(t *testing.T) {
	var records frames
	records.addEntries([]Entry{entry(1, 1, strings.Repeat("payload", 30))})
	var record []byte
	records.each(1, func(length, frame []byte) { record = slices.Concat(length, frame) })
	for bit := range 8 * len(record) {
		b := bytes.Clone(record)
		b[bit/8] ^= 1 << (bit % 8)
		if f, ok := correctRecord(b, 0, 1, true); !ok || f != (flip{int64(bit / 8), 1 << (bit % 8)}) || !bytes.Equal(b, record) {
			t.Fatalf("bit %d was corrected as %+v, %v", bit, f, ok)
		}
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		b, bits := bytes.Clone(record), r.Perm(8 * len(record))[:2]
		for _, bit := range bits {
			b[bit/8] ^= 1 << (bit % 8)
		}
		if f, ok := correctRecord(b, 0, 1, false); ok {
			t.Fatalf("bits %v were corrected as %+v", bits, f)
		}
	}
}

func TestCorruptionOfTheLastWriteIsNoTornTailAfterClose(t *testing.T) {
	l, dir := smallLog(t)
	end := l.Synced()
	must(t, l.Close())
	garble(t, filepath.Join(dir, "wal", end.File), end.Length-60, 8)
	if got, _, err := readContent(dir); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("read %+v, %v", got, err)
	}
}

func TestVerifyFindsEveryBitFlip(t *testing.T) {
	l, dir := smallLog(t)
	if v := l.Verify(); v.Files != len(filesOf(t, dir)) || v.Bytes == 0 || len(v.Segments)+len(v.Snapshots) > 0 {
		t.Fatalf("intact files: %+v", v)
	}
	for _, f := range filesOf(t, dir) {
		if end := l.Synced(); filepath.Base(f.Name) == end.File {
			f.Size = end.Length // zeros follow
		}
		for position := range f.Size {
			must(t, vfs.FlipBit(vfs.OS(), f.Name, position, uint(position%8)))
			v := l.Verify()
			if bad := slices.Concat(v.Segments, v.Snapshots); len(bad) != 1 || bad[0].Report().Path != f.Name || bad[0].Position > position {
				t.Fatalf("byte %d of %s: %+v", position, f.Name, bad)
			}
			must(t, vfs.FlipBit(vfs.OS(), f.Name, position, uint(position%8)))
		}
	}
}

func TestTheNextSnapshotReplacesACorruptOne(t *testing.T) {
	l, dir := smallLog(t)
	snapshot(t, l, 12, 12, []byte("tree"))
	garble(t, filepath.Join(dir, "snap", snapshotName(12)), 40, 8)
	l.Verify()
	snapshot(t, l, 13, 13, []byte("tree"))
	if got := l.Snapshots(); !slices.Equal(got, []SnapshotID{{10, 1}, {13, 13}}) || len(l.Verify().Snapshots) > 0 {
		t.Fatalf("snapshots %v", got)
	}
}

// An operation that fails, and all after it, is what a crash at that point leaves.
func TestARewriteLosesNothingWhereverItStops(t *testing.T) {
	for n := 1; ; n++ {
		l, dir := smallLog(t)
		must(t, l.Close())
		plan := vfs.NewPlan()
		l, r, err := Open(correcting(dir), Deps{FS: vfs.WithErrors(vfs.OS(), plan)}, into(new(string)))
		must(t, err)
		want, _, err := readContent(cloneDir(t, dir))
		must(t, err)
		must(t, vfs.FlipBit(vfs.OS(), filepath.Join(dir, "wal", segmentName(1)), 100, 0))
		outcome := errors.New("not done")
		l.Rewrite(r.Snapshot, r.Entries, func(err error) { outcome = err })
		must(t, l.Append(Batch{Entries: []Entry{entry(16, 15, "after")}}))
		plan.Arm(vfs.Fault{Nth: n, Sticky: true})
		flushErr := l.Flush()
		got, _, err := readContent(cloneDir(t, dir))
		if flushErr == nil || len(got.Entries) > len(want.Entries) {
			want.Entries = append(want.Entries, "16/15/1:after")
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("operation %d fails (%v): read %+v, %v\nwant %+v", n, flushErr, got, err, want)
		}
		if plan.Injected() > 0 {
			_ = l.Close()
			continue
		}
		plan.Disarm()
		must(t, errors.Join(outcome, l.Append(Batch{Entries: []Entry{entry(17, 15, "later")}}), l.Flush()))
		if v := l.Verify(); len(v.Segments) > 0 || n < 8 {
			t.Fatalf("after %d operations: %+v", n, v)
		}
		must(t, l.Close())
		want.Entries = append(want.Entries, "17/15/1:later")
		if repairs := wantContent(t, dir, want, "after the rewrite"); len(repairs) > 0 {
			t.Fatalf("repairs %+v", repairs)
		}
		return
	}
}

// garble inverts bytes of a file.
func garble(t *testing.T, name string, position, length int64) {
	t.Helper()
	b := wholeFile(t, name)
	for i := position; i < min(position+length, int64(len(b))); i++ {
		b[i] ^= 0xff
	}
	must(t, os.WriteFile(name, b, 0o640))
}

// randomLog writes a log in which leaders overwrite each other's uncommitted entries.
func randomLog(t *testing.T, r *rand.Rand) string {
	t.Helper()
	dir := tempDir(t)
	l, _, err := Open(correcting(dir), realFiles, none)
	must(t, err)
	must(t, l.Append(Batch{ConfState: &ConfState{Voters: []uint64{1, 2, 3}}}))
	hard, terms, snapshots := HardState{Term: 1}, []uint64{0}, r.IntN(2) == 0
	for step := range 60 {
		if r.IntN(6) == 0 {
			hard.Term, hard.Vote = hard.Term+1, r.Uint64N(4)
			terms = terms[:int(hard.Commit)+1+r.IntN(len(terms)-int(hard.Commit))]
		}
		var entries []Entry
		for range 1 + r.IntN(3) {
			entries = append(entries, entry(uint64(len(terms)), hard.Term, fmt.Sprint("step ", step)))
			terms = append(terms, hard.Term)
		}
		hard.Commit += r.Uint64N(uint64(len(terms))-hard.Commit) / 2
		must(t, errors.Join(l.Append(Batch{Entries: entries, HardState: &hard}), l.Flush()))
		if snapshots && step%25 == 20 && hard.Commit > 0 {
			snapshot(t, l, hard.Commit, terms[hard.Commit], []byte("tree"))
		}
	}
	must(t, l.Close())
	return dir
}

// salvageFrom repairs dir as a node does, and reports whether that was possible.
func salvageFrom(t *testing.T, deps Deps, dir, peer string) bool {
	t.Helper()
	s, err := NewSalvage(correcting(dir), deps)
	if errors.Is(err, ErrUnsalvageable) {
		return false
	}
	must(t, err)
	for first, missing := s.Missing(); missing; first, missing = s.Missing() {
		b, err := Predecessors(vfs.OS(), peer, first)
		if must(t, err); len(b) == 0 {
			return false
		}
		must(t, s.Supply(b))
	}
	_, err = s.Commit("a peer")
	must(t, err)
	return true
}

// A log is rebuilt exactly as it was, or not at all, though the peer's log is corrupt too.
func TestASalvagedLogIsTheLogThatWasLost(t *testing.T) {
	const seeds = 100
	salvaged := 0
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 0))
		dir := randomLog(t, r)
		want, _, err := readContent(dir)
		must(t, err)
		peer := cloneDir(t, dir)
		for _, d := range []string{dir, dir, peer} {
			segments, err := vfs.Files(vfs.OS(), filepath.Join(d, "wal"))
			must(t, err)
			f := segments[r.IntN(len(segments)-1)] // damage up to the end of the last one is a torn tail
			garble(t, f.Name, r.Int64N(f.Size), 2+r.Int64N(200))
		}
		if _, _, err := readContent(dir); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("seed %d: opened with %v", seed, err)
		}
		if salvageFrom(t, realFiles, dir, peer) {
			salvaged++
			wantContent(t, dir, want, fmt.Sprint("seed ", seed))
		}
	}
	if t.Logf("%d of %d logs were salvaged", salvaged, seeds); salvaged < seeds*3/4 {
		t.Error("too few")
	}
}

func TestALostVoteIsNotSalvaged(t *testing.T) {
	l, dir := smallLog(t)
	vote := l.Synced()
	must(t, errors.Join(l.Append(Batch{HardState: &HardState{16, 2, 14}}), l.Flush()))
	must(t, errors.Join(l.Append(Batch{Entries: []Entry{entry(16, 16, "a")}}), l.Flush()))
	dir = cloneDir(t, dir)
	garble(t, filepath.Join(dir, "wal", vote.File), vote.Length+20, 8)
	if _, err := NewSalvage(correcting(dir), realFiles); !errors.Is(err, ErrUnsalvageable) {
		t.Fatalf("NewSalvage: %v", err)
	}
}

// badBlock is a file system on which one block of one file cannot be read.
type badBlock struct {
	vfs.FS
	name     string
	position int64
}

func (b badBlock) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := b.FS.Open(name, mode)
	if err == nil && name == b.name {
		f = badBlockFile{f, b.position}
	}
	return f, err
}

type badBlockFile struct {
	vfs.File
	position int64
}

func (f badBlockFile) ReadAt(p []byte, off int64) (int, error) {
	if off <= f.position && f.position < off+int64(len(p)) {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, off)
}

func TestAnUnreadableBlockIsAGapAndNeverATornTail(t *testing.T) {
	dir := tempDir(t)
	l, _ := open(t, dir, 0)
	must(t, l.Append(Batch{ConfState: &ConfState{Voters: []uint64{1, 2, 3}}}))
	for i := uint64(1); i <= 100; i++ {
		must(t, errors.Join(l.Append(Batch{Entries: []Entry{entry(i, 1, strings.Repeat("x", 100))}, HardState: &HardState{1, 1, i}}), l.Flush()))
	}
	end := l.Synced()
	must(t, l.Close())
	peer := cloneDir(t, dir)
	want, _, err := readContent(peer)
	must(t, err)

	deps := Deps{FS: badBlock{vfs.OS(), filepath.Join(dir, "wal", end.File), end.Length - 1}}
	if _, _, err := Open(correcting(dir), deps, none); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("Open: %v", err)
	}
	if _, err := NewSalvage(correcting(dir), deps); !errors.Is(err, ErrUnsalvageable) {
		t.Fatalf("the last block is unreadable: %v", err)
	}
	deps.FS = badBlock{vfs.OS(), filepath.Join(dir, "wal", end.File), 5000}
	if !salvageFrom(t, deps, dir, peer) {
		t.Fatal("not salvaged")
	}
	wantContent(t, dir, want, "after the salvage")
}

func FuzzScanSegment(f *testing.F) {
	var records frames
	records.addEntries([]Entry{entry(1, 1, "a"), entry(2, 1, "b")})
	var valid []byte
	records.each(1, func(length, frame []byte) { valid = slices.Concat(valid, length, frame) })
	f.Add(valid, true)
	f.Add(valid[3:], false)
	f.Fuzz(func(t *testing.T, b []byte, last bool) {
		seq := uint64(0)
		s := scanner{next: 1, gap: func(*CorruptError) {}, visit: func(f frame) bool {
			if f.seq <= seq {
				t.Errorf("record %d follows record %d", f.seq, seq)
			}
			seq = f.seq
			return true
		}}
		_, _ = decodeEntries(b)
		_ = s.segment("fuzz", bytes.Clone(b), last)
	})
}
