package pressure

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

var fiveYears = Target{Years: 5, IntervalMax: 100 * time.Millisecond}

// device simulates a card. Its costs deliberately differ from the controller's model.
type device struct {
	size        uint64
	target      Target
	rate, other float64 // batches per second, and the bytes per second of other programs
	waits       bool    // the journal backs off

	controller LifeController
	now        time.Duration
	totals     Totals
	dirty      float64
	life       Life
}

const batchBytes = 170

// commits returns the commits per second for random arrivals, and their bytes.
func (d *device) commits(interval time.Duration) (count, bytes float64) {
	gap := max(interval.Seconds(), 0.004)
	count = 1 / (gap + math.Exp(-d.rate*gap)/d.rate)
	return count, count * blockBytes * math.Ceil(d.rate*(batchBytes+50)/count/blockBytes)
}

func (d *device) perDay(interval time.Duration) float64 {
	_, bytes := d.commits(interval)
	return (bytes + d.rate*batchBytes + d.other) * day.Seconds()
}

// run returns the bytes written per day, and the longest interval.
func (d *device) run(length time.Duration) (perDay float64, longest time.Duration) {
	before := d.totals.Written
	for range length / time.Minute {
		d.life = d.controller.Step(d.now, d.target, d.size, d.totals)
		longest = max(longest, d.life.Interval)
		count, bytes := d.commits(d.life.Interval)
		if d.waits {
			count, bytes = d.commits(0)
			d.totals.Backoffs += uint64(60 * count)
		}
		d.totals.Commits += uint64(60 * count)
		d.totals.Entries += uint64(60 * d.rate)
		d.totals.JournalBytes += uint64(60 * d.rate * batchBytes)
		d.totals.JournalWritten += uint64(60 * bytes)
		d.totals.Written += uint64(60 * bytes)
		d.dirty += 60 * (d.rate*batchBytes + d.other)
		if d.now += time.Minute; d.now%(10*time.Minute) == 0 {
			d.totals.Written, d.dirty = d.totals.Written+uint64(d.dirty), 0
		}
	}
	return float64(d.totals.Written-before) * float64(day) / float64(length), longest
}

// A target that can be met is met without needless delay, and any other is reported.
func TestLifeController(t *testing.T) {
	cases := map[string]int{}
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		d := device{
			size: 8e9 << rng.IntN(5), rate: math.Pow(10, 3*rng.Float64()), other: 20e3 * rng.Float64(),
			target: Target{Years: 1 + rng.IntN(10), IntervalMax: commitIntervals[rng.IntN(len(commitIntervals))]},
		}
		budget, best := d.target.Budget(d.size), d.perDay(d.target.IntervalMax)
		written, longest := d.run(3 * day)
		name, ok := "borderline", true
		switch {
		case d.perDay(0) < 0.89*budget:
			name, ok = "light", longest == 0 && !d.life.Missed
		case best < 0.9*budget:
			name, ok = "feasible", written <= budget && written > 0.85*budget && !d.life.Missed
		case best > 1.05*budget:
			name, ok = "infeasible", d.life.Missed && written < 1.01*best+commitShareMin*budget
		}
		if cases[name]++; !ok || longest > d.target.IntervalMax {
			t.Errorf("seed %d, %s: %.2f of the budget with intervals up to %v: %+v", seed, name, written/budget, longest, d.life)
		}
		d.rate, d.other = 0.1, 0
		if d.run(2 * time.Hour); d.life.Interval != 0 {
			t.Errorf("seed %d: the interval stays at %v without load", seed, d.life.Interval)
		}
		if d.run(day); d.life.Missed {
			t.Errorf("seed %d: the target stays missed without load", seed)
		}
	}
	if min(cases["light"], cases["feasible"], cases["infeasible"]) < 30 {
		t.Errorf("the seeds cover %v", cases)
	}
}

func TestLifeControllerFollowsAChangingLoad(t *testing.T) {
	for seed := range uint64(30) {
		rng, d := rand.New(rand.NewPCG(seed, 0)), device{size: 32e9, target: fiveYears}
		for d.now < 7*day {
			d.rate = math.Pow(150, rng.Float64())
			d.run(time.Duration(1+rng.IntN(1<<(seed%10))) * time.Minute)
			if allowed := d.life.Budget * float64(d.now+time.Hour) / float64(day); float64(d.totals.Written) > allowed || d.life.Missed {
				t.Fatalf("seed %d: %d bytes after %v: %+v", seed, d.totals.Written, d.now, d.life)
			}
		}
	}
}

func TestAQuietNightPaysForABusyDay(t *testing.T) {
	d := device{size: 32e9, target: fiveYears, rate: 1}
	d.run(16 * time.Hour)
	d.rate = 50
	if _, longest := d.run(8 * time.Hour); longest != 0 {
		t.Errorf("commits are delayed by %v", longest)
	}
}

func TestLifeControllerStartsOver(t *testing.T) {
	for name, change := range map[string]func(*device){
		"no target":      func(d *device) { d.target.Years = 0 },
		"another target": func(d *device) { d.target.Years = 1 },
		"counters reset": func(d *device) { d.totals = Totals{} },
		"unknown size":   func(d *device) { d.size = 0 },
	} {
		d := device{size: 8e9, target: fiveYears, rate: 50}
		d.run(day)
		missed := d.life.Missed
		change(&d)
		if d.run(time.Minute); !missed || d.life.Missed || d.life.Interval != 0 {
			t.Errorf("%s: missed before: %v; now %+v", name, missed, d.life)
		}
	}
}

func TestLifeAdviceNamesTheCause(t *testing.T) {
	for want, d := range map[string]device{
		"cairn.commit.interval.max.ms=2": {size: 8e9, target: fiveYears, rate: 50},
		"waits for each acknowledgement": {size: 32e9, target: fiveYears, rate: 100, waits: true},
		"No commit interval is enough":   {size: 32e9, target: fiveYears, rate: 50, other: 1e6},
		"overrides the target":           {size: 32e9, target: Target{Years: 5, IntervalMax: time.Second, Overridden: true}, rate: 50},
	} {
		if d.run(day + 5*time.Minute); !strings.Contains(d.life.Advice(), want) {
			t.Errorf("the advice lacks %q: %s", want, d.life.Advice())
		}
	}
}
