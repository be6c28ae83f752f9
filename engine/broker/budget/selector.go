package budget

import (
	"math/bits"
	"time"
)

// Entry describes a candidate for eviction: client state that has no open transaction.
type Entry struct {
	Producer int64 // producer id
	// Reused is false if the state was used only once, for a single batch or a single transaction.
	Reused bool
	Idle   time.Duration // since the last use
	Bytes  int64
}

// Idle times are grouped into logarithmic buckets, eight per power of two.
const (
	bucketBits = 3
	ageBuckets = 64 << bucketBits
)

// Selector chooses the client state entries that one eviction pass removes. It prefers entries that
// were used only once, and then those idle the longest. It never chooses an entry that was used
// within Config.RetryWindow, or whose producer is connected.
//
// The caller passes all entries to Add, calls Choose, and then evicts the entries for which Chosen
// is true. The selector keeps a histogram of idle times instead of the entries, so a pass takes
// constant memory and does not depend on their order. It may therefore free more bytes than
// requested: entries whose idle times are within an eighth of each other are evicted together.
type Selector struct {
	window    time.Duration
	connected map[int64]int
	bytes     [2 * ageBuckets]int64 // bytes of evictable entries, indexed by rank
	lowest    int                   // entries of this rank or higher are evicted
}

// NewSelector starts an eviction pass.
func (b *Budget) NewSelector() *Selector {
	return &Selector{window: b.retryWindow(), connected: b.Connections.snapshot(), lowest: 2 * ageBuckets}
}

// Add registers a candidate for eviction.
func (s *Selector) Add(e Entry) {
	if !s.protected(e) {
		s.bytes[rank(e)] += e.Bytes
	}
}

// Choose selects entries that add up to at least the given number of bytes. If there are not
// enough, it selects all unprotected entries.
func (s *Selector) Choose(bytes int64) {
	for s.lowest = len(s.bytes); bytes > 0 && s.lowest > 0; {
		s.lowest--
		bytes -= s.bytes[s.lowest]
	}
}

// Chosen reports whether an entry is to be evicted.
func (s *Selector) Chosen(e Entry) bool { return rank(e) >= s.lowest && !s.protected(e) }

// IgnoreRetryWindow lets the selector choose recently used entries, too. It is for state that can
// be read back from the log if a client retries a request.
func (s *Selector) IgnoreRetryWindow() { s.window = 0 }

func (s *Selector) protected(e Entry) bool {
	return max(e.Idle, 0) < s.window || s.connected[e.Producer] > 0
}

// rank orders entries for eviction; the highest goes first.
func rank(e Entry) int {
	idle := uint64(max(e.Idle, 1<<bucketBits))
	exponent := bits.Len64(idle) - 1
	r := exponent<<bucketBits | int(idle>>(exponent-bucketBits))&(1<<bucketBits-1)
	if !e.Reused {
		r += ageBuckets
	}
	return r
}
