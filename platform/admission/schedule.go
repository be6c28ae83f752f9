package admission

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

const (
	// A turn that takes longer than slowTurn shows that CPU time is short. A pause of half the excess
	// follows. On a slow core, that leaves up to a third of the time to other work. Under a CFS quota,
	// the slow turn is the one that was throttled, so the pause covers the start of the next period:
	// other work uses the new quota first, and logins get what is left. For that, pauseMax must be
	// shorter than the usual period of 100 ms.
	slowTurn = 10 * time.Millisecond
	pauseMax = 50 * time.Millisecond
	// For shortTime after a slow turn, logins also leave one of several CPUs to other work.
	shortTime = 2 * time.Second
	// turnMax is the time after which a turn no longer counts, because it must be blocked.
	turnMax = 2 * time.Second
	// streakMax is the number of consecutive turns after which logins in progress let a new one start.
	// A login needs far fewer, so this only restrains peers that never finish.
	streakMax = 32

	// An address is suspect for suspectTime after a failed login.
	suspectTime = time.Minute
	suspectsMax = 4096

	never = time.Duration(math.MaxInt64)
)

type stage uint8

const (
	unstarted stage = iota
	inProgress
	authenticated
)

// entry is a connection's state in the schedule.
type entry struct {
	line *line
	from netip.Addr
	// gone reports whether the client has disconnected.
	gone func() bool
	// login is opaque to the schedule.
	login *Login

	stage     stage
	queued    bool // it waits for a turn
	abandoned bool // its next turn is only for closing the connection

	queuedAt, startedAt, grantedAt time.Duration
}

// schedule decides which login gets the next turn.
type schedule struct {
	cpus        int
	running     []*entry
	continuing  []*entry // queued entries that are not new logins, oldest first
	lines       []*line  // the lines with new logins; the first is next
	streak      int
	pausedUntil time.Duration
	shortUntil  time.Duration
	suspects    map[netip.Addr]time.Duration // the time of each address's last failure
	random      *rand.Rand
}

func newSchedule(cpus int) schedule {
	return schedule{cpus: cpus, suspects: map[netip.Addr]time.Duration{}, random: rand.New(rand.NewPCG(1, 1))}
}

// request queues e for a turn.
func (s *schedule) request(e *entry, now time.Duration) {
	e.queued, e.queuedAt = true, now
	if e.stage != unstarted {
		s.continuing = append(s.continuing, e)
		return
	}
	if !slices.Contains(s.lines, e.line) {
		s.lines = append(s.lines, e.line)
	}
	failedAt, failed := s.suspects[e.from]
	e.line.add(e, failed && now-failedAt < suspectTime)
	// Closing takes turns too, because thousands of clients may time out in the same moment.
	s.continuing = append(s.continuing, e.line.takeAbandoned(s.random, now)...)
}

// grant is a decision of the schedule.
type grant struct {
	to      *entry        // gets a turn; nil if none can
	evicted *entry        // without a turn: must be closed before next is called again, or nil
	retryAt time.Duration // without either: when to call next again if nothing else happens
}

// next grants one turn, evicts one login, or does neither.
func (s *schedule) next(now time.Duration) grant {
	s.lines = slices.DeleteFunc(s.lines, func(l *line) bool { return l.len() == 0 })
	s.running = slices.DeleteFunc(s.running, func(e *entry) bool { return now-e.grantedAt >= turnMax })
	g := grant{retryAt: never}
	switch {
	case len(s.lines)+len(s.continuing) == 0:
		return g
	case len(s.running) >= s.turnsMax(now):
		return grant{retryAt: s.running[0].grantedAt + turnMax}
	case now < s.pausedUntil:
		return grant{retryAt: s.pausedUntil}
	case len(s.continuing) == 0 || s.streak >= streakMax:
		if g = s.start(now); g.evicted != nil {
			return g
		}
		s.streak = 0
	}
	if g.to == nil && len(s.continuing) > 0 {
		g.to = take(&s.continuing, 0)
		s.streak++
	}
	if g.to != nil {
		g.to.queued, g.to.grantedAt = false, now
		s.running = append(s.running, g.to)
	}
	return g
}

func (s *schedule) turnsMax(now time.Duration) int {
	if now < s.shortUntil {
		return max(s.cpus-1, 1)
	}
	return max(s.cpus, 1)
}

// start picks a new login from the first line that has space for one, or makes space.
func (s *schedule) start(now time.Duration) grant {
	retryAt := never
	for i, l := range s.lines {
		stalled, evictAt := l.nextEviction(now)
		if evictAt <= now {
			l.evict(stalled)
			return grant{evicted: stalled}
		}
		if at := l.spaceAt(now); at > now {
			retryAt = min(retryAt, at, evictAt)
			continue
		}
		s.lines = append(slices.Delete(s.lines, i, i+1), l)
		e := l.pick(s.random, now)
		if !e.checkAbandoned(now) {
			l.start(e, now)
		}
		return grant{to: e}
	}
	return grant{retryAt: retryAt}
}

// release ends e's turn, if it has one, and returns the turn's duration.
func (s *schedule) release(e *entry, now time.Duration) time.Duration {
	if !remove(&s.running, e) {
		return 0
	}
	took := now - e.grantedAt
	if took > slowTurn {
		s.pausedUntil = max(s.pausedUntil, now+min((took-slowTurn)/2, pauseMax))
		s.shortUntil = now + shortTime
	}
	return took
}

// cancel withdraws e's request for a turn.
func (s *schedule) cancel(e *entry) {
	if e.queued && !remove(&s.continuing, e) && !remove(&e.line.regular, e) {
		remove(&e.line.suspect, e)
	}
	e.queued = false
}

// suspect records a failed login from an address.
func (s *schedule) suspect(from netip.Addr, now time.Duration) {
	if len(s.suspects) >= suspectsMax {
		clear(s.suspects) // an address that still fails is added again after one attempt
	}
	s.suspects[from] = now
}

// longestWait returns the age of the oldest new login that waits.
func (s *schedule) longestWait(now time.Duration) (longest time.Duration) {
	for _, l := range s.lines {
		for _, list := range [][]*entry{l.regular, l.suspect} {
			if len(list) > 0 {
				longest = max(longest, now-list[0].queuedAt)
			}
		}
	}
	return longest
}

func take(list *[]*entry, i int) *entry {
	e := (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return e
}

func remove(list *[]*entry, e *entry) bool {
	i := slices.Index(*list, e)
	if i >= 0 {
		take(list, i)
	}
	return i >= 0
}
