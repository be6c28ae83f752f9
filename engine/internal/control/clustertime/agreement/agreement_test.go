package agreement

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"cairn/platform/clock"
)

const (
	hour = 60 * minute
	year = 365 * day
	// epoch is the true time at which a test begins. Dates from built on are plausible for 20 years.
	epoch = 57 * year
	built = epoch - 60*day
)

// machine is a node of a model cluster. Its monotonic time is the true time since epoch, so the origin
// of a correct clock is epoch.
type machine struct {
	state        *State // nil while the machine is off
	ahead        int64
	synchronised bool
	file         *Saved
}

type site struct {
	mono     int64
	machines []*machine
}

func newSite(n int) *site {
	s := &site{mono: 1}
	for range n {
		s.machines = append(s.machines, &machine{})
	}
	for i := range n {
		s.start(i)
	}
	s.run(0)
	return s
}

func (s *site) start(i int) {
	m := s.machines[i]
	saved := Saved{Time: epoch + m.ahead + s.mono}
	if m.file != nil {
		saved = *m.file
	}
	m.state = New(saved, s.mono)
}

func (s *site) stop(i int) {
	if m := s.machines[i]; m.state != nil {
		m.file, m.state = new(m.state.Saved(s.mono)), nil
	}
}

func (s *site) reading(i int) Reading {
	m := s.machines[i]
	wall := epoch + m.ahead + s.mono
	r := Reading{Node: uint64(i + 1), Clock: epoch + m.ahead, Synchronised: m.synchronised, Plausible: m.synchronised || (wall > built && wall < built+20*year)}
	v := m.state.View(r)
	r.Time, r.Source = v.Origin, v.Source
	return r
}

func (s *site) round(i int) Round {
	r := Round{Mono: s.mono, Own: s.reading(i), Complete: true}
	for j, m := range s.machines {
		r.Members = append(r.Members, uint64(j+1))
		if j != i && m.state != nil {
			r.Peers = append(r.Peers, s.reading(j))
		}
	}
	r.Serving = 1+len(r.Peers) >= r.majority()
	return r
}

// run lets time pass, with rounds before and after. Each response is also observed as it arrives.
func (s *site) run(ms int64) {
	for _, pass := range []int64{0, 0, ms, 0} {
		s.mono += pass
		for i, m := range s.machines {
			if m.state == nil {
				continue
			}
			r := s.round(i)
			for n := range r.Peers {
				partial := r
				partial.Peers, partial.Complete = r.Peers[n:n+1], false
				m.state.Observe(partial)
			}
			m.state.Observe(r)
		}
	}
}

func (s *site) now(i int) clock.Now {
	v := s.machines[i].state.View(s.reading(i))
	return clock.Now{Wall: time.UnixMilli(v.Origin + s.mono), Basis: &v.Basis}
}

// ahead returns how far a node's timestamps are ahead of the true time.
func (s *site) ahead(i int) int64 { return s.now(i).UnixMilli() - epoch - s.mono }

func (s *site) expired(i int, timestamp, keep int64) bool {
	now := s.now(i)
	return now.Known() && now.UnixMilli()-timestamp > keep+now.Grace(clock.Millis(keep)).Milliseconds()
}

func (s *site) wantAhead(t *testing.T, want int64) {
	t.Helper()
	for i, m := range s.machines {
		if m.state != nil && !near(s.ahead(i), want, Noise) {
			t.Fatalf("the time of node %d is %v ahead, want %v", i+1, clock.Millis(s.ahead(i)), clock.Millis(want))
		}
	}
}

func (s *site) wantExpired(t *testing.T, timestamp, keep int64, want bool) {
	t.Helper()
	for i, m := range s.machines {
		if m.state != nil && s.expired(i, timestamp, keep) != want {
			t.Fatalf("node %d: expired is %v, want %v; state %+v", i+1, !want, want, m.state.saved)
		}
	}
}

func seeds(n uint64) uint64 {
	if testing.Short() {
		return n / 10
	}
	return n
}

func anyError(r *rand.Rand) int64 {
	sizes := []int64{0, 10 * minute, hour, 2 * day, 30 * day, 10 * year, epoch}
	return sizes[r.IntN(len(sizes))] * int64(1-2*r.IntN(2))
}

// One machine has any clock, and may return with any older file. All machines stop and start at
// will. The faulty one claims to be synchronised only if the others do, because without a majority
// nothing can contradict the only NTP clock.
func TestOneFaultyNodeNeverExpiresDataEarly(t *testing.T) {
	for seed := range seeds(1000) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := newSite([]int{3, 3, 4, 5}[r.IntN(4)])
		ntp, faulty := r.IntN(2) == 0, s.machines[0]
		for _, m := range s.machines {
			m.synchronised = ntp
		}
		var files []*Saved
		for step := range 60 {
			switch i := r.IntN(len(s.machines)); r.IntN(6) {
			case 0, 1:
				faulty.ahead, faulty.synchronised = anyError(r), ntp && r.IntN(2) == 0
			case 2:
				s.stop(i)
				files = append(files, faulty.file)
			case 3:
				if len(files) > 0 && faulty.state == nil {
					faulty.file = files[r.IntN(len(files))]
				}
			default:
				if s.machines[i].state == nil {
					s.start(i)
				}
			}
			s.run([]int64{second, 10 * minute, day}[r.IntN(3)])
			correct := 0
			for _, m := range s.machines[1:] {
				if m.state != nil {
					correct++
				}
			}
			for i, m := range s.machines {
				if m.state == nil {
					continue
				}
				if correct > len(s.machines)/2 && !near(s.ahead(i), 0, Noise) {
					t.Fatalf("seed %d, step %d: node %d is %v ahead, although most clocks are right", seed, step, i+1, clock.Millis(s.ahead(i)))
				}
				for _, keep := range []int64{minute, hour, 7 * day} {
					written := epoch + s.mono - keep + 2*Noise
					if s.expired(i, written, keep) {
						t.Fatalf("seed %d, step %d: node %d expires data before %v have passed: %+v", seed, step, i+1, clock.Millis(keep), m.state.saved)
					}
				}
			}
		}
	}
}

// On a single node without NTP, data ages by the running time, whatever the clock does.
func TestASingleNodeAgesDataByRunningTime(t *testing.T) {
	for seed := range seeds(200) {
		r := rand.New(rand.NewPCG(seed, 2))
		s := newSite(1)
		type record struct{ timestamp, running int64 }
		var records []record
		running := int64(0)
		for step := range 100 {
			switch r.IntN(4) {
			case 0:
				s.machines[0].ahead = max(anyError(r), 0) // a step back leaves timestamps ambiguous
			case 1:
				s.stop(0)
				s.mono += r.Int64N(3 * day)
				s.start(0)
			}
			s.run(0)
			records = append(records, record{s.now(0).UnixMilli(), running})
			passed := r.Int64N(day)
			s.run(passed)
			running += passed
			for _, x := range records {
				if age := running - x.running; s.expired(0, x.timestamp, age+2*Noise) {
					t.Fatalf("seed %d, step %d: a record counts as older than its running time of %v", seed, step, clock.Millis(age))
				}
			}
		}
	}
}

func TestAMachineThatIsOffEveryNight(t *testing.T) {
	s := newSite(1)
	var stamps []int64
	for night := range 1000 {
		stamps = append(stamps, s.now(0).UnixMilli())
		s.run(8 * hour)
		s.stop(0)
		s.mono += 16 * hour
		s.start(0)
		s.run(0)
		s.wantAhead(t, 0)
		if night >= 100 { // two days of running time are six days; merged steps may delay expiry
			s.wantExpired(t, stamps[night-4], 2*day, false)
			s.wantExpired(t, stamps[night-9], 2*day, true)
		}
	}
	if n := len(s.machines[0].file.Steps); n > StepsMax {
		t.Fatalf("%d steps are saved", n)
	}
}

func TestAnAdminConfirmsAStep(t *testing.T) {
	s := newSite(1)
	before := s.now(0).UnixMilli()
	s.run(minute)
	s.machines[0].ahead = 30 * day
	s.run(minute)
	s.wantAhead(t, 0)
	s.wantExpired(t, before, 7*day, false)
	during, state := s.now(0).UnixMilli(), s.machines[0].state
	if err := state.Confirm(s.round(0), epoch+300*day); !errors.Is(err, ErrNoClock) {
		t.Fatalf("a mistyped time: %v", err)
	}
	if err := state.Confirm(s.round(0), epoch+30*day+minute); err != nil {
		t.Fatal(err)
	}
	s.run(second)
	s.wantAhead(t, 30*day)
	s.wantExpired(t, before, 7*day, true)
	s.wantExpired(t, during, 7*day, false) // stamped while the time was held back
	s.run(7 * day)
	s.wantExpired(t, during, 7*day, true)
}

func TestAnAdminCannotOverruleTheMajority(t *testing.T) {
	s := newSite(3)
	s.machines[0].ahead = 30 * day
	if err := s.machines[0].state.Confirm(s.round(0), epoch+30*day); !errors.Is(err, ErrOutvoted) {
		t.Fatal(err)
	}
}

func TestAClaimOfNTPDoesNotOutvoteTheMajority(t *testing.T) {
	s := newSite(3)
	s.machines[0].ahead, s.machines[0].synchronised = 30*day, true
	s.run(hour)
	s.wantAhead(t, 0)
	s.stop(2) // the others remember its clock
	s.run(day)
	s.wantAhead(t, 0)
	s.stop(0) // the faulty node forgets it
	s.start(0)
	s.run(day)
	s.wantAhead(t, 0)
	if s.now(0).Undisputed() {
		t.Error("the outvoted clock counts as synchronised")
	}
	for i := range 3 { // after a power cut, the third node is a minute late
		s.stop(i)
	}
	s.start(0)
	s.start(1)
	s.run(minute)
	s.wantAhead(t, 0)
}

func TestBoardsWithoutAHardwareClock(t *testing.T) {
	s := newSite(3)
	written := s.now(0).UnixMilli()
	s.run(minute)
	for i, m := range s.machines {
		s.stop(i)
		s.mono += 3 * day
		m.ahead = -epoch
	}
	for i := range 3 {
		s.start(i)
	}
	s.run(hour)
	s.wantAhead(t, -3*day) // the latest saved time
	late := s.now(0).UnixMilli()
	s.stop(2)
	s.machines[0].ahead, s.machines[0].synchronised = 0, true
	s.run(minute)
	s.wantExpired(t, written, 8*day, false)
	s.run(absentWait)
	s.wantAhead(t, 0)
	s.wantExpired(t, written, 8*day, true)
	s.wantExpired(t, late, 2*day, false)
}

func TestASiteReturnsFromAPowerCut(t *testing.T) {
	s := newSite(3)
	written := s.now(0).UnixMilli()
	for i := range 3 {
		s.stop(i)
	}
	s.mono += year
	s.start(0)
	s.run(hour)
	s.wantExpired(t, written, minute, false) // an isolated node does not know the time
	s.start(1)
	s.run(0)
	s.wantAhead(t, 0)
	s.wantExpired(t, written, 7*day, true)
}

func TestASavedTimeInTheFutureAgesNothing(t *testing.T) {
	s := newSite(1)
	written := s.now(0).UnixMilli()
	s.stop(0)
	s.machines[0].file.Time += 30 * day
	s.start(0)
	s.run(hour)
	s.wantExpired(t, written, 2*hour, false)
}
