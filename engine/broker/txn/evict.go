package txn

import (
	"maps"
	"time"

	"cairn/engine/broker/budget"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An idle transactional id is evicted from memory only. Its last record stays in the log until the
// id expires, and is read back if its producer returns (scan.go). Writing a tombstone instead would
// break that producer, because the Java client and franz-go treat INVALID_PRODUCER_ID_MAPPING as
// fatal.

// Memory use in bytes of a transactional id and of each partition in its transaction, excluding
// names.
const (
	transactionBytes = 272
	partitionBytes   = 32
)

// SetAdmission sets the function that decides whether more memory may be used for transactional
// ids. The function reports whether the node's memory use for them is below the given threshold of
// its memory budget. By default, there is no limit.
func (s *Transactions) SetAdmission(admits func(budget.Level) bool) { s.admits = admits }

// admit returns a retriable error if the node's memory use for transactional ids has reached the
// given threshold of its memory budget.
func (s *Transactions) admit(level budget.Level) *kerr.Error {
	if s.admits != nil && !s.admits(level) {
		return kerr.CoordinatorNotAvailable
	}
	return nil
}

// Bytes returns the estimated memory use of the transactional ids.
func (s *Transactions) Bytes() int64 { return s.bytes }

// store puts the state of a transactional id into memory, replacing any previous state.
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

// resize updates the memory accounting after a transaction's partitions have changed.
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

// BeginReplay sets the current time before the log is replayed. Replay compares it with each
// record's timestamp to compute how long the transactional id has been idle. Idle times decide only
// which ids are evicted from memory first, so a wrong wall clock does no harm.
func (s *Transactions) BeginReplay(now Time) { s.now = now }

// replayed builds the in-memory state of an id from its last record.
func (s *Transactions) replayed(id string, m metadata) *transaction {
	const idleMax = 365 * 24 * time.Hour
	idle := min(max(s.now.Wall-m.updated, 0), idleMax.Milliseconds())
	return &transaction{id: id, metadata: m, used: s.now.Mono - time.Duration(idle)*time.Millisecond, reused: m.epoch > 1}
}

// evictable reports whether a transactional id may be evicted from memory, which requires that its
// whole state can be read back from the log. An id that has changed while a scan is reading evicted
// ids back stays in memory until that scan ends. The scan may have missed the change, and would
// restore an outdated state.
func (s *Transactions) evictable(t *transaction) bool {
	changedDuringScan := s.cold.scan != nil && t.changedIn == s.cold.scans
	return !t.state.open() && t.pending == nil && !t.deferred && len(t.delayed) == 0 && !changedDuringScan
}

func (t *transaction) entry(now Time) budget.Entry {
	return budget.Entry{Producer: t.producer, Reused: t.reused, Idle: now.Mono - t.used, Bytes: int64(t.bytes)}
}

// Survey reports to the selector, which decides what to evict from memory, every transactional id
// that has no open transaction or pending request.
func (s *Transactions) Survey(now Time, selector *budget.Selector) {
	for _, t := range s.ids {
		if s.evictable(t) {
			selector.Add(t.entry(now))
		}
	}
}

// EvictChosen removes from memory the transactional ids that the selector has chosen after Survey,
// and returns their number.
func (s *Transactions) EvictChosen(now Time, selector *budget.Selector) (n int) {
	for id, t := range s.ids {
		if s.evictable(t) && selector.Chosen(t.entry(now)) {
			s.forget(id)
			delete(s.active, t)
			s.cold.add(t.updated)
			n++
		}
	}
	if n > len(s.ids)/8 { // rebuild the map, because a Go map never shrinks
		s.ids = maps.Collect(maps.All(s.ids))
	}
	return n
}

// HasEvicted reports whether the log may hold ids that are not in memory.
func (s *Transactions) HasEvicted() bool { return s.cold.any }

// AllOpen calls f for every id with a transaction in progress, in no particular order.
func (s *Transactions) AllOpen(f func(*Described)) {
	for t := range s.active {
		if t.state.open() {
			f(t.describe())
		}
	}
}
