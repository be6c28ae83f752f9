package rounds

import "time"

const (
	// period is the length of a round. Its commit starts between commitAtMin and commitAtMax.
	period                   = 20 * time.Millisecond
	commitAtMin, commitAtMax = 3 * time.Millisecond, period / 2

	// window is the time over which loads are measured, and between two announcements.
	window = 25 * period
	// announcementLife is how long an announcement keeps the rounds going.
	announcementLife = 3 * window
	// requestsMin is the number of requests in a round from which it saves enough to be worth its delay.
	requestsMin = 2
	// driftMax is how far one announcement may move the phase back. A late message looks like a later
	// phase, whereas no message is early.
	driftMax = 250 * time.Microsecond
)

// schedule decides whether one broker works in rounds, and when they begin. It is pure, and its times
// are monotonic.
type schedule struct {
	self  int32
	phase time.Duration // rounds begin at this time, plus multiples of period

	source int32         // the broker whose announcements set the phase
	until  time.Duration // when its latest announcement expires

	requests int // that could be held, since counted
	counted  time.Duration

	lastAppend time.Duration // how far into a round its last append usually comes
	appended   time.Duration // the latest append before commitAtMax
}

// elapsed returns how long ago the current round began. ok is false without rounds.
func (s *schedule) elapsed(now time.Duration) (elapsed time.Duration, ok bool) {
	return wrap(now - s.phase), now < s.until
}

// remaining returns how long it is until a step of the current round, or 0 if there is none ahead.
func (s *schedule) remaining(now, step time.Duration) time.Duration {
	if elapsed, ok := s.elapsed(now); ok && elapsed < step {
		return step - elapsed
	}
	return 0
}

// commitAt returns the time of a round's commit. It follows the speed of the CPUs and the network,
// because an earlier commit would need a second one before any producer gets its response.
func (s *schedule) commitAt() time.Duration { return min(max(s.lastAppend, commitAtMin), commitAtMax) }

// replicateAt returns the time at which leaders respond to their followers. The leaders do about two
// fifths of the work before the commit.
func (s *schedule) replicateAt() time.Duration { return s.commitAt() * 2 / 5 }

// onAppend records that an append has reached a log.
func (s *schedule) onAppend(now time.Duration) {
	if s.remaining(now, commitAtMax) == 0 {
		return
	}
	if last, _ := s.elapsed(s.appended); now-s.appended > commitAtMax { // the first one of this round
		s.lastAppend += max((last-s.lastAppend)/4, (last-s.lastAppend)/16) // it rises faster than it falls
	}
	s.appended = now
}

// count records a request that could be held, and reports whether the broker must announce its phase.
func (s *schedule) count(now time.Duration) (announce bool) {
	s.requests++
	if now-s.counted < window {
		return false
	}
	busy := int64(s.requests) >= requestsMin*int64((now-s.counted)/period)
	s.requests, s.counted = 0, now
	return busy && s.follow(now, s.self, wrap(now-s.phase))
}

// follow applies a broker's announcement, unless a broker with a lower id sets the phase.
func (s *schedule) follow(now time.Duration, broker int32, elapsed time.Duration) (applied bool) {
	running := now < s.until
	if running && broker > s.source {
		return false
	}
	shift := wrap(now - wrap(elapsed) - s.phase)
	if running && broker == s.source && shift < period/2 {
		shift = min(shift, driftMax)
	}
	s.phase, s.source, s.until = wrap(s.phase+shift), broker, now+announcementLife
	return true
}

// wrap returns d modulo period, which is never negative.
func wrap(d time.Duration) time.Duration { return (d%period + period) % period }
