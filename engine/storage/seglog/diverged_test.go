package seglog

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	"cairn/platform/vfs"
)

func TestTailThatIsSetAsideSurvivesAPowerCut(t *testing.T) {
	for from := range int64(5) {
		mem := vfs.NewMem()
		p := played(t, mem, fourOffsets)
		d, err := p.dir.Integrity.SetAsideTail(p.l.View(), Diverged{From: from, Leader: 2, Kept: true})
		p.must(err)
		after := restartOn(t, mem.CrashStrict(), 2)
		if found, _ := after.dir.Integrity.SetAsideTails(); !slices.Equal(found, []Diverged{d}) || d.To != 4 {
			t.Fatalf("from offset %d: found %+v, want %+v", from, found, d)
		}
		if got := readWhole(t, after.fs, d.Path+"/"+offsetName(from)+suffixLog); !bytes.Equal(got, slices.Concat(p.m.batches[from:]...)) {
			t.Errorf("from offset %d: the copy has %d other bytes", from, len(got))
		}
		p.must(after.dir.Integrity.AcknowledgeTail(d), after.dir.Integrity.AcknowledgeTail(d))
	}
}

func TestTailIsNotCopiedToANearlyFullOrFailingDisk(t *testing.T) {
	mem, plan := vfs.NewMem(), vfs.NewPlan()
	p := played(t, vfs.WithErrors(mem, plan), fourOffsets)
	plan.Arm(vfs.Fault{Ops: vfs.OpSync})
	if _, err := p.dir.Integrity.SetAsideTail(p.l.View(), Diverged{Kept: true}); !errors.Is(err, syscall.EIO) {
		t.Errorf("a failed sync gives %v", err)
	}
	mem.SetCapacity(1, divergedReserve)
	for kept, want := range map[bool]error{true: ErrFull, false: nil} {
		if _, err := p.dir.Integrity.SetAsideTail(p.l.View(), Diverged{Kept: kept}); !errors.Is(err, want) {
			t.Errorf("with the records %t: %v", kept, err)
		}
	}
}
