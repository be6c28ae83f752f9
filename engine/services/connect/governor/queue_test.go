package governor

import (
	"math/rand/v2"
	"testing"
	"time"
)

const mib = 1 << 20

// Tasks start small, and grow to sizes that do not fit together. Some do not even fit alone.
func TestNoTaskStarvesAndMemoryNeverRunsOut(t *testing.T) {
	const limit, own, tick, span = 64 * mib, 14 * mib, time.Second, 3 * time.Hour
	seeds := uint64(100)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		random, q := rand.New(rand.NewPCG(seed, 0)), &queue{}
		full, worked, starts := map[*entry]int64{}, map[*entry]time.Duration{}, map[*entry]int{}
		for range 2 + random.IntN(5) {
			e := &entry{Task: Task{Kind: Deferrable, ChildBytes: 3 * mib}}
			if q.entries, full[e] = append(q.entries, e), 3*mib+random.Int64N(38*mib); random.IntN(6) == 0 {
				full[e] = limit
			}
		}
		for now := tick; now < span; now += tick {
			s := sample{limit: limit, free: limit - own, own: own}
			for _, e := range q.filter(func(e *entry) bool { return e.running }) {
				if e.child = min(max(e.child+mib*3/4, e.ChildBytes, min(e.measured, e.need(e.since))*4/5), full[e]); e.child == full[e] && now > span/2 {
					worked[e] += tick
				}
				s.free -= e.child
			}
			if s.free < 0 {
				t.Fatalf("seed %d: out of memory after %v", seed, now)
			}
			started, stop := q.step(now, s)
			for _, e := range started {
				starts[e]++
			}
			if stop != nil {
				stop.requeue(now, 0)
			}
		}
		for _, e := range q.entries {
			if full[e] < limit && worked[e] < time.Minute || starts[e] > 60 {
				t.Errorf("seed %d: a task of %d MiB has worked for %v, with %d starts", seed, full[e]/mib, worked[e], starts[e])
			}
		}
	}
}

func TestVictims(t *testing.T) {
	listener := &entry{Task: Task{Kind: Live}, running: true, since: 2}
	idle := &entry{Task: Task{Kind: Deferrable}, running: true}
	large := &entry{Task: Task{Kind: Deferrable}, running: true, child: 20 * mib}
	for name, c := range map[string]struct {
		entries   []*entry
		free, own int64
		want      *entry
	}{
		"none above the reserve":   {[]*entry{large}, 6, 40, nil},
		"the largest":              {[]*entry{listener, idle, large}, 1, 40, large},
		"a listener last":          {[]*entry{listener, idle}, 1, 60, idle},
		"none for another program": {[]*entry{listener, idle}, 1, 12, nil},
	} {
		if got := (&queue{entries: c.entries}).victim(time.Hour, sample{64 * mib, c.free * mib, c.own * mib}); got != c.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestHeapLimitLeavesSpaceForGarbage(t *testing.T) {
	u := heapUsage{resident: 40 * mib, needed: 20 * mib}
	for growth, want := range map[int64]int64{10: 50, -10: 30, -30: 24} {
		if got := u.limit(growth*mib) / mib; got != want {
			t.Errorf("a growth of %d MiB gives %d MiB, want %d", growth, got, want)
		}
	}
}
