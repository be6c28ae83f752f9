package journal

import (
	"slices"
	"time"
)

const (
	// slowCommit is the commit time from which waiting for more appends is worthwhile.
	slowCommit = time.Millisecond
	// lingerMax bounds the adaptive wait, measured from the start of the previous commit.
	lingerMax = 20 * time.Millisecond
	// nearlyFull is the number of waiting bytes at which a commit wastes little of its block. It
	// leaves room for the entry headers and for one more small append.
	nearlyFull = BlockBytes * 13 / 16
	// urgentBytes is the number of waiting bytes at which Pacer.Interval is cut short. Padding is
	// then at most an eighth of the commit, so waiting longer would save little.
	urgentBytes = 8 * BlockBytes
	// companionWait is how long an append waits for its companions. On average, at most one such wait
	// starts per companionSpacing, after a burst of companionBurst.
	companionWait, companionSpacing, companionBurst = 10 * time.Millisecond, 100 * time.Millisecond, 10
	// lateMax is how long a commit waits for a round whose appends are still arriving, as on a slow CPU.
	lateMax = 5 * time.Millisecond
	// timesKept is the number of recent commits whose median time is used.
	timesKept = 16
)

// Pacer decides when the next commit starts. Every commit costs at least one block, so fewer and
// fuller commits wear the device less, but appends wait longer. All times are monotonic. The zero
// value is ready to use.
//
// With T as the median time of recent commits, a commit starts at once if the device is fast, or if
// the previous commit had a single entry: a producer that waits for each response would gain
// nothing from a delay. Otherwise it starts as soon as one of these holds:
//
//   - A block is nearly full.
//   - Nothing has arrived for T/2.
//   - 4T, at most 20 ms, have passed since the previous commit began.
type Pacer struct {
	// Interval is the minimum time between the starts of two commits, unless 32 KiB are waiting.
	Interval time.Duration
	// WearInterval is like Interval, but backs off for a producer that waits for each acknowledgement.
	WearInterval time.Duration

	backoff backoff
	times   [timesKept]time.Duration
	commits int
	median  time.Duration
	began   time.Duration // start of the latest commit
	arrived time.Duration // latest arrival, or the end of the latest commit
	bytes   int64         // bytes waiting for the next commit
	entries int           // entries of the latest commit

	gatherUntil     time.Duration // see Gather
	companionsUntil time.Duration // when the wait for companions ends; 0 without one
	companionsPaid  time.Duration // when the earlier waits are paid for, at companionSpacing each
}

// Requested records a flush request, before its bytes arrive. accompanied means that appends to other
// partitions will probably follow at once. A commit waits briefly while it has only such requests.
func (p *Pacer) Requested(now time.Duration, accompanied bool) {
	switch {
	case !accompanied:
		p.companionsUntil = 0
	case p.bytes == 0 && p.companionsPaid < now+companionBurst*companionSpacing:
		p.companionsUntil, p.companionsPaid = now+companionWait, max(p.companionsPaid, now)+companionSpacing
	}
}

// Gather makes the next commit wait for a round of replication, whose appends should arrive by the given
// time. 0 means that there is no round. Only the first call for a commit counts.
func (p *Pacer) Gather(until time.Duration) {
	if p.bytes == 0 {
		p.gatherUntil = until
	}
}

// Arrived records that more bytes wait for the next commit.
func (p *Pacer) Arrived(now time.Duration, bytes int64) { p.arrived, p.bytes = now, p.bytes+bytes }

// Appended is like Arrived, for new records of a partition.
func (p *Pacer) Appended(now time.Duration, to Partition, records, bytes int64) {
	if p.Arrived(now, bytes); p.WearInterval > 0 {
		p.backoff.arrived(now, to, records)
	}
}

// Began records that a commit has taken all waiting bytes. It reports whether the commit has skipped
// WearInterval for a producer that waits.
func (p *Pacer) Began(now time.Duration) (backedOff bool) {
	if p.WearInterval > 0 {
		backedOff = p.backoff.exempt() && now < p.began+p.WearInterval
		p.backoff.began(now, p.began, p.WearInterval)
	} else {
		p.backoff = backoff{}
	}
	p.began, p.bytes, p.companionsUntil, p.gatherUntil = now, 0, 0, 0
	return backedOff
}

// Ended records the end of the commit. A commit without entries wrote nothing, and is not timed.
func (p *Pacer) Ended(now time.Duration, entries int) {
	if p.entries = entries; entries == 0 {
		return
	}
	p.times[p.commits%timesKept] = now - p.began
	p.commits++
	sorted := p.times
	n := min(p.commits, timesKept)
	slices.Sort(sorted[:n])
	// Producers that were waiting for this commit send their next requests only now.
	p.median, p.arrived = sorted[n/2], now
}

// Slow reports whether commits take long enough to be worth delaying.
func (p *Pacer) Slow() bool { return p.median >= slowCommit }

// Due returns the time at which the next commit should start, which may be in the past.
func (p *Pacer) Due() time.Duration {
	var due time.Duration
	if p.Slow() && p.entries > 1 && p.bytes < nearlyFull {
		due = min(p.arrived+p.median/2, p.began+min(4*p.median, lingerMax))
	}
	if p.Slow() && p.gatherUntil != 0 && p.bytes < urgentBytes {
		due = min(max(p.gatherUntil, p.arrived+slowCommit/2), p.gatherUntil+lateMax)
	}
	if p.bytes < nearlyFull {
		due = max(due, p.companionsUntil)
	}
	if p.commits > 0 && p.bytes < urgentBytes {
		due = max(due, p.began+p.Interval, p.backoff.due(p.began, p.WearInterval))
	}
	return due
}
