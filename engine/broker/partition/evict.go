package partition

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"cairn/engine/internal/budget"
)

// Evicting a producer costs only the detection of a retry. An unknown producer may start at any
// sequence (Check), and the coordinator, not the partition, fences a transactional one (Verify). So
// a client that returns after its eviction sees no error.

// ErrProducerStateFull means that the node's memory for producer state is used up by state that
// may not be evicted. The producer should retry.
var ErrProducerStateFull = errors.New("the node's memory for producer state is full; retry later, and reuse producers instead of creating new ones")

// What the entries take in memory, in bytes, with their share of a map. A producer never takes
// more bytes in a snapshot than this.
const (
	packedBytes       = 48
	producerBytes     = 232
	refusedBytes      = 48
	verificationBytes = 80
)

// Bound limits the state that a partition cannot refuse in its own right.
type Bound interface {
	// Replayed is told how many bytes of state were read from the log (ReplayedBytes) whenever they
	// have grown noticeably. It returns how many may stay.
	Replayed(bytes int64) (keep int64)
	// Exhausted reports whether the node has no memory left even for bookkeeping.
	Exhausted() bool
	// Refused counts a request that was refused for that reason.
	Refused(now time.Duration)
	// ManyRefusals reports whether the partitions of the node remember too many refused batches
	// (RefusedBytes).
	ManyRefusals() bool
}

// SetBound sets the bound. Without one, replay keeps every producer.
func (s *Producers) SetBound(b Bound) { s.bound = b }

// Bytes is about how much memory the state takes.
func (s *Producers) Bytes() int64 {
	return int64(s.single.capacity)*packedBytes + int64(len(s.byID))*producerBytes +
		s.RefusedBytes() + int64(len(s.verifying))*verificationBytes
}

// RefusedBytes is the part of Bytes for first batches that were refused and will come again.
func (s *Producers) RefusedBytes() int64 { return int64(len(s.refused)) * refusedBytes }

// ReplayedBytes is the part of Bytes for producers that are known only from the log, so that their
// age is unknown.
func (s *Producers) ReplayedBytes() int64 { return s.replay.bytes }

// Grows reports whether one more batch of a producer makes the state larger.
func (s *Producers) Grows(id int64) bool { return s.byID[id] == nil }

// Known reports whether the partition has state of a producer.
func (s *Producers) Known(id int64) bool { return s.byID[id] != nil || s.single.get(id) != nil }

// replay describes the producers whose heard is zero.
type replay struct {
	bytes   int64
	checkAt int64 // the Bound is asked when bytes reaches this
	// at stands in for their heard. undated is set while a producer was replayed after at.
	at      time.Duration
	undated bool
}

// DateReplayed starts the idle time of the producers that were read from the log, if there are new
// ones. Timestamps in the log are no substitute: they come from the clients' clocks.
func (s *Producers) DateReplayed(now time.Duration) {
	if s.replay.undated {
		s.replay.at, s.replay.undated = now, false
	}
}

// idle is the time since a producer was last heard of.
func (s *Producers) idle(heard, now time.Duration) time.Duration {
	switch {
	case heard != 0:
		return now - heard
	case s.replay.undated:
		return 0
	}
	return now - s.replay.at
}

// boundReplay is called before replay adds a producer.
func (s *Producers) boundReplay() {
	if s.bound == nil || s.replay.bytes < s.replay.checkAt {
		return
	}
	s.TrimReplayed(s.bound.Replayed(s.replay.bytes))
	s.replay.checkAt = s.replay.bytes + s.replay.bytes/16 + packedBytes
}

// candidate is a producer without an open transaction.
type candidate struct {
	id, lastOffset, bytes int64
	heard                 time.Duration
	reused                bool
}

func (e *packed) candidate() candidate {
	return candidate{e.id, e.lastOffset, packedBytes, e.heard, false}
}

func (p *Producer) candidate() candidate {
	return candidate{p.ID, p.LastOffset(), producerBytes, p.heard, true}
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

// evict removes the candidates for which chosen is true, and returns their number.
func (s *Producers) evict(chosen func(candidate) bool) (n int) {
	remove := func(c candidate) bool {
		if !chosen(c) {
			return false
		}
		if n++; c.heard == 0 {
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
	return budget.Entry{Producer: c.id, Reused: c.reused, Idle: s.idle(c.heard, now), Bytes: c.bytes}
}

// Survey shows the selector every producer without an open transaction.
func (s *Producers) Survey(now time.Duration, selector *budget.Selector) {
	s.candidates(func(c candidate) { selector.Add(s.entry(c, now)) })
}

// EvictChosen evicts the producers that the selector has chosen, and returns their number.
func (s *Producers) EvictChosen(now time.Duration, selector *budget.Selector) int {
	s.expireGuards(now)
	return s.evict(func(c candidate) bool { return selector.Chosen(s.entry(c, now)) })
}

// TrimReplayed evicts replayed producers, in the order of the log, until ReplayedBytes is at most
// keep. It returns their number. The producers that may still retry wrote last, so they stay.
func (s *Producers) TrimReplayed(keep int64) int {
	return s.evictInLogOrder(s.replay.bytes-keep, func(c candidate) bool { return c.heard == 0 })
}

// Trim evicts producers, in the order of the log and whatever their age, until Bytes is about keep.
// It returns their number. A leader must detect retries, so it evicts only producers that it knows
// from a transaction marker alone.
func (s *Producers) Trim(keep int64, leader bool) int {
	return s.evictInLogOrder(s.Bytes()-keep, func(c candidate) bool { return !leader || c.lastOffset == noOffset })
}

// evictInLogOrder evicts eligible candidates, those with the oldest last batch first, until it has
// freed the given bytes.
func (s *Producers) evictInLogOrder(bytes int64, eligible func(candidate) bool) int {
	if bytes <= 0 {
		return 0
	}
	// The last offset to evict is found by narrowing a histogram. Sorting would need a copy of the
	// state just when memory is short.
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

// Expire forgets producers that have written nothing for the given time (producer.id.expiration.ms)
// and have no open transaction. now is the monotonic clock. For those that were read from disk the
// time begins with the first call, or with DateReplayed. It returns how many.
func (s *Producers) Expire(now, after time.Duration) int {
	s.DateReplayed(now)
	s.verifying = without(s.verifying, func(v verification) bool { return now-v.at >= after })
	s.expireGuards(now)
	return s.evict(func(c candidate) bool { return s.idle(c.heard, now) >= after })
}

// expireGuards drops the refusals and verifications that no request in flight can refer to.
func (s *Producers) expireGuards(now time.Duration) {
	s.refused = without(s.refused, func(r refused) bool { return now-r.at >= refusedFor })
	s.verifying = without(s.verifying, func(v verification) bool { return now-v.at >= refusedFor })
}

// EvictOldest forgets the n producers without open transaction that wrote least recently, whatever
// their age. It returns how many it could.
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
