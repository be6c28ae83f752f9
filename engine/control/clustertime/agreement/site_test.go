package agreement

import (
	"strconv"
	"testing"
	"time"

	"cairn/platform/clock"
)

const (
	year = 365 * day
	// epoch is the true time at which a test begins. Dates from built on are plausible for 20 years.
	epoch = 57 * year
	built = epoch - 60*day
)

// hardware says what a machine's clock does while the machine is off.
type hardware int

const (
	keepsTime hardware = iota
	// resumes continues from its last time, and hidden does that without any evidence.
	resumes
	hidden
	// restarts returns to the same date at each boot, and forgets returns to 1970.
	restarts
	forgets
	hardwareKinds
)

// machine is a node of a model site.
type machine struct {
	hardware     hardware
	state        *State // nil while the node is down
	ahead        int64
	synchronised bool
	file         *Saved
	boots        int
	suspended    int64
	offSince     int64
}

type site struct {
	time     int64 // the true time
	machines []*machine
}

func newSite(kinds ...hardware) *site {
	s := &site{time: epoch}
	for _, kind := range kinds {
		s.machines = append(s.machines, &machine{hardware: kind})
	}
	return s
}

// runningSite has n nodes with right hardware clocks.
func runningSite(n int) *site {
	s := newSite(make([]hardware, n)...)
	s.all(s.start)
	s.run(0)
	return s
}

func (s *site) all(do func(int)) {
	for i := range s.machines {
		do(i)
	}
}

// mono differs between machines and between boots.
func (s *site) mono(i int) int64 {
	return s.time - epoch + int64(1+i+s.machines[i].boots)*hour - s.machines[i].suspended
}

// start starts the node, without a boot.
func (s *site) start(i int) {
	m := s.machines[i]
	saved := Saved{Time: s.time + m.ahead}
	if m.file != nil {
		saved = *m.file
	}
	m.state = New(saved, Start{
		Mono: s.mono(i), Wall: s.time + m.ahead, Suspended: m.suspended, BootID: strconv.Itoa(m.boots), Booted: m.ahead,
		LostTime: m.hardware != keepsTime && m.hardware != hidden,
	})
}

func (s *site) stop(i int) {
	m := s.machines[i]
	if m.state == nil {
		return
	}
	if s.now(i).Known() {
		m.file = new(m.state.Saved(s.mono(i), m.ahead))
	}
	m.state, m.offSince = nil, s.time
}

// boot switches on a machine that has been off since its node stopped.
func (s *site) boot(i int) {
	m := s.machines[i]
	m.boots, m.synchronised = m.boots+1, false
	switch m.hardware {
	case resumes, hidden:
		m.ahead -= s.time - m.offSince
	case restarts:
		m.ahead = built + day - s.time
	case forgets:
		m.ahead = -s.time
	}
}

func (s *site) switchOff(ms int64) {
	s.all(s.stop)
	s.time += ms
	s.all(s.boot)
}

// powerCycle switches the whole site off and on.
func (s *site) powerCycle(ms int64) {
	s.switchOff(ms)
	s.all(s.start)
	s.run(0)
}

func (s *site) suspend(ms int64) {
	s.time += ms
	s.all(func(i int) { s.machines[i].suspended += ms })
	s.run(0)
}

func (s *site) synchronise(i int) { s.machines[i].ahead, s.machines[i].synchronised = 0, true }

func (s *site) setClock(i int, ahead int64) {
	s.machines[i].ahead, s.machines[i].synchronised = ahead, false
	s.run(second)
}

func (s *site) confirm(i int, ahead int64) error {
	defer s.run(0)
	return s.machines[i].state.Confirm(s.round(i), s.time+ahead-s.mono(i))
}

func (s *site) view(i int) View {
	m := s.machines[i]
	wall := s.time + m.ahead
	return m.state.View(Reading{
		Node: uint64(i + 1), Clock: wall - s.mono(i), Synchronised: m.synchronised, Plausible: m.synchronised || (wall > built && wall < built+20*year),
	})
}

func (s *site) round(i int) Round {
	r := Round{Mono: s.mono(i), Suspended: s.machines[i].suspended, Own: s.view(i).Own, Complete: true}
	for j, m := range s.machines {
		r.Members = append(r.Members, uint64(j+1))
		if j != i && m.state != nil {
			p, shift := s.view(j).Own, s.mono(j)-s.mono(i)
			p.Clock, p.Time = p.Clock+shift, p.Time+shift
			r.Peers = append(r.Peers, p)
		}
	}
	r.Serving = s.serving()
	return r
}

func (s *site) up() (nodes []int) {
	for i, m := range s.machines {
		if m.state != nil {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

func (s *site) serving() bool { return len(s.up()) > len(s.machines)/2 }

// run lets time pass, with rounds before and after. Each response is also observed as it arrives.
func (s *site) run(ms int64) {
	for _, pass := range []int64{0, 0, ms, 0} {
		s.time += pass
		for _, i := range s.up() {
			r := s.round(i)
			for n := range r.Peers {
				partial := r
				partial.Peers, partial.Complete = r.Peers[n:n+1], false
				s.machines[i].state.Observe(partial)
			}
			s.machines[i].state.Observe(r)
		}
	}
}

func (s *site) now(i int) clock.Now {
	v := s.view(i)
	return clock.Now{Wall: time.UnixMilli(v.Origin + s.mono(i)), Basis: &v.Basis}
}

// write returns a timestamp, and lets a minute pass.
func (s *site) write() int64 {
	defer s.run(minute)
	return s.now(s.up()[0]).UnixMilli()
}

// ahead returns how far a node's timestamps are ahead of the true time.
func (s *site) ahead(i int) int64 { return s.now(i).UnixMilli() - s.time }

func expired(now clock.Now, timestamp, keep int64) bool {
	return now.Known() && now.UnixMilli()-timestamp > keep+now.Grace(clock.Millis(keep)).Milliseconds()
}

func (s *site) wantAhead(t *testing.T, want int64) {
	t.Helper()
	for _, i := range s.up() {
		if !near(s.ahead(i), want, Noise) {
			t.Fatalf("the time of node %d is %v ahead, want %v", i+1, clock.Millis(s.ahead(i)), clock.Millis(want))
		}
	}
}

// wantAge checks that a timestamp has the given age on every node, or up to ten minutes more.
func (s *site) wantAge(t *testing.T, timestamp, want int64) {
	t.Helper()
	for _, i := range s.up() {
		if now := s.now(i); !expired(now, timestamp, want) || expired(now, timestamp, want+10*minute) {
			t.Fatalf("node %d: the age is %v, want %v; %+v", i+1, now.Age(timestamp), clock.Millis(want), now.Basis)
		}
	}
}

func seeds(n uint64) uint64 {
	if testing.Short() {
		return min(n, 100)
	}
	return n
}
