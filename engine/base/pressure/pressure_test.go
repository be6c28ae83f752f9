package pressure

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// Every level of every need, at its boundary and just before it, with what a person reads.
func TestClassify(t *testing.T) {
	const gib = 1 << 30
	disk := func(free uint64, flush time.Duration) Machine {
		return Machine{Disks: []Disk{{Path: "/data", Total: 100 * gib, Free: free, Flush: flush}}}
	}
	heat := func(celsius, slower float64) Machine { return Machine{Heat: []Heat{{"cpu", celsius, slower}}} }
	flash := func(used int, spare string, left time.Duration) Machine {
		return Machine{Flash: []Flash{{Name: "mmcblk0", Kind: "eMMC", UsedPercent: used, Spare: spare, Left: left}}}
	}
	for name, c := range map[string]struct {
		machine Machine
		need    Need
		level   Level
		reports string
	}{
		"nothing known":             {Machine{}, Memory, Enough, ""},
		"no size of the disk":       {Machine{Disks: []Disk{{Path: "/data"}}}, Space, Enough, ""},
		"disk 79 % full":            {disk(21*gib, 0), Space, Enough, ""},
		"disk 80 % full":            {disk(20*gib, 0), Space, Low, "the disk of /data is 80 % full (20480 MiB free): the largest topics refuse records once"},
		"disk 94 % full":            {disk(6*gib, 0), Space, Low, "94 % full"},
		"disk 95 % full":            {disk(5*gib, 0), Space, Failing, "95 % full (5120 MiB free), and writes fail once it is full: delete topics or other files"},
		"disk quite full":           {disk(0, 0), Space, Failing, "100 % full (0 MiB free)"},
		"the worst disk counts":     {Machine{Disks: []Disk{{"/a", 100, 20, 0}, {"/b", 100, 1, 0}, {"/c", 100, 20, 0}}}, Space, Failing, "the disk of /b"},
		"flushes of 9 ms":           {disk(99*gib, 9*time.Millisecond), Speed, Enough, ""},
		"flushes of 10 ms":          {disk(99*gib, 10*time.Millisecond), Speed, Low, "slow disk: an fsync on /data takes 10 ms"},
		"memory 10 % left":          {Machine{Total: 1000 << 20, Available: 100 << 20}, Memory, Enough, ""},
		"memory 9 % left":           {Machine{Total: 1000 << 20, Available: 99 << 20}, Memory, Low, "99 of the 1000 MiB on this machine are free; cairn collects"},
		"memory 4 % left":           {Machine{Total: 1000 << 20, Available: 40 << 20}, Memory, Low, "40 of the 1000 MiB"},
		"memory 3 % left":           {Machine{Total: 1000 << 20, Available: 39 << 20}, Memory, Failing, "stop other programs, or the kernel's OOM killer will stop one"},
		"memory of an old kernel":   {Machine{Total: 1000 << 20}, Memory, Enough, ""},
		"limit with room":           {Machine{Total: 1000 << 20, Available: 500 << 20, Limit: 64 << 20, Own: 32 << 20}, Memory, Enough, ""},
		"limit nearly reached":      {Machine{Total: 1000 << 20, Available: 500 << 20, Limit: 64 << 20, Own: 60 << 20}, Memory, Low, "4 of the 64 MiB that this process may use are free"},
		"limit passed":              {Machine{Total: 1000 << 20, Available: 500 << 20, Limit: 64 << 20, Own: 65 << 20}, Memory, Failing, "0 of the 64 MiB that this process may use"},
		"limit above the machine's": {Machine{Total: 1000 << 20, Available: 500 << 20, Limit: 2000 << 20, Own: 2000 << 20}, Memory, Enough, ""},
		"machine shorter than limit": {
			Machine{Total: 1000 << 20, Available: 50 << 20, Limit: 64 << 20, Own: 32 << 20}, Memory, Low, "50 of the 1000 MiB on this machine",
		},
		"no limit known for heat": {heat(200, 0), Temperature, Enough, ""},
		"74.9 of 80 °C":           {heat(74.9, 80), Temperature, Enough, ""},
		"75 of 80 °C":             {heat(75, 80), Temperature, Low, "cpu is at 75 °C, and thermal throttling starts at 80 °C; cairn compacts logs at a quarter of the normal rate"},
		"79.9 of 80 °C":           {heat(79.9, 80), Temperature, Low, "improve the cooling"},
		"80 of 80 °C":             {heat(80, 80), Temperature, Failing, "improve the cooling"},
		"new flash":               {flash(0, "normal", 10*flashLeftLow), Endurance, Enough, ""},
		"flash 79 % used":         {flash(79, "", 0), Endurance, Enough, ""},
		"flash 80 % used":         {flash(80, "normal", 0), Endurance, Low, "80 % of the rated life of mmcblk0 (eMMC) is used: keep a replacement ready; to reduce wear, cairn writes log checkpoints"},
		"flash 100 % used":        {flash(100, "normal", 0), Endurance, Failing, "100 % of the rated life of mmcblk0 (eMMC) is used, and the device may fail at any time: replace it"},
		"little reserve":          {flash(10, "warning", 0), Endurance, Low, "mmcblk0 (eMMC) has used most of its spare blocks: keep a replacement ready"},
		"no reserve":              {flash(10, "urgent", 0), Endurance, Failing, "mmcblk0 (eMMC) has used most of its spare blocks, and the device may fail"},
		"flash for a year":        {flash(10, "", flashLeftLow), Endurance, Enough, ""},
		"flash for less":          {flash(10, "", flashLeftLow-day), Endurance, Low, "at the current write rate (days left: 364)"},
		"low voltage":             {Machine{UnderVoltage: true}, Voltage, Failing, "use a stronger power supply"},
	} {
		found := c.machine.Classify()
		if f := found[c.need]; f.Level != c.level || !strings.Contains(f.Text, c.reports) || (f.Text == "") != (f.Level == Enough) {
			t.Errorf("%s: %+v, want level %d and %q", name, f, c.level, c.reports)
		}
		for need, f := range found {
			if need != c.need && f.Level != Enough {
				t.Errorf("%s: also %s: %+v", name, need, f)
			}
			if !slices.Contains(Needs, need) {
				t.Errorf("nobody is told of %s", need)
			}
		}
	}
}

// It is shorter at once, and less short only when five looks in a row say so.
func TestHysteresis(t *testing.T) {
	n := &Hysteresis{}
	for i, c := range []struct {
		found   Level
		changed bool
		is      Level
	}{
		{Enough, false, Enough},
		{Low, true, Low},
		{Low, false, Low},
		{Failing, true, Failing},
		{Low, false, Failing}, {Enough, false, Failing}, {Low, false, Failing}, {Low, false, Failing},
		{Failing, false, Failing}, // as it was: the count begins anew
		{Low, false, Failing}, {Low, false, Failing}, {Low, false, Failing}, {Low, false, Failing},
		{Low, true, Low},
		{Enough, false, Low}, {Enough, false, Low}, {Enough, false, Low}, {Enough, false, Low},
		{Enough, true, Enough},
	} {
		if changed := n.Observe(c.found); changed != c.changed || n.Level != c.is {
			t.Fatalf("look %d found %d: changed %v, level %d; want %v, %d", i, c.found, changed, n.Level, c.changed, c.is)
		}
	}
}

func TestWrites(t *testing.T) {
	const gb, size = 1_000_000_000, 32 * 1_000_000_000
	w := &Writes{}
	written := uint64(500 * gb) // before anybody looked
	w.Count(time.Hour, written)
	if w.Bytes() != 0 || w.PerDay() != 0 {
		t.Errorf("%d bytes, %v a day at the first look", w.Bytes(), w.PerDay())
	}
	w.Count(time.Hour+59*time.Minute, written+gb)
	if w.Bytes() != gb || w.PerDay() != 0 {
		t.Errorf("%d bytes, %v a day within the first hour", w.Bytes(), w.PerDay())
	}
	// A busy hour, and then 23 quiet ones with a look each minute.
	lefts := map[bool]int{}
	for minute := 60; minute <= 24*60; minute++ {
		w.Count(time.Hour+time.Duration(minute)*time.Minute, written+12*gb)
		lefts[w.Left(size, 0) > 0]++
		if minute == 60 && w.PerDay() != 24*12*gb {
			t.Errorf("%v a day after an hour", w.PerDay())
		}
	}
	if want := map[bool]int{false: 23 * 60, true: 1}; !maps.Equal(lefts, want) {
		t.Errorf("the life was known and not known in so many minutes: %v, want %v", lefts, want)
	}
	if w.PerDay() != 12*gb {
		t.Errorf("%v a day after a day", w.PerDay())
	}
	for used, want := range map[int]time.Duration{0: 1600 * day, 50: 800 * day, 100: 0, 110: 0} {
		if left := w.Left(size, used); left != want {
			t.Errorf("%d %% used: %v left, want %v", used, left, want)
		}
	}
	// Days later only the last one counts.
	for hour := range 48 {
		w.Count(26*time.Hour+time.Duration(hour)*time.Hour, written+12*gb+uint64(hour)*gb)
	}
	if w.PerDay() != 24*gb || len(w.samples) != samplesMax {
		t.Errorf("%v a day, %d marks", w.PerDay(), len(w.samples))
	}
	// A card that was plugged in anew counts from 0.
	w.Count(100*time.Hour, gb)
	if w.Bytes() != 0 || w.PerDay() != 0 {
		t.Errorf("%d bytes, %v a day of another card", w.Bytes(), w.PerDay())
	}
}

// Whoever writes next to nothing has a disk for ever, and no number overflows.
func TestTheLongestLifeIsANumber(t *testing.T) {
	w := &Writes{}
	for hour := range samplesMax {
		w.Count(time.Duration(hour)*time.Hour, uint64(hour))
	}
	if left := w.Left(1<<62, 0); left < 100*365*day {
		t.Errorf("%v", left)
	}
}
