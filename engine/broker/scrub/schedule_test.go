package scrub

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"cairn/engine/storage/damage"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

const week = 7 * 24 * time.Hour

func TestWhenAPassIsDue(t *testing.T) {
	today := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		plan         schedule
		up, interval time.Duration
		want         time.Duration
	}{
		"never run":                      {schedule{}, time.Minute, week, startDelay - time.Minute},
		"run two days ago":               {schedule{Completed: today.Add(-48 * time.Hour)}, time.Hour, week, week - 48*time.Hour},
		"overdue at the start":           {schedule{Completed: today.Add(-2 * week)}, 0, week, startDelay},
		"the clock has gone back":        {schedule{Completed: today.Add(week)}, time.Hour, week, 0},
		"the clock stands still":         {schedule{Completed: today}, week, week, 0},
		"the clock jumps during the run": {schedule{Completed: today.Add(-50 * week), completed: time.Hour}, 3 * time.Hour, week, week - 2*time.Hour},
		"interrupted":                    {schedule{Completed: today, Resume: &position{}}, 0, week, resumeDelay},
		"switched off":                   {schedule{Resume: &position{}}, week, 0, never},
	} {
		if got := c.plan.wait(clock.Now{Mono: c.up, Wall: today}, c.interval); got != c.want {
			t.Errorf("%s: due in %v, want %v", name, got, c.want)
		}
	}
}

// A flipped bit in the schedule makes a pass due, from the beginning.
func TestDamagedScheduleIsIgnored(t *testing.T) {
	mem, want := vfs.NewMem(), schedule{Completed: time.Unix(1_800_000_000, 0).UTC(), Resume: &position{"t", 1, 500}}
	if err := want.save(mem, "/"); err != nil {
		t.Fatal(err)
	}
	b, _ := vfs.ReadFile(mem, "/"+File, fileBytesMax)
	if got := parseSchedule(b); !got.Completed.Equal(want.Completed) || *got.Resume != *want.Resume {
		t.Fatalf("%+v", got)
	}
	for bit := range 8 * len(b) {
		b[bit/8] ^= 1 << (bit % 8)
		if got := parseSchedule(b); *got != (schedule{}) {
			t.Fatalf("bit %d: %+v", bit, got)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
}

func TestRest(t *testing.T) {
	const rate = 1 << 20
	if got := rest(time.Millisecond, rate/10, rate).Round(time.Millisecond); got != 99*time.Millisecond {
		t.Errorf("a fast device rests %v", got)
	}
	if got := rest(time.Second, rate/10, rate); got != 3*time.Second {
		t.Errorf("a slow device rests %v", got)
	}
}

func TestReportsFitOneMessage(t *testing.T) {
	all := make([]damage.Report, 1000)
	for i := range all {
		all[i] = damage.Report{Path: strings.Repeat("p", 300), State: damage.Repaired}
	}
	all[900].State = damage.Waiting
	kept, omitted := mostUrgent(all)
	if b, _ := json.Marshal(Status{Damage: kept, Accepted: kept}); len(b) > 60<<10 || kept[0].State != damage.Waiting || len(kept)+omitted != len(all) {
		t.Errorf("%d reports in %d bytes, %d omitted", len(kept), len(b), omitted)
	}
}
