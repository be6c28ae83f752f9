package admission

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// device is a client in a model with one CPU. Its login takes two turns.
type device struct {
	line    *line
	from    netip.Addr
	think   time.Duration // between the turns
	timeout time.Duration // for a whole attempt; 0 means none
	wrong   bool          // its password is wrong
	dead    bool          // it does not retry after an eviction
	due     time.Duration // when it next asks for a turn
	spacing time.Duration // between the first attempts of a group

	attempt   *entry
	began, in time.Duration
	evictions int
}

const modelTurn = slowTurn

func devices(n int, d device) (list []*device) {
	for range n {
		d.due += d.spacing
		list = append(list, new(d))
	}
	return list
}

// model runs devices that retry at once, and checks the schedule's bounds after each turn.
func model(t *testing.T, seed uint64, duration time.Duration, groups ...[]*device) {
	t.Helper()
	s, all, owners := newSchedule(1), slices.Concat(groups...), map[*entry]*device{}
	s.random = rand.New(rand.NewPCG(seed, 0))
	for now := time.Duration(0); now < duration; now += modelTurn {
		for _, d := range all {
			if d.in == 0 && d.attempt != nil && d.timeout > 0 && now-d.began > d.timeout {
				d.line.reset(d.attempt)
				d.attempt, d.due = nil, now
			}
			if d.due > now {
				continue
			}
			if d.attempt == nil {
				e := &entry{line: d.line, from: d.from}
				e.gone = func() bool { return d.attempt != e }
				d.attempt, d.began, owners[e] = e, now, d
			}
			d.due = never
			s.request(d.attempt, now)
		}
		g := s.next(now)
		for ; g.evicted != nil || g.to != nil && g.to.abandoned; g = s.next(now) {
			if victim := owners[g.evicted]; victim == nil {
				s.release(g.to, now)
			} else if !victim.dead {
				victim.attempt, victim.due = nil, now
				victim.evictions++
			}
		}
		if g.to == nil {
			continue
		}
		d := owners[g.to]
		if s.next(now).to != nil || len(d.line.started) > d.line.startedMax+reserveMax || d.line.len() > len(all)*3/2 {
			t.Fatalf("seed %d, %v: %d turns, %d in progress, %d waiting", seed, now, len(s.running), len(d.line.started), d.line.len())
		}
		s.release(g.to, now+modelTurn)
		switch {
		case d.attempt != g.to:
			d.line.reset(g.to)
		case g.to.startedAt == now:
			d.due = now + d.think
		case d.wrong:
			s.suspect(d.from, now)
			d.line.reset(g.to)
			d.attempt, d.due = nil, now
		default:
			d.line.succeed(g.to, now)
			d.in = now
		}
	}
}

func TestAllDevicesGetIn(t *testing.T) {
	elsewhere := netip.MustParseAddr("192.0.2.1")
	const login = 2 * modelTurn
	for name, c := range map[string]struct {
		count, others int
		each, other   device
		otherPort     bool
		within        time.Duration
		mayEvict      bool
	}{
		"a storm of ten timeouts":     {count: 1500, each: device{think: 300 * time.Millisecond, timeout: 3 * time.Second, spacing: 2 * time.Millisecond}, within: 1500 * login * 9 / 8},
		"slow devices":                {count: 320, each: device{think: 2 * time.Second}, within: 320*login + 320/64*2*time.Second},
		"very slow devices":           {count: 320, each: device{think: 20 * time.Second}, within: 125 * time.Second, mayEvict: true},
		"beside stalled peers":        {count: 1, each: device{due: time.Second}, others: 200, other: device{think: time.Hour}, within: 30 * time.Second},
		"beside wrong passwords":      {count: 500, each: device{due: time.Second}, others: 500, other: device{wrong: true, from: elsewhere}, within: 1000 * login * 5 / 4},
		"wrong passwords behind NAT":  {count: 200, each: device{due: time.Second}, others: 20, other: device{wrong: true}, within: 30 * time.Second},
		"beside another port's storm": {count: 5, each: device{due: 2 * time.Second}, others: 1000, otherPort: true, within: 2*time.Second + 12*login},
	} {
		for seed := range uint64(5) {
			c.each.line = &line{startedMax: 64}
			if c.other.line = c.each.line; c.otherPort {
				c.other.line = &line{startedMax: 64}
			}
			list := devices(c.count, c.each)
			model(t, seed, c.within, devices(c.others, c.other), list)
			failed := slices.DeleteFunc(list, func(d *device) bool { return d.in > 0 && (c.mayEvict || d.evictions == 0) })
			if len(failed) > 0 {
				t.Errorf("%s, seed %d: %d devices were evicted, or are not in after %v", name, seed, len(failed), c.within)
			}
		}
	}
}

func TestLoginsPauseAfterASlowTurn(t *testing.T) {
	for took, pause := range map[time.Duration]time.Duration{time.Millisecond: 0, 30 * time.Millisecond: 10 * time.Millisecond, time.Second: pauseMax} {
		s, l := newSchedule(1), &line{startedMax: 2}
		s.request(&entry{line: l}, 0)
		s.request(&entry{line: l, gone: func() bool { return false }}, 0)
		s.release(s.next(0).to, took)
		if pause > 0 && s.next(took) != (grant{retryAt: took + pause}) || s.next(took+pause).to == nil {
			t.Errorf("a turn of %v is not followed by a pause of %v", took, pause)
		}
	}
}

func TestLoginsLeaveACPUWhileTimeIsShort(t *testing.T) {
	const took = 2 * slowTurn
	for after, want := range map[time.Duration]int{pauseMax: 3, shortTime: 4} {
		s, l := newSchedule(4), &line{startedMax: 8}
		s.request(&entry{line: l}, 0)
		s.release(s.next(0).to, took)
		for range 6 {
			s.request(&entry{line: l}, took+after)
			s.next(took + after)
		}
		if len(s.running) != want {
			t.Errorf("%v after a slow turn: %d turns, want %d", after, len(s.running), want)
		}
	}
}

func TestLoginsInProgressComeFirstButNotForever(t *testing.T) {
	s, l := newSchedule(1), &line{startedMax: 2}
	endless := &entry{line: l}
	s.request(endless, 0)
	s.request(&entry{line: l}, 0)
	turns := 0
	for ; turns < 1000 && s.next(0).to == endless; turns++ {
		s.release(endless, 0)
		s.request(endless, 0)
	}
	if turns != 1+streakMax {
		t.Errorf("the new login starts after %d turns, want %d", turns, 1+streakMax)
	}
}

func TestStalledPeersHardlyDelayALaterLogin(t *testing.T) {
	for due := time.Second; due < 40*time.Second; due += 730 * time.Millisecond {
		l := &line{startedMax: 64}
		slow, later := devices(1, device{line: l, think: 15 * time.Second}), devices(1, device{line: l, due: 15*time.Second + due})
		model(t, uint64(due), later[0].due+250*time.Millisecond, slow, devices(300, device{line: l, due: 14 * time.Second, think: time.Hour, dead: true}), later)
		if later[0].in == 0 {
			t.Errorf("a client that arrives %v after a slow login is not in", due)
		}
	}
}
