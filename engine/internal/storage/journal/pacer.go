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

	times   [timesKept]time.Duration
	commits int
	median  time.Duration
	began   time.Duration // start of the latest commit
	arrived time.Duration // latest arrival, or the end of the latest commit
	bytes   int64         // bytes waiting for the next commit
	entries int           // entries of the latest commit
}

// Arrived records that more bytes wait for the next commit.
func (p *Pacer) Arrived(now time.Duration, bytes int64) { p.arrived, p.bytes = now, p.bytes+bytes }

// Began records that a commit has taken all waiting bytes.
func (p *Pacer) Began(now time.Duration) { p.began, p.bytes = now, 0 }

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
	if p.commits > 0 && p.bytes < urgentBytes {
		due = max(due, p.began+p.Interval)
	}
	return due
}
