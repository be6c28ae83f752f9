package steps

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

func neverIdle(size int64, more string) string {
	return file(fmt.Sprintf(`type = "window"; size = "%ds"; idle = "never"%s`, size, more), brief)
}

func reading(stamp, t int64) []Record {
	return []Record{record("k", 1000*stamp, fmt.Sprintf(`{"t":%d}`, t))}
}

const timeField = `; time = "t"; time_unit = "s"`

// silence lets a pipeline see the start and the end of a time without records.
func (y *tally) silence(t *testing.T, p *Pipeline, from, until int64) {
	for _, now := range []int64{from, until} {
		if p.Waiting() {
			y.add(p.CloseIdle(t.Context(), 1000*now))
		}
	}
}

func TestOneLaterRecordClosesAnImport(t *testing.T) {
	const now = morning + 100*hour
	for seed := range seeds() {
		random, y, state := rand.New(rand.NewPCG(seed, 0)), tally{}, stored{}
		size, more := pick(random, 10, 60, hour), []string{"", timeField}[seed%2]
		times := steady(morning, pick(random, 0, 1, 10, 600, hour), int(pick(random, 1, 2, 3, 5, 30)))
		p := start(t, neverIdle(size, more), Env{})
		for _, v := range append(times, times[len(times)-1]+pick(random, size, 3*size, 24*hour, 70*year)) {
			y.add(p.Process(t.Context(), reading([]int64{v, now}[seed%2], v)))
		}
		if state.commit(p); random.IntN(2) == 0 {
			p = state.restart(t, neverIdle(size, more))
		}
		want := grouped(size, times)
		if len(y.starts) < len(want) && !p.Unconfirmed() {
			t.Fatalf("seed %d: the held windows are not reported", seed)
		}
		if y.silence(t, p, now, now+2); !maps.Equal(y.windows, want) || y.Harm != (Harm{}) || p.Waiting() {
			t.Fatalf("seed %d: got %+v for %v", seed, y, times)
		}
	}
}

func TestRecordsAfterAJump(t *testing.T) {
	p, y := start(t, neverIdle(60, ""), Env{}), tally{}
	for i, c := range []struct {
		times            []int64
		silence, written int64
		harm             Harm
	}{
		{[]int64{0, 10, hour, 20}, 1, 0, Harm{}},
		{nil, 2, 3, Harm{}},
		{[]int64{5}, 2, 3, Harm{Late: 1}},
		{[]int64{30, 40}, 89, 3, Harm{Late: 1, Reopened: 1}},
		{nil, 90, 5, Harm{Late: 1, Reopened: 1}},
	} {
		y.add(p.Process(t.Context(), at("k", c.times...)))
		if y.silence(t, p, morning, morning+c.silence); y.windows[0] != c.written || y.Harm != c.harm {
			t.Fatalf("step %d: got %+v", i, y)
		}
	}
}

func TestOneWrongClockAmongLiveReadings(t *testing.T) {
	for seed := range seeds() {
		random, y := rand.New(rand.NewPCG(seed, 0)), tally{}
		size, pace, wrong := pick(random, 10, 60, 300, hour), pick(random, 1, 10, 60), int(pick(random, 0, 1, 2, 3, 5, 12, 40))
		offset := pick(random, 300, 900, hour, 2*hour, 24*hour, 10*year, -300, -hour, -morning)
		more, zone := "", int64(0)
		if seed%2 == 1 {
			more, zone = timeField, pick(random, 0, 2*hour)
		}
		p := start(t, neverIdle(size, more), Env{})
		var good []int64
		for i, now := range steady(morning+random.Int64N(hour), pace, 130) {
			v := now + zone + offset
			if i != wrong {
				v -= offset
				good = append(good, v)
			}
			y.add(p.Process(t.Context(), reading([]int64{v, now}[seed%2], v)))
			y.silence(t, p, now, now+pace)
		}
		y.add(p.Flush(t.Context()))
		lost := int64(0)
		for start, want := range grouped(size, good) {
			lost += max(want-y.windows[start], 0)
		}
		if lost > 0 || offset > 0 && y.Late > 0 || y.Harm.Reopened > 0 || len(y.starts) > len(y.windows) {
			t.Errorf("seed %d: size %d, pace %d, reading %d off by %d: %d lost, %+v", seed, size, pace, wrong, offset, lost, y.Harm)
		}
	}
}

// A held window would make the order of the output depend on the node's clock.
func TestIrregularReadingsHoldNoWindow(t *testing.T) {
	random, p, now := rand.New(rand.NewPCG(1, 0)), start(t, neverIdle(10, ""), Env{}), 1000*morning
	for i := range 5000 {
		now += int64(2500 * random.ExpFloat64())
		if process(p, record("k", now, `{}`)); p.Waiting() {
			t.Fatalf("reading %d holds a window", i)
		}
	}
}
