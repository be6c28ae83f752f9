package admission

import (
	"math/rand/v2"
	"time"
)

const (
	// overloadWait is the wait beyond which a line is overloaded, and clients may have given up.
	overloadWait = time.Second
	// Logins from suspect addresses get one start in suspectShare while others wait. It is odd, so
	// that they get both kinds of pick.
	suspectShare = 9
	// Each arrival checks waiting connections for a disconnect, until it has found this many alive or
	// this many dead. At most about a third of them are then dead. Each check is a system call.
	probes = 2

	// The first and the highest value of line.stallTimeout.
	stallTimeoutInitial = 3 * time.Second
	stallTimeoutMax     = 30 * time.Second
	// reserveMax is the highest number of logins in progress beyond line.startedMax.
	reserveMax = 32
	// A listener has slow clients if slowLoginsMin logins of at least slowLogin have succeeded within
	// its stall timeout.
	slowLogin     = 500 * time.Millisecond
	slowLoginsMin = 8
)

// line holds the logins of one listener.
type line struct {
	regular, suspect []*entry // new logins that wait, oldest first
	started          []*entry // logins in progress, oldest first; at most startedMax+reserve()
	startedMax       int
	picks            uint
	// stallTimeout is the time after which a login in the newer half of started counts as stalled. Slow
	// logins that succeed raise it, and evictions lower it.
	stallTimeout time.Duration
	slowAt       []time.Duration // when the last slow logins succeeded; at most slowLoginsMin
	throttle     throttle
}

func (l *line) len() int { return len(l.regular) + len(l.suspect) }

func (l *line) add(e *entry, suspect bool) {
	if suspect {
		l.suspect = append(l.suspect, e)
	} else {
		l.regular = append(l.regular, e)
	}
}

// pick removes the login that starts next. That is the oldest, except under overload: the oldest
// client is then about to time out, so serving in order would complete no login at all. Picks
// alternate between the newest, which has the most time left, and a random one, so that clients that
// retry quickly cannot starve those that wait. The reserve is only for the newest, because the
// others have arrived together with the peers that stall.
func (l *line) pick(random *rand.Rand, now time.Duration) *entry {
	l.picks++
	list := &l.regular
	if len(l.regular) == 0 || len(l.suspect) > 0 && l.picks%suspectShare == 0 {
		list = &l.suspect
	}
	switch {
	case len(l.started) >= l.startedMax:
		return take(list, len(*list)-1)
	case now-(*list)[0].queuedAt < overloadWait:
		return take(list, 0)
	case l.picks%2 == 0:
		return take(list, len(*list)-1)
	}
	return take(list, random.IntN(len(*list)))
}

// takeAbandoned samples the waiting logins, and removes those whose clients have disconnected.
func (l *line) takeAbandoned(random *rand.Rand, now time.Duration) (found []*entry) {
	for alive := 0; max(alive, len(found)) < probes && l.len() > 0; {
		list, i := &l.regular, random.IntN(l.len())
		if i >= len(l.regular) {
			list, i = &l.suspect, i-len(l.regular)
		}
		if (*list)[i].checkAbandoned(now) {
			found = append(found, take(list, i))
		} else {
			alive++
		}
	}
	return found
}

func (e *entry) checkAbandoned(now time.Duration) bool {
	e.abandoned = now-e.queuedAt >= overloadWait && e.gone()
	if e.abandoned {
		e.line.renewThrottle(now)
	}
	return e.abandoned
}

func (l *line) reserve() int { return min(l.startedMax/2, reserveMax) }

// spaceAt returns the time from which another login may start without an eviction. The reserve is
// spread over l.stallTimeout, so that it lasts until stalled peers can be evicted. A login that
// ends returns its share at once.
func (l *line) spaceAt(now time.Duration) time.Duration {
	switch n := len(l.started); {
	case n < l.startedMax:
		return now
	case n-l.startedMax < l.reserve():
		return l.started[n-1].startedAt + l.stallTimeout/time.Duration(l.reserve())
	}
	return never
}

// nextEviction returns the login that has to give up its space next, and when.
//
// A slow client cannot be told from one that will never continue. So the older half of the logins in
// progress keeps its space for stallTimeoutMax, which lets slow clients finish. The newer half keeps it
// for l.stallTimeout, so that stalled peers cannot lock the others out, but no longer than
// until floodedAt.
func (l *line) nextEviction(now time.Duration) (stalled *entry, at time.Duration) {
	if len(l.started) < l.startedMax {
		return nil, never
	}
	at = never
	consider := func(list []*entry, stallTimeout, latest time.Duration) {
		for _, e := range list {
			if e.queued { // the delay is the node's own
				continue
			}
			if due := min(e.startedAt+stallTimeout, latest); due < at {
				stalled, at = e, due
			}
			return
		}
	}
	consider(l.started, stallTimeoutMax, never)
	if at > now {
		consider(l.started[l.startedMax/2:], l.stallTimeout, l.floodedAt())
	}
	return stalled, at
}

// floodedAt returns the time from which a full line counts as flooded with stalled peers: a quarter of
// its logins are then close to the stall timeout, and hardly any slow login has succeeded lately.
//
// Waiting for each newer login to reach the timeout as well would admit almost no client for that
// long, when a flood begins and again after each slow client that raises the timeout.
func (l *line) floodedAt() time.Duration {
	e := l.started[l.startedMax/4]
	if e.queued {
		return never
	}
	at := e.startedAt + l.stallTimeout*3/4
	if len(l.slowAt) == slowLoginsMin {
		at = max(at, l.slowAt[0]+l.stallTimeout)
	}
	return at
}

func (l *line) start(e *entry, now time.Duration) {
	if len(l.started) <= l.startedMax/4 {
		l.stallTimeout = stallTimeoutInitial
	}
	e.stage, e.startedAt = inProgress, now
	l.started = append(l.started, e)
	l.throttle.countStart(now)
}

func (l *line) evict(e *entry) {
	l.stallTimeout -= l.stallTimeout / 8
	l.reset(e)
}

// succeed ends a login in progress. The connection's later turns do not count as new logins.
func (l *line) succeed(e *entry, now time.Duration) {
	if e.stage == inProgress {
		step := max(l.stallTimeout*5/4, stallTimeoutInitial) // one slow client says little about the others
		l.stallTimeout = max(l.stallTimeout, min(2*(now-e.startedAt), step, stallTimeoutMax))
		if now-e.startedAt >= slowLogin {
			l.slowAt = append(l.slowAt[max(len(l.slowAt)+1-slowLoginsMin, 0):], now)
		}
		l.reset(e)
		e.stage = authenticated
	}
}

// reset makes the connection's next turn a new login.
func (l *line) reset(e *entry) {
	if e.stage == inProgress {
		remove(&l.started, e)
	}
	e.stage = unstarted
}
