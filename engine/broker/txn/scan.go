package txn

import (
	"maps"
	"math"
	"slices"

	"cairn/engine/broker/budget"
)

// cold tracks the transactional ids that were evicted from memory and remain only in the log.
type cold struct {
	any    bool
	oldest int64 // lower bound on the last update of any evicted id, in Unix milliseconds
	// waiting holds the requests that wait for a log scan to restore their transactional id, keyed
	// by that id.
	waiting map[string][]delayed
	absent  string // set during restore: an id that the last scan searched for, so no new scan is needed
	// expireBefore is nonzero while log scans are deleting the evicted ids that were last updated
	// before that time. That can take several scans, and expireFrom is the log offset at which the
	// next scan continues.
	expireBefore, expireFrom int64

	scan  *Scan  // in progress, or nil
	scans uint32 // number of scans started
}

func (c *cold) add(updated int64) {
	if !c.any {
		c.any, c.oldest = true, updated
	}
	c.oldest = min(c.oldest, updated)
}

// awaitsScan is called for a request whose transactional id is not in memory. If the id may have
// been evicted, awaitsScan queues the request until a scan of the log has searched for the id, and
// returns true. The InitProducerId request of a new producer does not wait: it gets a new producer
// id, which fences any earlier producer.
func (s *Transactions) awaitsScan(q Request) bool {
	c, id := &s.cold, q.TransactionalID()
	if !c.any || id == c.absent {
		return false
	}
	switch q := q.(type) {
	case *Describe:
		return false
	case *Init:
		if q.Producer == noProducer {
			return false
		}
	}
	if c.waiting == nil {
		c.waiting = map[string][]delayed{}
	}
	c.waiting[id] = append(c.waiting[id], delayed{Request: q})
	return true
}

// expireEvicted requests a scan of the log to delete the expired transactional ids that were
// evicted from memory. It waits until the oldest such id is overdue by an eighth of the expiration
// time, so that the log is read at most eight times per expiration period.
func (s *Transactions) expireEvicted() {
	c, expiration := &s.cold, s.settings.Expiration.Milliseconds()
	before := s.now.Wall - s.now.GraceMs - expiration
	if c.any && c.expireBefore == 0 && c.oldest <= before-expiration/8 {
		c.expireBefore, c.expireFrom, c.oldest = before, 0, math.MaxInt64
	}
}

// Limits on the memory for the expired transactional ids that one log scan collects. Later scans
// handle the rest.
const (
	expiredBytesMax = 1 << 20
	expiredBytes    = 48 // size of one entry, excluding the id
)

// Scan is one pass over a partition of __transaction_state, for the transactional ids that were
// evicted from memory. It finds the last record of each such id that a request is waiting for, and
// the ids that have expired. A Scan shares no memory with Transactions, so the coordinator may run
// it on another goroutine.
type Scan struct {
	found map[string]*metadata // the ids that requests wait for; a nil value means not found in the log

	expireBefore, expireFrom int64
	expired                  map[string]struct{}
	expiredBytes             int
	resumeAt                 int64 // offset at which the next scan continues if expiredBytesMax was reached; else -1
	oldest                   int64 // oldest update time among the records that have not expired
}

// BeginScan returns a new scan of the log for transactional ids that were evicted from memory. It
// returns nil if no scan is needed or one is already in progress. The coordinator passes every
// record from the log's start to its current end to Scan.Replay, and then calls EndScan. If the log
// cannot be read, the coordinator discards s and reloads the partition.
func (s *Transactions) BeginScan() *Scan {
	c := &s.cold
	if c.scan != nil || len(c.waiting) == 0 && c.expireBefore == 0 {
		return nil
	}
	c.scans++
	c.scan = &Scan{
		found: map[string]*metadata{}, expireBefore: c.expireBefore, expireFrom: c.expireFrom,
		expired: map[string]struct{}{}, resumeAt: -1, oldest: math.MaxInt64,
	}
	for id := range c.waiting {
		c.scan.found[id] = nil
	}
	return c.scan
}

// Replay processes one record, in log order. key and value are borrowed. It skips the same records
// as Transactions.Replay.
func (c *Scan) Replay(offset int64, key, value []byte) {
	id, err := parseKey(key)
	_, wanted := c.found[string(id)]
	expiring := c.expireBefore != 0 && offset >= c.expireFrom
	if err != nil || id == nil || !wanted && !expiring {
		return
	}
	var last *metadata
	if value != nil {
		m, known, _ := parse(value)
		if !known {
			return
		}
		last = &m
	}
	if wanted {
		c.found[string(id)] = last
	}
	if expiring {
		c.collect(offset, id, last)
	}
}

// collect updates the set of expired ids for one record. An id is in the set if the latest record
// seen for it has expired.
func (c *Scan) collect(offset int64, id []byte, last *metadata) {
	idle := last != nil && !last.state.open()
	expired := idle && last.updated <= c.expireBefore
	if idle && !expired {
		c.oldest = min(c.oldest, last.updated)
	}
	switch _, listed := c.expired[string(id)]; {
	case listed && !expired:
		delete(c.expired, string(id))
		c.expiredBytes -= expiredBytes + len(id)
	case listed || !expired:
	case c.expiredBytes < expiredBytesMax:
		c.expired[string(id)] = struct{}{}
		c.expiredBytes += expiredBytes + len(id)
	case c.resumeAt < 0:
		c.resumeAt = offset
	}
}

// EndScan applies the result of a log scan. It loads the evicted transactional ids that the scan
// has found, handles the requests that waited for them, and writes tombstones for the expired ids.
// If an id was put into memory while the scan ran, its state in memory is newer and is kept.
// EndScan returns the number of ids that it loaded.
func (s *Transactions) EndScan(now Time, scan *Scan) (restored int) {
	s.now = now
	c := &s.cold
	c.scan = nil
	for _, id := range slices.Sorted(maps.Keys(scan.found)) {
		if s.restore(id, scan.found[id]) {
			restored++
		}
	}
	for _, id := range slices.Sorted(maps.Keys(scan.expired)) {
		if s.ids[id] == nil {
			s.records = append(s.records, s.record(id, &metadata{state: Dead}))
		}
	}
	if scan.expireBefore != 0 {
		c.oldest, c.expireFrom = min(c.oldest, scan.oldest), scan.resumeAt
		if scan.resumeAt < 0 {
			c.expireBefore = 0
		}
	}
	return restored
}

// restore loads an evicted id from its last record, if the scan found a record. It then handles the
// requests that waited for the id.
func (s *Transactions) restore(id string, last *metadata) (restored bool) {
	c := &s.cold
	waiting := c.waiting[id]
	if delete(c.waiting, id); len(c.waiting) == 0 {
		c.waiting = nil
	}
	// Do not restore a record that shows an open transaction. Only idle ids are evicted, so such a
	// record is outdated: the transaction has ended and the id has expired since the scan read it.
	if restored = s.ids[id] == nil && last != nil && !last.state.open(); restored {
		if err := s.admit(budget.Known); err != nil {
			for _, d := range waiting {
				s.reply(d.target().Ticket, refusal(err))
			}
			return false
		}
		s.store(&transaction{id: id, metadata: *last, used: s.now.Mono, reused: true})
	}
	c.absent = id
	for _, d := range waiting {
		s.handle(d.Request, s.now.Mono+delayMax)
	}
	c.absent = ""
	return restored
}
