package steps

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// In these tests, times are in seconds.
const (
	morning = int64(1773475200)
	hour    = int64(3600)
	year    = 365 * 24 * hour
)

// tally collects the results of pipelines that end with brief.
type tally struct {
	Counts
	windows map[int64]int64 // the records by start
	starts  []int64         // in the order of the output
}

func (y *tally) add(r Result, err error) {
	if y.Add(r.Counts); y.windows == nil {
		y.windows = map[int64]int64{}
	}
	for _, line := range show(r, err) {
		var key string
		var start, count int64
		if _, err := fmt.Sscan(line, &key, &start, &count); err != nil {
			panic(line)
		}
		y.windows[start] += count
		y.starts = append(y.starts, start)
	}
}

func windowsOf(size int64) string {
	return file(fmt.Sprintf(`type = "window"; size = "%ds"`, size), brief)
}

func steady(from, pace int64, n int) (times []int64) {
	for i := range int64(n) {
		times = append(times, from+i*pace)
	}
	return times
}

func grouped(size int64, times []int64) map[int64]int64 {
	windows := map[int64]int64{}
	for _, t := range times {
		windows[floorTo(t, size)]++
	}
	return windows
}

// aggregateAll returns the windows of some times, and how many were still open at the end.
func aggregateAll(t *testing.T, size int64, times []int64) (y tally, open int) {
	p := start(t, windowsOf(size), Env{})
	y.add(p.Process(t.Context(), at("k", times...)))
	closed := len(y.starts)
	y.add(p.Flush(t.Context()))
	return y, len(y.starts) - closed
}

func seeds() uint64 {
	if testing.Short() {
		return 200
	}
	return 3000
}

func pick(random *rand.Rand, options ...int64) int64 { return options[random.IntN(len(options))] }

func TestWrongClocksCostNoOtherReading(t *testing.T) {
	for seed := range seeds() {
		random := rand.New(rand.NewPCG(seed, 0))
		size, pace := pick(random, 10, 60, 300, hour), pick(random, 1, 10, 60, 600)
		times := steady(morning+random.Int64N(hour), pace, 150)
		first, n, scattered := pick(random, 0, 1, 2, 5, 40), pick(random, 1, 1, 2, 3, 5, 9), random.IntN(3) == 0
		good := slices.Concat(times[:first], times[first+n:])
		offset := pick(random, 3*hour, 12*hour, 70*year, -12*hour, -50*year)
		for i := range n {
			if times[first+i] += offset; scattered {
				offset = pick(random, -1, 1) * (48*hour + random.Int64N(40*year))
			}
		}
		y, open := aggregateAll(t, size, times)
		what := fmt.Sprintf("seed %d: size %d, pace %d, %d wrong from %d (%d, %v)", seed, size, pace, n, first, offset, scattered)
		for start, want := range grouped(size, good) {
			if y.windows[start] < want {
				t.Errorf("%s: window %d has %d of %d readings", what, start, y.windows[start], want)
				break
			}
		}
		twice := int64(len(y.starts) - len(y.windows))
		if y.Late > 0 && offset > 0 && !scattered || open > int(n)+1 || twice > 0 && (n == 1 || y.Harm.Reopened == 0 && !scattered) {
			t.Errorf("%s: %d windows stay open and %d are split, with %+v", what, open, twice, y.Harm)
		}
	}
}

func TestClockThatIsOneWindowAhead(t *testing.T) {
	times := steady(morning, 10, 1000)
	times[5] += hour
	if y, open := aggregateAll(t, hour, times); !maps.Equal(y.windows, grouped(hour, times)) || len(y.starts) != 3 || open != 1 {
		t.Errorf("got %+v, with %d open", y, open)
	}
}

func TestDeviceThatIsAlwaysWrongSharesAKey(t *testing.T) {
	for seed := range seeds() / 10 {
		random := rand.New(rand.NewPCG(seed, 0))
		size, devices := pick(random, 60, hour), pick(random, 2, 5, 20)
		wrong, offset := random.Int64N(devices), pick(random, 300, hour/2, 12*hour, 70*year, -300, -12*hour, -50*year)
		var times, good []int64
		for _, now := range steady(morning, 10, 400) {
			for device := range devices {
				if device == wrong {
					times = append(times, now+offset)
				} else {
					times, good = append(times, now), append(good, now)
				}
			}
		}
		y, open := aggregateAll(t, size, times)
		for start, want := range grouped(size, good) {
			if y.windows[start] < want || open > awaitedWindows {
				t.Errorf("seed %d: device %d of %d is off by %d: window %d of size %d has %d of %d readings, and %d stay open",
					seed, wrong, devices, offset, start, size, y.windows[start], want, open)
				break
			}
		}
	}
}

// Whatever the gaps, ordered records give each window once and in order, and soon.
func TestGapsCloseWindows(t *testing.T) {
	for seed := range seeds() {
		random := rand.New(rand.NewPCG(seed, 0))
		size, times := pick(random, 10, 60, hour), []int64{morning}
		for range 12 {
			from := times[len(times)-1] + pick(random, 1, 100, hour, 100*hour)
			times = append(times, steady(from, pick(random, 0, 1, 10, 90, hour), int(pick(random, 1, 2, 5, 30)))...)
		}
		y, open := aggregateAll(t, size, times)
		if !maps.Equal(y.windows, grouped(size, times)) || len(y.starts) != len(y.windows) || !slices.IsSorted(y.starts) || y.Harm != (Harm{}) ||
			open > len(grouped(size, times[max(len(times)-2*confirmRecords, 0):])) {
			t.Fatalf("seed %d: %d windows stay open; got %v and %+v for %v", seed, open, y.starts, y.Harm, times)
		}
	}
	if _, open := aggregateAll(t, 60, steady(morning, hour, 20)); open != 1 {
		t.Errorf("%d windows of sparse readings stay open", open)
	}
}

// Whatever the times, each record is in a window or is counted, and the state stays within its limits.
func TestChaoticTimesAreAccountedFor(t *testing.T) {
	for seed := range seeds() / 10 {
		random, y, state := rand.New(rand.NewPCG(seed, 0)), tally{}, stored{}
		p, now := start(t, windowsOf(60), Env{}), morning
		for range 500 {
			now += pick(random, 1, 10, 10, 60, -30, 500, -400, hour, -hour)
			y.add(p.Process(t.Context(), at("k", now+pick(random, 0, 0, 0, random.Int64N(20*hour)))))
		}
		state.commit(p)
		y.add(state.restart(t, windowsOf(60)).Flush(t.Context()))
		sum := y.Harm.Late
		for _, n := range y.windows {
			sum += n
		}
		if sum != 500 || y.Inputs.Dropped != y.Harm.Late {
			t.Fatalf("seed %d: %d of 500 records are accounted for: %+v", seed, sum, y.Counts)
		}
	}
}

func TestLongRunsOfOtherTimes(t *testing.T) {
	for name, c := range map[string]struct {
		times []int64
		want  Harm
	}{
		"a clock returns":     {slices.Concat(steady(morning, 1, 20), steady(morning+year, 1, 20), steady(morning+40, 1, 99)), Harm{Reopened: 1}},
		"a gap is filled":     {slices.Concat(steady(morning, 10, 60), steady(morning+hour, 10, 60), steady(morning+600, 10, 300)), Harm{}},
		"a clock is set back": {slices.Concat(steady(morning+hour, 10, 60), steady(morning, 10, 60)), Harm{Late: confirmRecords - 1}},
		"a device resends":    {slices.Concat(steady(morning, 10, 100), steady(morning, 10, 60)), Harm{Late: 60}},
	} {
		if y, _ := aggregateAll(t, 60, c.times); y.Harm != c.want {
			t.Errorf("%s: got %+v, want %+v", name, y.Harm, c.want)
		}
	}
}

func TestTimestampsShowThatAClockWasAhead(t *testing.T) {
	p, y := start(t, file(`type = "window"; size = "1m"; time = "t"`, brief), Env{}), tally{}
	for i, now := range steady(morning, 10, 100) {
		y.add(p.Process(t.Context(), []Record{record("k", 1000*now, fmt.Sprintf(`{"t":%d}`, now+int64(1-i/50)*12*hour))}))
	}
	if y.Late != 0 {
		t.Errorf("%d records are late", y.Late)
	}
}

func TestLateTopic(t *testing.T) {
	p := start(t, file(`type = "window"; size = "10s"; late_topic = "late"`, brief), Env{})
	r, err := p.Process(t.Context(), at("k", 1, 11, 2))
	expect(t, show(r, err), "k 0 1", `late: {"v":1}`)
	if expect(t, p.definition.Topics(), "late"); r.Counts != (Counts{Late: 1, Inputs: Inputs{Delivered: 3}}) {
		t.Errorf("the counts are %+v", r.Counts)
	}
}

// A held window must not be late for a later step that combines the keys.
func TestSteadyKeysCombineInALaterWindow(t *testing.T) {
	for seed := range seeds() / 5 {
		random, y := rand.New(rand.NewPCG(seed, 0)), tally{}
		size, pace, keys := pick(random, 60, 300, hour), pick(random, 10, 60, 300, 600, hour), pick(random, 2, 3, 12)
		window := fmt.Sprintf(`type = "window"; size = "%ds"`, size)
		p := start(t, file(window, `type = "jq"; key = '"all"'`, window, brief), Env{})
		from, gap := morning+random.Int64N(hour), pick(random, 0, 0, 5*hour)
		for _, now := range slices.Concat(steady(from, pace, 20), steady(from+20*pace+gap, pace, 20)) {
			for key := range keys {
				y.add(p.Process(t.Context(), at(fmt.Sprint(key), now)))
			}
		}
		if y.add(p.Flush(t.Context())); y.Harm != (Harm{}) {
			t.Errorf("seed %d: size %d, pace %d, gap %d, %d keys: %+v", seed, size, pace, gap, keys, y.Harm)
		}
	}
}
