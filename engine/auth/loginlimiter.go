package auth

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

// loginLimiter bounds password guessing without locking out other clients. It counts recent failed
// logins in three ways:
//
//   - Per user and address. At failuresMax, that user's logins from that address are rejected,
//     whether or not the password is right, except for one attempt per failureDecay.
//   - Per address, against a client that tries many user names.
//   - Per user, against a client that has many addresses.
//
// The last two counts never reject a login by themselves, or one client could lock out its
// neighbours or a user's other machines. When either is at sharedFailuresMax, a user gets only one
// attempt per suspectPause from each address that the user has not logged in from before.
//
// Names of users that do not exist are treated alike, so that the limiter does not reveal which
// users exist. The zero value is ready to use, and it is safe for concurrent use.
type loginLimiter struct {
	mu sync.Mutex // protects the fields below; no other lock is taken while it is held
	// Existing users have their own map, so that a flood of invented names cannot evict their
	// counts. In both maps, the key with the zero address holds the count over all addresses.
	users, unknown map[userAt]failures
	addresses      map[netip.Addr]failures
	successes      map[userAt]time.Duration // time of the last successful login
	seed           maphash.Seed
	// now is the latest time of any attempt. An attempt carries the time at which its login began,
	// and a client must not gain anything by delaying its response.
	now time.Duration
}

// loginAttempt describes one login attempt.
type loginAttempt struct {
	name   string
	exists bool // the user or the delegation token exists
	from   netip.Addr
	now    time.Duration // monotonic time
	// fingerprint identifies the password that the client sent. It is zero for mechanisms that do
	// not send the password.
	fingerprint [32]byte
}

// userAt is a user name together with a client address. The name is hashed, because its length is
// chosen by an unauthenticated client.
type userAt struct {
	name uint64
	from netip.Addr
}

// failures is a count of failed logins that decays at a constant rate.
type failures struct {
	last        time.Duration // time of the last failure
	cleared     time.Duration // time at which the count will have decayed to 0
	fingerprint uint64        // identifies the password of the last failure
}

const (
	failuresMax  = 20
	failureDecay = 3 * time.Second // time until one failure is forgotten
	// returningDecay replaces failureDecay once the user has logged in from the address. A program
	// that retries an old password every second then does not lock out the user's other programs.
	returningDecay = 300 * time.Millisecond

	sharedFailuresMax = 100
	sharedDecay       = time.Second
	suspectPause      = 30 * time.Second

	limiterEntriesMax = 4096 // maximum entries in each map of loginLimiter
)

// reaches reports whether the count is at least n.
func (f failures) reaches(n int, decay, now time.Duration) bool {
	return f.cleared-now > time.Duration(n-1)*decay
}

// plusOne returns the count after another failure. The count does not grow beyond limit+1, so the
// limit ends soon after the failures do.
func (f failures) plusOne(limit int, decay, now time.Duration) failures {
	f.last, f.cleared = now, min(max(f.cleared, now)+decay, now+time.Duration(limit+1)*decay)
	return f
}

// limiterState is the limiter's state for one attempt.
type limiterState struct {
	counts    map[userAt]failures // loginLimiter.users or loginLimiter.unknown
	key       userAt
	decay     time.Duration
	password  uint64 // hash of the attempt's fingerprint, or 0
	suspect   bool   // the count of the address or of the user is at its limit
	throttled bool
}

// stateOf looks up the state for an attempt. The caller holds mu.
func (g *loginLimiter) stateOf(a loginAttempt) limiterState {
	if g.users == nil {
		g.users, g.unknown = map[userAt]failures{}, map[userAt]failures{}
		g.addresses, g.successes, g.seed = map[netip.Addr]failures{}, map[userAt]time.Duration{}, maphash.MakeSeed()
	}
	g.now = max(g.now, a.now)
	s := limiterState{counts: g.unknown, key: userAt{maphash.String(g.seed, a.name), sourceOf(a.from)}, decay: failureDecay}
	if a.exists {
		s.counts = g.users
	}
	if a.fingerprint != [32]byte{} {
		s.password = maphash.Bytes(g.seed, a.fingerprint[:])
	}
	own, failed := s.counts[s.key]
	if _, returning := g.successes[s.key]; returning {
		// Repeating a wrong password is not another guess. Stop counting it before it uses up the
		// attempts of the programs that have the right password.
		repeated := s.password != 0 && s.password == own.fingerprint
		s.decay = returningDecay
		s.throttled = own.reaches(failuresMax, s.decay, g.now) || repeated && own.reaches(failuresMax/2, s.decay, g.now)
		return s
	}
	s.suspect = g.addresses[s.key.from].reaches(sharedFailuresMax, sharedDecay, g.now) ||
		s.counts[userAt{name: s.key.name}].reaches(sharedFailuresMax, sharedDecay, g.now)
	s.throttled = own.reaches(failuresMax, s.decay, g.now) || s.suspect && failed && g.now-own.last < suspectPause
	return s
}

// admits reports whether an attempt is worth checking, so that the caller can skip an expensive
// hash. The result is only a prediction: settle decides.
func (g *loginLimiter) admits(a loginAttempt) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.stateOf(a)
	return !s.throttled
}

// isSuspect reports whether the attempt's address or user has reached sharedFailuresMax.
func (g *loginLimiter) isSuspect(a loginAttempt) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stateOf(a).suspect
}

// settle records the result of a password check, and returns the result to report: either result
// itself or errRateLimited. Deciding and recording in one step means that concurrent attempts get
// no more guesses than consecutive ones.
func (g *loginLimiter) settle(a loginAttempt, result error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.stateOf(a)
	switch {
	case s.throttled:
		return errRateLimited
	case result == nil:
		if _, returning := g.successes[s.key]; !returning {
			delete(s.counts, s.key) // the count was measured in failureDecay, which no longer applies
			forget(g.successes, func(last time.Duration) time.Duration { return last })
		}
		g.successes[s.key] = g.now
		return nil
	}
	lastOf := func(f failures) time.Duration { return f.last }
	own, everywhere := s.counts[s.key].plusOne(failuresMax, s.decay, g.now), userAt{name: s.key.name}
	own.fingerprint = s.password
	total := s.counts[everywhere].plusOne(sharedFailuresMax, sharedDecay, g.now)
	forget(s.counts, lastOf)
	s.counts[everywhere] = total
	forget(s.counts, lastOf)
	s.counts[s.key] = own
	here := g.addresses[s.key.from].plusOne(sharedFailuresMax, sharedDecay, g.now)
	forget(g.addresses, lastOf)
	g.addresses[s.key.from] = here
	if s.suspect {
		return errRateLimited
	}
	return result
}

// forget evicts roughly the older half of the entries if the map is full.
func forget[K comparable, V any](m map[K]V, since func(V) time.Duration) {
	if len(m) < limiterEntriesMax {
		return
	}
	mean := time.Duration(1) // makes up for rounding down
	for _, v := range m {
		mean += since(v)/limiterEntriesMax + 1
	}
	for k, v := range m {
		if since(v) <= mean {
			delete(m, k)
		}
	}
}

// sourceOf returns the key under which failures from an address are counted: the address itself for
// IPv4, and its /64 prefix for IPv6. The result is never the zero address.
func sourceOf(from netip.Addr) netip.Addr {
	from = from.Unmap().WithZone("")
	if !from.IsValid() {
		return netip.IPv4Unspecified()
	}
	if from.Is6() {
		if p, err := from.Prefix(64); err == nil {
			return p.Addr()
		}
	}
	return from
}
