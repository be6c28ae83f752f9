package seglog

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"cairn/platform/vfs"
)

func TestProducerState(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	l := r.create()
	save := func() {
		t.Helper()
		end := l.View().EndOffset()
		if err := l.SaveProducerState(end, []byte(fmt.Sprint("at ", end))); err != nil {
			t.Fatal(err)
		}
	}
	for range 10 {
		r.fill(l, 1, 300)
		save()
	}
	if offset, blob, ok, err := l.ProducerState(math.MaxInt64); err != nil || !ok || offset != 10 || string(blob) != "at 10" {
		t.Fatalf("%d %q %v %v", offset, blob, ok, err)
	}
	if offset, _, ok, _ := l.ProducerState(5); !ok || offset > 5 {
		t.Fatalf("%d %v", offset, ok)
	}
	if err := l.Truncate(7); err != nil {
		t.Fatal(err)
	}
	if offset, _, ok, _ := l.ProducerState(math.MaxInt64); !ok || offset > 7 {
		t.Fatalf("state at %d after truncation to 7", offset)
	}
	r.fill(l, 1, 300)
	save()
	r.stop(l)
	again := mustRig(t, mem)
	l = again.open()
	if offset, blob, ok, err := l.ProducerState(math.MaxInt64); err != nil || !ok || offset != 8 || string(blob) != "at 8" {
		t.Fatalf("%d %q %v %v", offset, blob, ok, err)
	}
}

// No segment goes before a snapshot stands where the next one begins, or behind; those from before
// go with it.
func TestTheStateStandsForSegmentsThatGo(t *testing.T) {
	r := mustRig(t, vfs.NewMem())
	l := r.create()
	requested := 0
	l.KeepState(func(end int64) []byte {
		requested++
		return fmt.Append(nil, "at ", end)
	})
	for _, end := range []int64{3, 6, 9} {
		r.fill(l, 3, 50)
		r.mustFlush(l)
		if end == 3 {
			if err := l.SaveProducerState(1, []byte("old")); err != nil {
				t.Fatal(err)
			}
		}
		if out, err := l.TrimTo(r.clk.Now(), end, end); err != nil || out.StartOffset != end { // all of it
			t.Fatalf("%+v, %v", out, err)
		}
		if offset, blob, ok, err := l.ProducerState(end); err != nil || !ok || offset != end || string(blob) != fmt.Sprint("at ", end) {
			t.Fatalf("%d %q %v %v", offset, blob, ok, err)
		}
		if offset, _, ok, _ := l.ProducerState(end - 1); ok {
			t.Fatalf("state at %d, the log begins at %d", offset, end)
		}
	}
	r.fill(l, 3, 50)
	if err := l.Roll(r.clk.Now()); err != nil {
		t.Fatal(err)
	}
	r.fill(l, 3, 50)
	if out, err := l.TrimTo(r.clk.Now(), 12, 12); err != nil || out.StartOffset != 12 || requested != 4 {
		t.Fatalf("%+v, %v, asked %d times", out, err, requested)
	}
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	l = restartOn(t, r.fs.(*vfs.Mem).CrashStrict(), 2).open()
	if offset, blob, ok, err := l.ProducerState(l.View().EndOffset()); err != nil || !ok || offset != 12 || string(blob) != "at 12" {
		t.Fatalf("after a power cut, the log is at %d..%d, the state at %d, %q, %v", l.View().StartOffset(), l.View().EndOffset(), offset, blob, err)
	}
}

// A snapshot goes when no start can find the segments any more that it stands before.
func TestTheStateStaysAsLongAsItsSegments(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	l := r.create()
	l.KeepState(func(end int64) []byte { return fmt.Append(nil, "at ", end) })
	trim := func(to int64) {
		t.Helper()
		if out, err := l.TrimTo(r.clk.Now(), to, to); err != nil || out.StartOffset != to {
			t.Fatalf("%+v, %v", out, err)
		}
	}
	r.fill(l, 3, 50)
	r.mustFlush(l)
	trim(3)
	r.fill(l, 3, 50)
	r.mustFlush(l)
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	r.fill(l, 3, 50)
	r.mustFlush(l)
	trim(9)
	l = restartOn(t, mem.CrashAll(), 2).open()
	if offset, _, ok, err := l.ProducerState(l.View().EndOffset()); l.View().StartOffset() != 3 || err != nil || !ok || offset != 3 {
		t.Errorf("killed before a checkpoint: the log begins at %d, the state is at %d, %v", l.View().StartOffset(), offset, err)
	}
}

func TestSnapshotsAreThinnedToThoseThatRecoveryNeeds(t *testing.T) {
	p := played(t, vfs.NewMem(), "append 1 50; roll; flush; checkpoint; start 100; retain -1")
	for offset := 1; offset <= 7; offset++ {
		p.must(p.run("state; append 1 50"))
		if offset == 3 {
			p.must(p.run("flush; checkpoint"))
		}
	}
	// The segment's base, the last one below the recovery point, and the two newest.
	want := []int64{1, 3, 6, 7}
	if found, _ := listPartition(p.fs, p.l.path); !slices.Equal(found.snapshots, want) || !slices.Equal(p.l.snapshots, want) {
		t.Errorf("the files are %v, and the list is %v", found.snapshots, p.l.snapshots)
	}
	p.must(p.fs.Remove(p.l.snapshotName(7)), p.l.Truncate(6))
	if !slices.Equal(p.l.snapshots, want[:3]) {
		t.Errorf("after a truncation to offset 6: %v", p.l.snapshots)
	}
}
