package seglog

import (
	"cmp"
	"testing"
	"time"

	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// pinningMem gives all files the same modification time, until it is set.
type pinningMem struct {
	datedMem
	pinned map[string]time.Time
	pins   int
}

func (p *pinningMem) Modified(name string) (time.Time, error) {
	return cmp.Or(p.pinned[name], p.written), nil
}

func (p *pinningMem) SetModified(name string, at time.Time) error {
	p.pinned[name] = at
	p.pins++
	return nil
}

// The records' timestamps are in the future, so only their files tell their age.
func TestSegmentsAgeUnderAWrongSystemClock(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for name, ahead := range map[string]time.Duration{"set back since": month, "the same after each boot": -month} {
		mem := &pinningMem{datedMem: datedMem{Mem: vfs.NewMem()}, pinned: map[string]time.Time{}}
		r := mustRig(t, mem)
		began := r.clk.Now()
		mem.written, r.cfg.Retention = began.Wall.Add(ahead), time.Hour
		l := r.create()
		for offset := range int64(3) {
			if _, err := l.Append(began, makeBatch(offset, 1, 1, 50, began.Wall.Add(month).UnixMilli(), 1)); err != nil {
				t.Fatal(err)
			}
			r.mustFlush(l)
			if err := l.roll(began, offset+1); err != nil {
				t.Fatal(err)
			}
		}
		r.mustFlush(l)
		for check, want := range []int{0, 0, 3} {
			now := r.clk.Now()
			now.Basis = &clock.Basis{Steps: []clock.Step{{From: clock.Always, End: began.UnixMilli(), By: -month.Milliseconds()}}}
			if ahead < 0 {
				shown := mem.written.UnixMilli()
				now.Basis = &clock.Basis{SystemAhead: mem.written.Sub(now.Wall), SystemSlow: []clock.SlowSpan{{From: shown, To: now.UnixMilli(), By: now.UnixMilli() - shown}}}
			}
			if removed, err := l.Retention(now, true, 3); err != nil || removed.Segments != want || mem.pins != 4 {
				t.Fatalf("%s, check %d: %d segments removed, %d pins, %v", name, check, removed.Segments, mem.pins, err)
			}
			r.clk.Advance(31 * time.Minute)
		}
	}
}

func TestASegmentRollsOnceAfterAStepBack(t *testing.T) {
	const year = 365 * 24 * time.Hour
	r := mustRig(t, vfs.NewMem())
	r.cfg.SegmentAge = time.Hour
	l, now := r.create(), r.clk.Now()
	future := now.Wall.Add(year).UnixMilli()
	now.Basis = &clock.Basis{Known: true, Steps: []clock.Step{{From: clock.Always, End: now.UnixMilli() - 1, By: -year.Milliseconds() - 1}}}
	for offset := range int64(4) { // a producer still has the wrong time
		if _, err := l.Append(now, makeBatch(offset, 1, 1, 10, future, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(l.view.segs); n != 2 {
		t.Errorf("%d segments", n)
	}
}
