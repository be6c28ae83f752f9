package txn

import (
	"maps"
	"time"

	"cairn/engine/internal/budget"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An idle transactional id is evicted from memory only. Its last record stays in the log until the
// id expires, and is read back if its producer returns (scan.go). Writing a tombstone instead would
// end that producer: Java's client and franz-go treat INVALID_PRODUCER_ID_MAPPING as fatal.

// What an id and a partition of its transaction take in memory, in bytes, without their names.
const (
	transactionBytes = 272
	partitionBytes   = 32
)

// SetAdmission sets the function that decides whether the state may grow while the node's account
// is below a level. Without one, everything is admitted.
func (s *Transactions) SetAdmission(admits func(budget.Level) bool) { s.admits = admits }

// admit returns a retriable error if the account has reached the level.
func (s *Transactions) admit(level budget.Level) *kerr.Error {
	if s.admits != nil && !s.admits(level) {
		return kerr.CoordinatorNotAvailable
	}
	return nil
}

// Bytes is about how much memory the ids take.
func (s *Transactions) Bytes() int64 { return s.bytes }

// store adds an id to memory, or replaces it.
func (s *Transactions) store(t *transaction) {
	s.forget(t.id)
	s.ids[t.id] = t
	s.resize(t)
}

func (s *Transactions) forget(id string) {
	if t := s.ids[id]; t != nil {
		s.bytes -= int64(t.bytes)
		delete(s.ids, id)
	}
}

// resize recounts an id after its partitions have changed.
func (s *Transactions) resize(t *transaction) {
	bytes, partitions := transactionBytes+len(t.id), t.partitions
	if t.pending != nil && len(t.pending.partitions) > len(partitions) {
		partitions = t.pending.partitions
	}
	for _, p := range partitions {
		bytes += partitionBytes + len(p.Topic)
	}
	s.bytes += int64(bytes - int(t.bytes))
	t.bytes = int32(bytes)
}

// BeginReplay tells Replay the time, from which it works out how long the ids have been idle. A
// wrong wall clock changes only the order of eviction.
func (s *Transactions) BeginReplay(now Time) { s.now = now }

// replayed makes an id from its last record.
func (s *Transactions) replayed(id string, m metadata) *transaction {
	const idleMax = 365 * 24 * time.Hour
	idle := min(max(s.now.Wall-m.updated, 0), idleMax.Milliseconds())
	return &transaction{id: id, metadata: m, used: s.now.Mono - time.Duration(idle)*time.Millisecond, reused: m.epoch > 1}
}

// evictable reports whether the log says all there is to know about an id. A running scan may have
// passed the end of the log before an id changed, so such an id stays until the scan ends.
func (s *Transactions) evictable(t *transaction) bool {
	changedDuringScan := s.cold.scan != nil && t.changedIn == s.cold.scans
	return !t.state.open() && t.pending == nil && len(t.delayed) == 0 && !changedDuringScan
}

func (t *transaction) entry(now Time) budget.Entry {
	return budget.Entry{Producer: t.producer, Reused: t.reused, Idle: now.Mono - t.used, Bytes: int64(t.bytes)}
}

// Survey shows the selector every id that has no transaction and no request in progress.
func (s *Transactions) Survey(now Time, selector *budget.Selector) {
	for _, t := range s.ids {
		if s.evictable(t) {
			selector.Add(t.entry(now))
		}
	}
}

// EvictChosen evicts the ids that the selector has chosen, and returns their number.
func (s *Transactions) EvictChosen(now Time, selector *budget.Selector) (n int) {
	for id, t := range s.ids {
		if s.evictable(t) && selector.Chosen(t.entry(now)) {
			s.forget(id)
			delete(s.lively, t)
			s.cold.add(t.updated)
			n++
		}
	}
	if n > len(s.ids)/8 { // a map never releases memory
		s.ids = maps.Collect(maps.All(s.ids))
	}
	return n
}

// HasEvicted reports whether the log may hold ids that are not in memory.
func (s *Transactions) HasEvicted() bool { return s.cold.any }

// AllOpen calls f for every id with a transaction in progress, in no order.
func (s *Transactions) AllOpen(f func(*Described)) {
	for t := range s.lively {
		if t.state.open() {
			f(t.describe())
		}
	}
}
