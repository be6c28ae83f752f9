package agreement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"cairn/platform/clock"
)

// life is a random history of a site. Its expectations come from the machines' clocks and the true
// time alone, and never from the rules' own state.
type life struct {
	*site
	rand *rand.Rand
	ntp  bool // a time server is reachable
	// liar means that the first machine shows any time, and may claim to be synchronised.
	liar    bool
	records []record
	events  []string
}

type record struct {
	timestamp, written int64
	// proven is the age that must count, less the steps back that make timestamps ambiguous.
	proven int64
	// mismeasured is how much too long the clocks have taken its downtimes to be. That is excused
	// once a source of proof has confirmed them.
	mismeasured, excused int64
}

// Over a site's years, records are stamped by the right time wherever the clocks allow it. None expires
// before its true age, and each expires by its running time and its provable downtime.
func TestLifeOfASite(t *testing.T) {
	for seed := range seeds(10_000) {
		l := newLife(seed)
		for range 40 {
			if err := l.advance(); err != nil {
				t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(l.events, "\n"))
			}
		}
	}
}

func newLife(seed uint64) *life {
	r := rand.New(rand.NewPCG(seed, 3))
	kinds, common := make([]hardware, 1+r.IntN(3)), hardware(r.IntN(int(hardwareKinds)))
	for i := range kinds {
		kinds[i] = pick(r, keepsTime, common, common)
	}
	l := &life{site: newSite(kinds...), rand: r, ntp: r.IntN(3) == 0, liar: len(kinds) > 1 && r.IntN(3) == 0}
	behind := pick(r, 0, 0, 14*day)
	l.logf("hardware %v, NTP %v, liar %v, %v behind", kinds, l.ntp, l.liar, clock.Millis(behind))
	for i, m := range l.machines {
		m.ahead, m.offSince = -behind, l.time
		l.boot(i)
		l.start(i)
	}
	l.run(0)
	return l
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func (l *life) logf(format string, args ...any) {
	l.events = append(l.events, fmt.Sprintf(format, args...))
}

func (l *life) each(do func(*record)) {
	for i := range l.records {
		do(&l.records[i])
	}
}

func (l *life) stampError() int64 { return l.ahead(l.up()[0]) }

// watch runs an event, and accounts for a step back.
func (l *life) watch(event func()) {
	before := l.time + l.stampError()
	event()
	back := max(before-l.time-l.stampError(), 0)
	l.each(func(x *record) { x.proven -= back })
}

func (l *life) advance() error {
	l.watch(pick(l.rand, l.pause, l.pause, l.pause, l.sleep, l.setByHand, l.changeNTP, l.lie, l.changeNode, l.admin))
	if err := l.work(pick(l.rand, 20*second, 20*minute)); err != nil {
		return err
	}
	for _, i := range l.up() {
		l.watch(func() { l.reachNTP(i); l.run(0) })
	}
	return l.work(pick(l.rand, 20*second, 20*minute, 8*hour, 20*day, 200*day))
}

func (l *life) reachNTP(i int) {
	if l.ntp && (!l.liar || i > 0) {
		l.synchronise(i)
	}
}

func (l *life) work(ms int64) error {
	stampError := l.stampError()
	l.records = append(l.records, record{timestamp: l.time + stampError, written: l.time})
	l.run(ms)
	l.logf("  run for %v, %v ahead", clock.Millis(ms), clock.Millis(stampError))
	back := max(stampError-l.stampError(), 0)
	l.each(func(x *record) { x.proven += ms - back })
	return l.check()
}

// most reports whether most machines are up, and satisfy a condition.
func (l *life) most(holds func(*machine) bool) bool {
	n := 0
	for _, i := range l.up() {
		if holds(l.machines[i]) {
			n++
		}
	}
	return n > len(l.machines)/2
}

func isSynchronised(m *machine) bool { return m.synchronised && m.ahead == 0 }
func isRight(m *machine) bool        { return m.ahead == 0 && (m.synchronised || m.hardware == keepsTime) }

// showing counts the clocks that show the cluster's time.
func (l *life) showing() (clocks, synchronised int) {
	for _, i := range l.up() {
		if m := l.machines[i]; near(m.ahead, l.stampError(), Tolerance) {
			clocks++
			if m.synchronised {
				synchronised++
			}
		}
	}
	return clocks, synchronised
}

// pause switches the site off. A power cut loses the running time since the last write.
func (l *life) pause() {
	off, lost, quickNTP := pick(l.rand, minute, 14*hour, 14*hour, 3*day, 30*day, 200*day), pick(l.rand, 0, 5*second), l.rand.IntN(2) == 0
	l.logf("off for %v, NTP at once: %v", clock.Millis(off), l.ntp && quickNTP)
	before, verified, right := l.stampError(), l.most(isSynchronised), l.most(isRight)
	agreeing, _ := l.showing()
	l.switchOff(off)
	for _, i := range l.rand.Perm(len(l.machines)) {
		if file := l.machines[i].file; file != nil {
			file.Time -= lost
		}
		if quickNTP {
			l.reachNTP(i)
		}
		l.start(i)
	}
	l.run(0)
	_, synchronised := l.showing()
	byClocks := len(l.machines) > 1 && right && l.most(isRight) && synchronised == 0
	l.each(func(x *record) {
		x.proven -= lost
		if byClocks || (verified && l.most(isSynchronised)) {
			x.proven += off
		}
		if wrong := max(l.stampError()-before, 0); synchronised == 0 && agreeing > 1 {
			x.excused += wrong
		} else if synchronised == 0 && agreeing > 0 {
			x.mismeasured += wrong
		}
	})
}

func (l *life) sleep() {
	ms, proven := pick(l.rand, 8*hour, 30*day), len(l.machines) == 1 && l.most(isSynchronised)
	l.logf("suspend for %v", clock.Millis(ms))
	l.suspend(ms)
	if proven {
		l.each(func(x *record) { x.proven += ms })
	}
}

// wrongTime returns an error that no other clock has.
func (l *life) wrongTime() int64 {
	ahead := pick(l.rand, -30*day, -3*day, 3*hour, 30*day, 10*year) + l.rand.Int64N(2*day)
	for slices.ContainsFunc(l.machines, func(m *machine) bool { return near(m.ahead, ahead, Tolerance) }) {
		ahead += hour
	}
	return ahead
}

// setByHand mistypes one clock, or corrects all: while the nodes run, or while they are stopped.
func (l *life) setByHand() {
	switch up := l.up(); l.rand.IntN(3) {
	case 0:
		i, ahead := pick(l.rand, up...), l.wrongTime()
		l.logf("set clock %d to %v", i+1, clock.Millis(ahead))
		l.setClock(i, ahead)
	case 1:
		l.logf("correct the clocks")
		for _, i := range up {
			l.watch(func() { l.setClock(i, 0) })
		}
	default:
		l.logf("stop the nodes, and correct the clocks")
		l.all(l.stop)
		for _, i := range up {
			l.machines[i].ahead, l.machines[i].synchronised = 0, false
			l.start(i)
		}
		l.run(0)
	}
}

func (l *life) changeNTP() {
	l.ntp = !l.ntp && l.rand.IntN(2) == 0
	l.logf("NTP: %v", l.ntp)
	l.all(func(i int) { l.machines[i].synchronised = false })
	l.run(0)
}

func (l *life) lie() {
	if m := l.machines[0]; l.liar {
		m.ahead, m.synchronised = l.wrongTime(), true
		l.logf("clock 1 claims %v", clock.Millis(m.ahead))
		l.run(0)
	}
}

// changeNode switches one node of three off, or brings it back, possibly on a new machine.
func (l *life) changeNode() {
	if len(l.up()) == 3 {
		i := l.rand.IntN(3)
		l.logf("node %d is off", i+1)
		l.stop(i)
		l.run(0)
		return
	}
	for i, m := range l.machines {
		if m.state == nil {
			m.file = pick(l.rand, m.file, nil)
			l.logf("node %d returns, replaced: %v", i+1, m.file == nil)
			l.boot(i)
			l.start(i)
		}
	}
	l.run(0)
}

func (l *life) admin() {
	i := pick(l.rand, l.up()...)
	l.logf("an admin sets the time on node %d", i+1)
	l.watch(func() { l.setClock(i, 0) })
	if err := l.confirm(i, 0); err != nil {
		panic(err)
	}
	l.each(func(x *record) { x.excused, x.mismeasured = x.excused+x.mismeasured, 0 })
}

func (l *life) check() error {
	// Clocks that agree may differ by Tolerance, before and after a downtime.
	slack := 2 * Tolerance
	if len(l.machines) == 1 {
		slack = 2 * Noise
	}
	for _, i := range l.up() {
		now := l.now(i)
		if !near(l.ahead(i), l.stampError(), peerNoise) || (l.most(isRight) && !near(l.ahead(i), 0, Noise)) {
			return fmt.Errorf("node %d stamps %v ahead", i+1, clock.Millis(l.ahead(i)))
		}
		for n, x := range l.records {
			if age := l.time - x.written; expired(now, x.timestamp, age+x.excused+slack) {
				return fmt.Errorf("node %d takes record %d for %v old, but it is %v old", i+1, n, now.Age(x.timestamp), clock.Millis(age))
			}
			if due := x.proven - slack; due > 0 && !expired(now, x.timestamp, due) {
				return fmt.Errorf("node %d takes record %d for %v old, but %v are proven", i+1, n, now.Age(x.timestamp), clock.Millis(x.proven))
			}
		}
	}
	return nil
}
