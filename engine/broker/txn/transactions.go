package txn

import (
	"time"

	"cairn/engine/internal/budget"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Time is one reading of the owner's clocks.
type Time struct {
	// Mono is what transactions time out by. It is never zero.
	Mono time.Duration
	// Wall is milliseconds since 1970, and goes into records. It may jump.
	Wall int64
}

// Settings are the transaction settings of a broker. They may change between two steps.
type Settings struct {
	TimeoutMax time.Duration // transaction.max.timeout.ms
	Expiration time.Duration // transactional.id.expiration.ms
	// Version is the finalized level of transaction.version: by it go the aborts that the coordinator
	// begins itself.
	Version Version
	// IDsMax is how many transactional ids there may be, and PartitionsMax how many partitions one
	// transaction may have.
	IDsMax, PartitionsMax int
}

// Transactions are the transactional ids of one partition of __transaction_state.
type Transactions struct {
	settings Settings
	draw     func() (int64, bool)
	now      Time

	admits func(budget.Level) bool // may be nil

	ids   map[string]*transaction
	bytes int64 // of ids
	cold  cold
	// lively are those that have a transaction under way, or requests that wait.
	lively map[*transaction]struct{}
	open   int // that have a transaction under way
	// waiting are the transactions with a change that is not committed, in the order of the log.
	waiting []*transaction

	replies []Reply
	markers []Markers
	records []Record
	batch   uint64 // for which records are gathered
}

// New makes the transactions of an empty partition. draw gives a producer id that nobody else has, or
// false while there is none: who needs one then gets COORDINATOR_LOAD_IN_PROGRESS, as from Kafka's
// brokers while they wait for a block of ids.
func New(s Settings, draw func() (int64, bool)) *Transactions {
	return &Transactions{settings: s, draw: draw, ids: map[string]*transaction{}, lively: map[*transaction]struct{}{}, batch: 1}
}

func (s *Transactions) fresh() (int64, *kerr.Error) {
	if id, ok := s.draw(); ok {
		return id, nil
	}
	return noProducer, kerr.CoordinatorLoadInProgress
}

// Configure changes the settings.
func (s *Transactions) Configure(settings Settings) { s.settings = settings }

// Step handles one request at one moment. The answer comes in TakeReplies, perhaps after other steps.
func (s *Transactions) Step(now Time, q Request) {
	s.now = now
	s.handle(q, now.Mono+patience)
}

// patience is how long a request waits for another change of its transaction before it gets
// CONCURRENT_TRANSACTIONS. Kafka's coordinator says so at once; clients then pause for 20 to 100
// ms, most often at the beginning of the next transaction, while the markers of the last are
// written.
const patience = time.Second

// delayed is a request that waits, until the transaction is free or time is up.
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
		s.lively[t] = struct{}{}
		return
	}
	if err != nil {
		s.reply(target.Ticket, refusal(err))
	}
}

// resume handles what has waited for a transaction that is free now. Whoever finds it busy again
// goes on waiting.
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
	s.reply(q.Ticket, Answer{Described: t.describe()})
	return nil
}

func (t *transaction) describe() *Described {
	return &Described{t.id, t.producer, t.epoch, t.state, t.timeout, t.started, t.partitions}
}

// All calls f for every transactional id in memory, in no order.
func (s *Transactions) All(f func(*Described)) {
	for _, t := range s.ids {
		f(t.describe())
	}
}

// Len is the number of transactional ids in memory.
func (s *Transactions) Len() int { return len(s.ids) }

func (s *Transactions) reply(to Ticket, a Answer) {
	if to != 0 {
		s.replies = append(s.replies, Reply{to, a})
	}
}

// decide writes a change, which counts once it is committed. answer is then given to whoever asked.
func (s *Transactions) decide(t *transaction, to Ticket, m metadata, answer func(*transaction) Answer) {
	m.updated = s.now.Wall
	m.previous = t.producer // also where it stays the same (TransactionMetadata.prepareTransitionTo)
	t.pending = &change{metadata: m, after: s.batch, to: to, answer: answer}
	s.resize(t)
	s.waiting = append(s.waiting, t)
	s.records = append(s.records, s.record(t.id, &t.pending.metadata))
}

// Seal ends the batch that records are gathered for and returns its records and its number; without
// records, ok is false and nothing ends.
func (s *Transactions) Seal() (records []Record, number uint64, ok bool) {
	if len(s.records) == 0 {
		return nil, 0, false
	}
	records, number = s.records, s.batch
	s.records = nil
	s.batch++
	return records, number, true
}

// Committed says that the batches up to number are committed: what they hold counts now.
func (s *Transactions) Committed(now Time, number uint64) {
	s.now = now
	for len(s.waiting) > 0 && s.waiting[0].pending.after <= number {
		t := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.take(t)
	}
}

// take applies a committed change.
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
	if c.answer != nil {
		s.reply(c.to, c.answer(t))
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

// count keeps count of who has a transaction under way; was says whether t had one.
func (s *Transactions) count(t *transaction, was bool) {
	switch is := t.state.open(); {
	case is && !was:
		s.open++
		s.lively[t] = struct{}{}
	case was && !is:
		s.open--
		delete(s.lively, t)
	}
}

// TakeReplies returns the answers since the last call, in order.
func (s *Transactions) TakeReplies() []Reply {
	r := s.replies
	s.replies = nil
	return r
}

// TakeMarkers returns the markers that are to be sent since the last call.
func (s *Transactions) TakeMarkers() []Markers {
	m := s.markers
	s.markers = nil
	return m
}

// Open is how many transactions are under way.
func (s *Transactions) Open() int { return s.open }
