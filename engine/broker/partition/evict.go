package partition

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"cairn/engine/broker/budget"
)

// Evicting a producer loses only the ability to detect its retries. An unknown producer may start
// at any sequence (see Producers.Check), and transactional producers are fenced by the coordinator
// rather than the partition (see Producers.Verify). So a client that returns after its eviction
// sees no error.

// ErrProducerStateFull means that the node's memory for producer state is used up by state that
// may not be evicted. The producer should retry.
var ErrProducerStateFull = errors.New("the node's memory for producer state is full; retry later, and reuse producers instead of creating new ones")

// Memory use per entry in bytes, including map overhead. A producer never takes more bytes than
// this in a snapshot.
const (
	packedBytes       = 48
	producerBytes     = 232
	refusedBytes      = 48
	verificationBytes = 80
)

// Bound connects a partition's producer state to the node's memory budget. It limits the state that
// cannot be limited by rejecting client batches, such as state replayed from the log.
type Bound interface {
	// Replayed is called whenever the producer state replayed from the log has grown noticeably,
	// with the size of that state. It returns how many of those bytes may be kept.
	Replayed(bytes int64) (keep int64)
	// Exhausted reports whether the node has no memory left for producer state, not even for a
	// pending transaction verification.
	Exhausted() bool
	// Refused counts a request that was rejected because memory was exhausted.
	Refused(now time.Duration)
	// ManyRefusals reports whether the entries that remember rejected batches
	// (Producers.RefusedBytes) take too much memory, summed over the node's partitions.
	ManyRefusals() bool
}

// SetBound connects the producer state to the node's memory budget. If it is not called, log replay
// keeps every producer.
func (s *Producers) SetBound(b Bound) { s.bound = b }

// Bytes estimates the memory that the state uses.
func (s *Producers) Bytes() int64 {
	return int64(s.single.capacity)*packedBytes + int64(len(s.byID))*producerBytes +
		s.RefusedBytes() + int64(len(s.verifying))*verificationBytes
}

// RefusedBytes returns the memory of the entries that remember rejected batches. There is one entry
// for each unknown producer whose first batch was rejected and will be retried. The result is
// included in Producers.Bytes.
func (s *Producers) RefusedBytes() int64 { return int64(len(s.refused)) * refusedBytes }

// ReplayedBytes returns the memory used by producers that are known only from log replay, so that
// their idle time is unknown. It is included in Producers.Bytes.
func (s *Producers) ReplayedBytes() int64 { return s.replay.bytes }

// Grows reports whether one more batch of a producer makes the state larger.
func (s *Producers) Grows(id int64) bool { return s.byID[id] == nil }

// Known reports whether the partition has any state for a producer id.
func (s *Producers) Known(id int64) bool { return s.byID[id] != nil || s.single.get(id) != nil }

// replay describes the producers that are known only from log replay. Their lastSeen time is zero.
type replay struct {
	bytes   int64
	checkAt int64 // call Bound.Replayed when bytes reaches this value
	// Replayed producers have no activity time of their own, so they all share the time in the
	// field named at. undated is true if more producers have been replayed since that time was set.
	at      time.Duration
	undated bool
}

// DateReplayed starts the idle timer of the replayed producers, if any were added since the last
// call. The timestamps in the log cannot be used for this, because they come from the clients'
// clocks.
func (s *Producers) DateReplayed(now time.Duration) {
	if s.replay.undated {
		s.replay.at, s.replay.undated = now, false
	}
}

// idle returns the time since a producer was last active.
func (s *Producers) idle(lastSeen, now time.Duration) time.Duration {
	switch {
	case lastSeen != 0:
		return now - lastSeen
	case s.replay.undated:
		return 0
	}
	return now - s.replay.at
}

// boundReplay evicts replayed producers as far as the node's memory budget requires. It is called
// before a producer is added.
func (s *Producers) boundReplay() {
	if s.bound == nil || s.replay.bytes < s.replay.checkAt {
		return
	}
	s.TrimReplayed(s.bound.Replayed(s.replay.bytes))
	s.replay.checkAt = s.replay.bytes + s.replay.bytes/16 + packedBytes
}

// candidate is a producer that can be evicted, because it has no open transaction.
type candidate struct {
	id, lastOffset, bytes int64
	lastSeen              time.Duration
	reused                bool
}

func (e *packed) candidate() candidate {
	return candidate{e.id, e.lastOffset, packedBytes, e.lastSeen, false}
}

func (p *Producer) candidate() candidate {
	return candidate{p.ID, p.LastOffset(), producerBytes, p.lastSeen, true}
}

// candidates calls f for every candidate, in no particular order.
func (s *Producers) candidates(f func(candidate)) {
	for e := range s.single.all() {
		f(e.candidate())
	}
	for _, p := range s.byID {
		if p.TxnFirstOffset == noOffset {
			f(p.candidate())
		}
	}
}

// evict removes the producers without an open transaction that the chosen callback selects, and
// returns their number.
func (s *Producers) evict(chosen func(candidate) bool) (n int) {
	remove := func(c candidate) bool {
		if !chosen(c) {
			return false
		}
		if n++; c.lastSeen == 0 {
			s.replay.bytes -= c.bytes
		}
		return true
	}
	s.single.removeFunc(func(e *packed) bool { return remove(e.candidate()) })
	s.byID = without(s.byID, func(p *Producer) bool { return p.TxnFirstOffset == noOffset && remove(p.candidate()) })
	s.replay.checkAt = min(s.replay.checkAt, s.replay.bytes+s.replay.bytes/16)
	return n
}

// without deletes entries from a map. It returns a new map if it deleted any, because a map never
// releases memory.
func without[V any](m map[int64]V, remove func(V) bool) map[int64]V {
	before := len(m)
	maps.DeleteFunc(m, func(_ int64, v V) bool { return remove(v) })
	switch len(m) {
	case 0:
		return nil
	case before:
		return m
	}
	return maps.Collect(maps.All(m))
}

func (s *Producers) entry(c candidate, now time.Duration) budget.Entry {
	return budget.Entry{Producer: c.id, Reused: c.reused, Idle: s.idle(c.lastSeen, now), Bytes: c.bytes}
}

// Survey adds every producer without an open transaction to the selector.
func (s *Producers) Survey(now time.Duration, selector *budget.Selector) {
	s.candidates(func(c candidate) { selector.Add(s.entry(c, now)) })
}

// EvictChosen evicts the producers that the selector has chosen, and returns their number.
func (s *Producers) EvictChosen(now time.Duration, selector *budget.Selector) int {
	s.expireGuards(now)
	return s.evict(func(c candidate) bool { return selector.Chosen(s.entry(c, now)) })
}

// TrimReplayed evicts producers known only from log replay, until they use at most the given number
// of bytes. It returns the number evicted. The producers that wrote least recently are evicted
// first, because they are the least likely to retry a batch.
func (s *Producers) TrimReplayed(keep int64) int {
	return s.evictInLogOrder(s.replay.bytes-keep, func(c candidate) bool { return c.lastSeen == 0 })
}

// Trim evicts producers regardless of idle time, until the state uses about the given number of
// bytes. The producers that wrote least recently go first. It returns the number evicted.
//
// A leader needs its producers' last batches to detect retries. So on a leader, Trim evicts only
// producers that have no remembered batch, just a transaction marker.
func (s *Producers) Trim(keep int64, leader bool) int {
	return s.evictInLogOrder(s.Bytes()-keep, func(c candidate) bool { return !leader || c.lastOffset == noOffset })
}

// evictInLogOrder evicts eligible producers until it has freed the given number of bytes. The
// producers that wrote least recently go first.
func (s *Producers) evictInLogOrder(bytes int64, eligible func(candidate) bool) int {
	if bytes <= 0 {
		return 0
	}
	// Find the cut-off offset by repeatedly narrowing a histogram of the producers' last offsets.
	// Sorting would need a copy of the state just when memory is short.
	low, high := noOffset, noOffset
	s.candidates(func(c candidate) { high = max(high, c.lastOffset) })
	for low < high {
		var sums [256]int64
		width := (high-low)/int64(len(sums)) + 1
		s.candidates(func(c candidate) {
			if c.lastOffset >= low && c.lastOffset <= high && eligible(c) {
				sums[(c.lastOffset-low)/width] += c.bytes
			}
		})
		for i := 0; high-low >= width && sums[i] < bytes; i++ {
			bytes, low = bytes-sums[i], low+width
		}
		high = min(high, low+width-1)
	}
	return s.evict(func(c candidate) bool { return c.lastOffset <= high && eligible(c) })
}

// Expire removes producers that have no open transaction and have been idle for at least the given
// duration (producer.id.expiration.ms). It returns the number removed. Times are monotonic. The
// idle time of replayed producers starts at the first call of Expire or DateReplayed.
func (s *Producers) Expire(now, after time.Duration) int {
	s.DateReplayed(now)
	s.verifying = without(s.verifying, func(v verification) bool { return now-v.at >= after })
	s.expireGuards(now)
	return s.evict(func(c candidate) bool { return s.idle(c.lastSeen, now) >= after })
}

// expireGuards drops the entries for rejected batches and pending transaction verifications that
// are too old to concern any request in flight.
func (s *Producers) expireGuards(now time.Duration) {
	s.refused = without(s.refused, func(r refused) bool { return now-r.at >= refusedFor })
	s.verifying = without(s.verifying, func(v verification) bool { return now-v.at >= refusedFor })
}

// EvictOldest evicts up to n producers without an open transaction, regardless of idle time. The
// producers that wrote least recently go first. It returns the number evicted.
func (s *Producers) EvictOldest(n int) int {
	var idle []candidate
	s.candidates(func(c candidate) { idle = append(idle, c) })
	if n = min(n, len(idle)); n <= 0 {
		return 0
	}
	order := func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.lastOffset, b.lastOffset), cmp.Compare(a.id, b.id))
	}
	slices.SortFunc(idle, order)
	return s.evict(func(c candidate) bool { return order(c, idle[n-1]) <= 0 })
}
