package coordinator

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/budget"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TransactionsDeps holds the transaction coordinator's dependencies. The functions may be called
// from any goroutine.
type TransactionsDeps struct {
	Runtime  mailbox.Runtime
	Observer *observe.Observer
	Settings func() txn.Settings
	// PartitionFor returns a transactional id's partition of __transaction_state, or -1 if that
	// topic does not exist yet.
	PartitionFor func(id string) int32
	// GoodClock reports whether the wall clock is trusted. While it is not, no transactional ids
	// expire.
	GoodClock func(clock.Now) bool
	// Serving reports whether the node reaches a majority of the ensemble. If it is nil, it always does.
	Serving func() bool
	// ProducerID allocates a producer id that is unique in the cluster. It calls the done callback
	// once, from any goroutine.
	ProducerID func(done func(int64, error))
	// ProducerIDFloor, if not nil, returns the lowest producer id that may still be used. Lower ids
	// that were allocated in advance are discarded.
	ProducerIDFloor func() int64
	// Mark writes commit or abort markers to a transaction's partitions. It calls the done callback
	// once, from any goroutine, with the partitions that have stored the marker durably or no
	// longer exist. The coordinator retries the other partitions.
	Mark func(m txn.Markers, coordinatorEpoch int32, done func([]txn.Partition))
	// Budget limits the memory for transactional ids. By default there is no limit.
	Budget *budget.Budget
	// ExpireInterval is the longest interval between checks for expired ids. The default is an hour.
	ExpireInterval time.Duration
}

// Transactions is the transaction coordinator of a node. It serves the partitions of
// __transaction_state that the node leads. Its methods may be called from any goroutine.
type Transactions struct {
	handle[txn.Request, txn.Response]
	deps TransactionsDeps
	kind *txnKind
}

type txnMessage = message[txn.Request, txn.Response]

var transactionMetrics = metricNames{
	"cairn_transaction_appends_total", "cairn_transaction_appends_failed_total", "cairn_transaction_records_total",
	"cairn_transaction_loads_total", "cairn_transaction_load_seconds", "cairn_transaction_requests_waiting",
}

// NewTransactions returns a coordinator that leads no partitions yet.
func NewTransactions(l limits.Group, deps TransactionsDeps) *Transactions {
	t := &Transactions{deps: deps}
	if deps.Budget == nil {
		deps.Budget = budget.Unlimited()
	}
	t.kind = &txnKind{t: t, budget: deps.Budget, restored: deps.Observer.Metrics.Counter("cairn_transactional_ids_restored_total")}
	t.owner = newOwner("transaction", transactionMetrics, l, deps.Runtime, deps.Observer, t.kind)
	deps.Observer.Metrics.Gauge("cairn_transactional_ids", func() float64 { return float64(t.kind.ids.Load()) })
	deps.Observer.Metrics.Gauge("cairn_transactions_open", func() float64 { return float64(t.kind.inProgress.Load()) })
	return t
}

// Submit submits a request for a transactional id. It behaves like Coordinator.Submit.
func (t *Transactions) Submit(ctx context.Context, q txn.Request, done func(txn.Response)) {
	t.submit(ctx, t.deps.PartitionFor(q.TransactionalID()), q, done)
}

// List calls done once with all transactional ids that this node has in memory. While a partition
// is being loaded it fails with COORDINATOR_LOAD_IN_PROGRESS.
func (t *Transactions) List(ctx context.Context, done func([]*txn.Described, *kerr.Error)) {
	t.list(ctx, (*txn.Transactions).All, done)
}

// ListOpen is like List, but returns only the ids that have a transaction in progress.
func (t *Transactions) ListOpen(ctx context.Context, done func([]*txn.Described, *kerr.Error)) {
	t.list(ctx, (*txn.Transactions).AllOpen, done)
}

// CheckHanging calls done once: with INVALID_TXN_STATE if this node coordinates the transaction, with
// nil if it does not, and with a retriable error if it has not loaded all partitions in q.Epochs.
func (t *Transactions) CheckHanging(ctx context.Context, q txn.Hanging, done func(error)) {
	t.ListOpen(ctx, func(open []*txn.Described, err *kerr.Error) {
		switch {
		case err != nil:
			done(err)
		case slices.ContainsFunc(open, q.Matches):
			done(kerr.InvalidTxnState)
		case !t.leads(q.Epochs):
			done(kerr.CoordinatorLoadInProgress)
		default:
			done(nil)
		}
	})
}

// leads reports whether the coordinator has the partitions, in the given leader epochs or later ones.
// It must run on the coordinator's goroutine.
func (t *Transactions) leads(epochs map[int32]int32) bool {
	found := 0
	for _, p := range t.owner.parts {
		if epoch, ok := epochs[p.id]; ok && p.epoch >= epoch {
			found++
		}
	}
	return found == len(epochs)
}

func (t *Transactions) list(ctx context.Context, each func(*txn.Transactions, func(*txn.Described)), done func([]*txn.Described, *kerr.Error)) {
	err := t.owner.inbox.Put(ctx, txnMessage{what: msgDo, do: func() {
		var all []*txn.Described
		for _, p := range t.owner.parts {
			if p.phase != active {
				done(nil, kerr.CoordinatorLoadInProgress)
				return
			}
			each(p.shard.(*transactions).Transactions, func(d *txn.Described) { all = append(all, d) })
		}
		done(all, nil)
	}})
	if err != nil {
		done(nil, kerr.CoordinatorNotAvailable)
	}
}

const (
	// freshMin is the number of producer ids that are allocated in advance, so that requests do not
	// wait for one.
	freshMin = 128
	// allocatePause is the delay before retrying a failed allocation of a producer id. markPause is
	// the delay before resending a commit or abort marker that a partition failed to write.
	allocatePause = time.Second
	markPause     = 100 * time.Millisecond
	// expirePause is the interval between checks for expired transactional ids
	// (transaction.remove.expired.transaction.cleanup.interval.ms). If
	// transactional.id.expiration.ms is shorter, the checks run at that interval instead.
	expirePause = time.Hour
)

// txnKind is the transaction-specific part of a coordinator's event loop (see the kind interface).
// It holds the state shared by all partitions of __transaction_state that this node leads.
type txnKind struct {
	t        *Transactions
	now      clock.Now
	settings txn.Settings

	fresh         []int64 // allocated but unused producer ids
	allocating    int     // number of allocations in flight
	allocateAfter time.Duration

	owner   *txnOwner
	budget  *budget.Budget
	scanner scanner

	ids, inProgress atomic.Int64
	restored        *observe.Counter
}

func (k *txnKind) open(_, epoch int32, now clock.Now) shard[txn.Request, txn.Response] {
	t := &transactions{
		Transactions: txn.New(k.settings, k.allocate), kind: k, epoch: epoch, opened: txnTime(now), holder: k.budget.TransactionalIDs.NewHolder(),
	}
	t.SetAdmission(t.admits)
	t.BeginReplay(t.opened)
	return t
}

func (k *txnKind) forget(int32) {}

func (k *txnKind) begin(now clock.Now, o *owner[txn.Request, txn.Response]) {
	k.owner, k.now, k.settings = o, now, k.t.deps.Settings()
	for l := range o.active {
		l.(*transactions).Configure(k.settings)
	}
	if len(o.parts) > 0 {
		k.refill()
	}
}

func (k *txnKind) end(all iter.Seq[shard[txn.Request, txn.Response]]) {
	k.evict(all)
	k.startScan(k.owner)
	ids, open := 0, 0
	for l := range all {
		ids += l.(*transactions).Len()
		open += l.(*transactions).Open()
	}
	k.ids.Store(int64(ids))
	k.inProgress.Store(int64(open))
}

func (k *txnKind) refuse(_ txn.Request, err *kerr.Error) txn.Response {
	return txn.Refuse(redirectIfCutOff(err, k.t.deps.Serving))
}

// stale always returns false: the transaction coordinator need not check before a request that it
// still leads the partition. Every change to a transaction is an append, and an append with an
// outdated leader epoch fails.
func (k *txnKind) stale(txn.Request, int32, int32) bool { return false }

func (k *txnKind) waitsForMembers(txn.Request) bool { return false }

func (k *txnKind) allocate() (int64, bool) {
	if floor := k.t.deps.ProducerIDFloor; floor != nil && len(k.fresh) > 0 && k.fresh[0] < floor() {
		k.fresh = nil
		k.refill()
	}
	if len(k.fresh) == 0 {
		return 0, false
	}
	id := k.fresh[0]
	k.fresh = k.fresh[1:]
	k.refill()
	return id, true
}

// refill tops up the pool of unused producer ids.
func (k *txnKind) refill() {
	for ; len(k.fresh)+k.allocating < freshMin && k.now.Mono >= k.allocateAfter; k.allocating++ {
		k.t.deps.ProducerID(func(id int64, err error) {
			k.t.owner.inbox.Post(txnMessage{what: msgDo, do: func() {
				if k.allocating--; err == nil {
					k.fresh = append(k.fresh, id)
				} else {
					k.allocateAfter = k.now.Mono + allocatePause
				}
			}})
		})
	}
}

// transactions holds the in-memory transactional ids of one partition of __transaction_state. It
// adapts them to the shard interface, through which the coordinator's event loop drives them.
type transactions struct {
	*txn.Transactions
	kind    *txnKind
	epoch   int32
	retries []markerRetry
	sweep   sweep

	holder   *budget.Holder
	opened   txn.Time // when loading of the partition began
	checkAt  int64    // while loading: the memory use at which boundReplay next checks the budget
	stopScan func()   // cancels the running log scan for evicted ids; nil if there is none
}

// markerRetry holds markers to resend to the partitions that have not written them yet.
type markerRetry struct {
	markers txn.Markers
	at      time.Duration
}

func txnTime(now clock.Now) txn.Time { return txn.Time{Mono: now.Mono, Wall: now.UnixMilli()} }

func (t *transactions) replay(_, _ int64, r *batch.Record) error {
	defer t.boundReplay()
	return t.Replay(r.Key, r.Value)
}

func (t *transactions) endTransaction(int64, bool) {} // __transaction_state has no transactional records

func (t *transactions) release() {
	t.holder.Release()
	if t.stopScan != nil {
		t.stopScan()
	}
}

func (t *transactions) loaded(now clock.Now) []any {
	t.Configure(t.kind.settings)
	t.Loaded(txnTime(now))
	return []any{"ids", t.Len()}
}

func (t *transactions) submit(now clock.Now, to ticket, q txn.Request) {
	t.kind.evict(t.kind.owner.active)
	txn.SetTicket(q, txn.Ticket(to))
	t.Step(txnTime(now), q)
}

func (t *transactions) responses() (all []outgoing[txn.Response]) {
	for _, r := range t.TakeReplies() {
		all = append(all, outgoing[txn.Response]{to: ticket(r.To), response: r.Response})
	}
	return all
}

func (t *transactions) tick(now clock.Now) time.Duration {
	wake := t.Tick(txnTime(now))
	count := t.Len()
	if t.HasEvicted() {
		count++
	}
	interval := min(cmp.Or(t.kind.t.deps.ExpireInterval, expirePause), max(t.kind.settings.Expiration, time.Second))
	if t.sweep.due(now.Mono, interval, count) && t.kind.t.deps.GoodClock(now) {
		at := txnTime(now)
		at.GraceMs, at.Basis = now.Grace(t.kind.settings.Expiration).Milliseconds(), now.Basis
		t.Expire(at)
	}
	t.retries = slices.DeleteFunc(t.retries, func(a markerRetry) bool {
		due := now.Mono >= a.at
		if due {
			t.mark(a.markers)
		} else {
			wake = sooner(wake, a.at)
		}
		return due
	})
	if after := t.kind.scanner.after; after > now.Mono {
		wake = sooner(wake, after)
	}
	return sooner(wake, t.sweep.at)
}

func (t *transactions) seal() ([]batch.Pair, uint64, bool)     { return t.Seal() }
func (t *transactions) committed(now clock.Now, number uint64) { t.Committed(txnTime(now), number) }

// settled updates the memory accounting, and sends the markers of transactions whose decision to
// commit or abort is now durable in the log.
func (t *transactions) settled() {
	t.holder.Set(t.Bytes())
	for _, m := range t.TakeMarkers() {
		t.mark(m)
	}
}

// mark sends transaction markers, notes which partitions have written them, and schedules a retry
// for the others. The result is ignored if the coordinator has reloaded or dropped t's partition in
// the meantime.
func (t *transactions) mark(m txn.Markers) {
	k := t.kind
	k.t.deps.Mark(m, t.epoch, func(marked []txn.Partition) {
		k.t.owner.inbox.Post(txnMessage{what: msgDo, do: func() {
			if !slices.ContainsFunc(k.t.owner.parts, func(p *part[txn.Request, txn.Response]) bool { return p.shard == shard[txn.Request, txn.Response](t) }) {
				return
			}
			t.Marked(txnTime(k.now), &m, marked)
			m.Partitions = slices.DeleteFunc(slices.Clone(m.Partitions), func(p txn.Partition) bool { return slices.Contains(marked, p) })
			if len(m.Partitions) > 0 {
				t.retries = append(t.retries, markerRetry{m, k.now.Mono + markPause})
			}
		}})
	})
}
