package txn

import (
	"time"

	"cairn/engine/broker/budget"
	"cairn/platform/clock"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Time is one reading of the monotonic clock and the wall clock, supplied by the coordinator.
type Time struct {
	// Mono is the monotonic time, used for transaction timeouts. It is never zero.
	Mono time.Duration
	// Wall is the wall clock in Unix milliseconds, which is stored in records. It may jump.
	Wall int64
	// GraceMs extends Settings.Expiration by the steps of the wall clock that do not count as age.
	GraceMs int64
	// Basis, if set, ages the timestamps that a step back has left in the future.
	Basis *clock.Basis
}

func (t Time) expired(timestamp int64, keep time.Duration) bool {
	if timestamp > t.Wall {
		return clock.Now{Wall: time.UnixMilli(t.Wall), Basis: t.Basis}.Age(timestamp) > keep
	}
	return timestamp+keep.Milliseconds() <= t.Wall-t.GraceMs
}

// Settings holds a broker's transaction settings. They may change between calls of
// Transactions.Step.
type Settings struct {
	TimeoutMax time.Duration // transaction.max.timeout.ms
	Expiration time.Duration // transactional.id.expiration.ms
	// Version is the finalized level of transaction.version. It applies to the aborts that the
	// coordinator initiates.
	Version Version
	// IDsMax is the maximum number of transactional ids, and PartitionsMax the maximum number of
	// partitions in one transaction.
	IDsMax, PartitionsMax int
}

// Transactions holds the transactional ids of one partition of __transaction_state.
type Transactions struct {
	settings Settings
	allocate func() (int64, bool)
	now      Time

	admits func(budget.Level) bool // may be nil

	ids   map[string]*transaction
	bytes int64 // estimated memory use of ids
	cold  cold
	// active holds the transactional ids that have a transaction in progress, or requests that wait
	// for a concurrent change to finish.
	active map[*transaction]struct{}
	open   int // number of transactions in progress
	// waiting holds the transactions with an uncommitted change, in log order.
	waiting []*transaction
	// deferrals are in log order too.
	deferrals []deferral

	replies []Reply
	markers []Markers
	records []Record
	batch   uint64 // sequence number of the record batch that collects new records; see Seal
}

// New returns the Transactions of an empty partition. allocate returns an unused producer id, or
// false if none is available yet. A request that needs an id then gets
// COORDINATOR_LOAD_IN_PROGRESS, as it does while a Kafka broker waits for a block of ids.
func New(s Settings, allocate func() (int64, bool)) *Transactions {
	return &Transactions{settings: s, allocate: allocate, ids: map[string]*transaction{}, active: map[*transaction]struct{}{}, batch: 1}
}

func (s *Transactions) fresh() (int64, *kerr.Error) {
	if id, ok := s.allocate(); ok {
		return id, nil
	}
	return noProducer, kerr.CoordinatorLoadInProgress
}

// Configure changes the settings.
func (s *Transactions) Configure(settings Settings) { s.settings = settings }

// Step handles one request. The response is returned by TakeReplies. It may appear there only
// later, for example after Committed has reported that the request's record is committed.
func (s *Transactions) Step(now Time, q Request) {
	s.now = now
	s.handle(q, now.Mono+delayMax)
}

// delayMax is how long a request waits for a concurrent change of its transaction before it gets
// CONCURRENT_TRANSACTIONS. Kafka's coordinator returns that error immediately, and clients then
// back off for 20 to 100 ms. Such conflicts mostly occur at the start of a transaction, while the
// previous transaction's markers are being written.
const delayMax = time.Second

// delayed is a request that waits until its transaction is no longer busy, or until its deadline.
type delayed struct {
	Request
	until time.Duration
}

func (s *Transactions) handle(q Request, until time.Duration) {
	target := q.target()
	if target.ID == "" || len(target.ID) > idBytesMax {
		s.reply(target.Ticket, refusal(kerr.InvalidRequest))
		return
	}
	t := s.ids[target.ID]
	if t == nil && s.awaitsScan(q) {
		return
	}
	if _, describes := q.(*Describe); t != nil && !describes {
		t.used = s.now.Mono
	}
	var err *kerr.Error
	switch q := q.(type) {
	case *Init:
		err = s.init(t, q)
	case *Add:
		err = s.add(t, q)
	case *End:
		err = s.end(t, q)
	case *Describe:
		err = s.describe(t, q)
	}
	if err == kerr.ConcurrentTransactions && s.now.Mono < until {
		t.delayed = append(t.delayed, delayed{q, until})
		s.active[t] = struct{}{}
		return
	}
	if err != nil {
		s.reply(target.Ticket, refusal(err))
	}
}

// resume retries the delayed requests of a transaction that is no longer busy. A request that finds
// it busy again keeps waiting.
func (s *Transactions) resume(t *transaction) {
	list := t.delayed
	t.delayed = nil
	for _, d := range list {
		s.handle(d.Request, d.until)
	}
}

func (s *Transactions) describe(t *transaction, q *Describe) *kerr.Error {
	if t == nil {
		return kerr.TransactionalIDNotFound
	}
	s.reply(q.Ticket, Response{Described: t.describe()})
	return nil
}

func (t *transaction) describe() *Described {
	return &Described{t.id, t.producer, t.epoch, t.state, t.timeout, t.started, t.partitions}
}

// All calls f for every transactional id in memory, in no particular order.
func (s *Transactions) All(f func(*Described)) {
	for _, t := range s.ids {
		f(t.describe())
	}
}

// Len returns the number of transactional ids in memory.
func (s *Transactions) Len() int { return len(s.ids) }

func (s *Transactions) reply(to Ticket, a Response) {
	if to != 0 {
		s.replies = append(s.replies, Reply{to, a})
	}
}

// decide queues the log record that changes transaction t to the state m. The change takes effect
// only when that record is committed. The respond function is then called to build the response to
// the request that the ticket identifies.
func (s *Transactions) decide(t *transaction, to Ticket, m metadata, respond func(*transaction) Response) {
	m.updated = s.now.Wall
	// Set the previous producer id even if the id does not change, as Kafka's
	// TransactionMetadata.prepareTransitionTo does.
	m.previous = t.producer
	t.pending = &change{metadata: m, after: s.batch, to: to, respond: respond}
	s.resize(t)
	s.waiting = append(s.waiting, t)
	s.records = append(s.records, s.record(t.id, &t.pending.metadata))
}

// Seal ends the current batch of new records, and returns the records and the batch's sequence
// number. The caller appends them to the log, and then passes the number to Committed. If there are
// no new records, or all may still wait (deferred.go), ok is false and the batch stays open.
func (s *Transactions) Seal() (records []Record, number uint64, ok bool) {
	if len(s.records) == 0 || s.sealAt() != 0 {
		return nil, 0, false
	}
	records, number = s.records, s.batch
	s.records = nil
	s.batch++
	return records, number, true
}

// Committed is called when the log has committed all record batches up to the given sequence number
// (see Seal). It applies the state changes in those batches.
func (s *Transactions) Committed(now Time, number uint64) {
	s.now = now
	s.endDeferrals(number)
	for len(s.waiting) > 0 && s.waiting[0].pending.after <= number {
		t := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.take(t)
	}
}

// take applies a transaction's pending state change, whose record is now committed to the log.
func (s *Transactions) take(t *transaction) {
	c := t.pending
	began, was := t.state != Ongoing && c.state == Ongoing, t.state.open()
	t.reused = t.reused || began && t.state != Empty
	t.metadata, t.pending = c.metadata, nil
	t.used, t.changedIn = s.now.Mono, s.cold.scans
	s.resize(t)
	if began {
		t.since = s.now.Mono
	}
	s.count(t, was)
	if c.respond != nil {
		s.reply(c.to, c.respond(t))
	}
	if t.state == Dead {
		s.forget(t.id)
	}
	if t.state.preparing() {
		s.mark(t)
	} else {
		s.resume(t)
	}
}

// count updates the number of transactions in progress after t has changed. The boolean argument is
// true if t had a transaction in progress before the change.
func (s *Transactions) count(t *transaction, was bool) {
	switch is := t.state.open(); {
	case is && !was:
		s.open++
		s.active[t] = struct{}{}
	case was && !is:
		s.open--
		delete(s.active, t)
	}
}

// TakeReplies returns the replies produced since the last call, in order.
func (s *Transactions) TakeReplies() []Reply {
	r := s.replies
	s.replies = nil
	return r
}

// TakeMarkers returns the markers queued for sending since the last call.
func (s *Transactions) TakeMarkers() []Markers {
	m := s.markers
	s.markers = nil
	return m
}

// Open returns the number of transactions in progress.
func (s *Transactions) Open() int { return s.open }
