package seglog

import (
	"slices"
	"testing"

	"cairn/platform/vfs"
)

// An abort whose row finds no room in the transaction index counts all the same: readers are told
// of it, its row is written when there is room, and until then no checkpoint passes it.
func TestAnAbortOnAFullDevice(t *testing.T) {
	mem := vfs.NewMem()
	plan := vfs.NewPlan()
	r := mustRig(t, vfs.WithErrors(mem, plan))
	l := r.create()
	r.fill(l, 4, 50)
	plan.Arm(vfs.Fault{Ops: vfs.OpWrite, Name: suffixTxn, Err: vfs.ErrNoSpace, WritePrefix: 20, Sticky: true})
	rows := func(l *Log) int {
		t.Helper()
		list, err := l.View().Aborted(0, l.View().EndOffset())
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	abort := func(first int64) {
		t.Helper()
		if err := l.AppendAborted(AbortedTxn{ProducerID: 9, FirstOffset: first, LastOffset: first + 1, LastStableOffset: first + 2}); err != nil {
			t.Fatal(err)
		}
	}
	abort(2)
	r.mustFlush(l)
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	if _, point := r.dir.pointsOf(testTP); rows(l) != 1 || point > 3 {
		t.Fatalf("%d rows, and the recovery begins at %d", rows(l), point)
	}
	plan.Disarm()
	r.fill(l, 2, 50)
	abort(4)
	r.mustFlush(l)
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	if len(l.View().late) != 0 || rows(l) != 2 {
		t.Fatalf("%d rows wait, %d are told", len(l.View().late), rows(l))
	}
	if l = restartOn(t, mem.CrashStrict(), 2).open(); rows(l) != 2 {
		t.Errorf("%d rows after a power cut", rows(l))
	}
	abort(4)
	if err := l.Truncate(4); err != nil || rows(l) != 1 {
		t.Errorf("%d rows after a cut: %v", rows(l), err)
	}
}

// Buffered entries may be written to several segments during a look-up, which then finds the
// entries of a later segment in its file, but those of an earlier segment only in memory.
func TestLookUpWhileBufferedAbortsAreWritten(t *testing.T) {
	plan := vfs.NewPlan()
	a := newAborter(t, vfs.WithErrors(vfs.NewMem(), plan), 500)
	a.short(10)
	if err := a.l.ResetAborted(a.rows[1].LastOffset); err != nil {
		t.Fatal(err)
	}
	plan.Arm(vfs.Fault{Ops: vfs.OpWrite, Name: suffixTxn, Err: vfs.ErrNoSpace, Sticky: true})
	for _, row := range a.rows[1:] {
		if err := a.l.AppendAborted(row); err != nil {
			t.Fatal(err)
		}
	}
	plan.Disarm()
	var got []AbortedTxn
	err := a.l.View().EachAborted(0, 20, func(row AbortedTxn) bool {
		got = append(got, row)
		return a.l.writeAborted() == nil
	})
	if err != nil || !slices.Equal(got, a.rows) {
		t.Fatalf("got %v, %v; want %v", got, err, a.rows)
	}
	a.check(0, 20)
}
