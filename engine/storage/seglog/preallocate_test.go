package seglog

import (
	"testing"
	"time"

	"cairn/platform/vfs"
)

func TestQuietLogsRarelyWriteTheirIndexes(t *testing.T) {
	r := mustRig(t, vfs.NewMem())
	r.cfg = DefaultConfig()
	p, writes := &player{rig: r, m: &model{epoch: 1}, l: r.create()}, 0
	for range 200 {
		p.write(1, 1000)
		before := p.l.tail.indexOnDisk
		if err := p.l.Rest(); err != nil {
			t.Fatal(err)
		}
		if p.l.tail.indexOnDisk != before {
			writes++
		}
	}
	p.m.verifyLive(t, p.l.View())
	if writes != 3 {
		t.Errorf("the index was written %d times for 214 kB, want 3", writes)
	}
}

func TestOnlyFastLogsPreallocate(t *testing.T) {
	plan := vfs.NewPlan()
	r := mustRig(t, vfs.WithErrors(vfs.NewMem(), plan))
	r.cfg = DefaultConfig()
	p := &player{rig: r, m: &model{epoch: 1}, l: r.create()}
	plan.Arm(vfs.Fault{Ops: vfs.OpPreallocate | vfs.OpTruncate, Name: suffixLog, Sticky: true})
	for range 100 { // more in total than a fast log needs
		p.write(1, 4000)
		r.clk.Advance(time.Minute)
		if err := p.l.Rest(); err != nil || plan.Injected() > 0 {
			t.Fatalf("a quiet log has changed its allocation: %v", err)
		}
	}
	plan.Disarm()
	p.write(3, 100<<10)
	if ahead := p.l.reserved - p.l.tail.size; ahead != r.cfg.PreallocateStep {
		t.Errorf("a fast log has %d bytes preallocated", ahead)
	}
	if err := p.l.Rest(); err != nil || p.l.reserved != 0 {
		t.Errorf("an idle log keeps space up to position %d: %v", p.l.reserved, err)
	}
}

func TestSpaceThatACrashHasLeftIsReleased(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	r.cfg = DefaultConfig()
	p := &player{rig: r, m: &model{epoch: 1}, l: r.create()}
	p.write(3, 100<<10)
	r.mustFlush(p.l)
	_ = r.dir.lock.Close() // as after a kill
	p.rig = restartOn(t, mem, 2)
	p.cfg = r.cfg
	p.l = p.open()
	p.write(1, 10)
	before, _ := mem.Usage("/data")
	err := p.l.Rest()
	if after, _ := mem.Usage("/data"); err != nil || after.Free < before.Free+4e6 {
		t.Errorf("free space went from %d to %d bytes: %v", before.Free, after.Free, err)
	}
}
