package replica

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/broker/budget"
	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
)

// The producer state of all partitions shares one memory limit per node (see package budget). Three
// mechanisms keep it within the limit:
//
//  1. Eviction. When the limit is nearly reached, each shard (a goroutine that owns a subset of the
//     replicas) evicts idle producers, in proportion to the memory that the shard uses. A producer
//     is kept if it wrote within cairn.retry.window.ms, is connected, or has an open transaction.
//  2. Admission. If eviction frees too little, a leader rejects batches that would add state.
//  3. Trimming. Log replay and replication cannot reject batches, so they drop the least recently
//     written producers from the partitions with the most state. Replay does so when the usage
//     exceeds budget.Target, which leaves space for new producers after a restart. Replication does
//     so when the usage exceeds budget.Ceiling.

// producerAccount tracks the memory that one replica's producer state takes from the node's budget.
// It implements partition.Bound.
type producerAccount struct {
	evictor                 *evictor
	all, replayed, refusals *budget.Holder
	reported                int64 // size in bytes at the last update
	listed                  bool  // the replica is in evictor.replicas
}

// Replayed implements partition.Bound. Given the size of the producer state rebuilt from the log so
// far, it returns how many bytes the partition may keep. While a replica is being opened, it runs
// on the goroutine that called Shards.Open, not on the replica's event loop.
func (a *producerAccount) Replayed(bytes int64) (keep int64) {
	b := a.evictor.budget
	a.replayed.Set(bytes)
	if b.Replayed.Used() <= b.Producers.Bytes(budget.Target) {
		return bytes
	}
	keep = min(bytes, a.evictor.replayShare())
	a.replayed.Set(keep)
	a.evictor.wakeAll()
	return keep
}

// Exhausted implements partition.Bound.
func (a *producerAccount) Exhausted() bool { return !a.evictor.budget.Producers.Below(budget.Known) }

// Refused implements partition.Bound.
func (a *producerAccount) Refused(now time.Duration) { a.evictor.budget.Producers.Refused(now, 1) }

// ManyRefusals implements partition.Bound. It reports whether the entries that remember rejected
// batches have reached their limit, about a quarter of the memory for producer state. Without that
// limit, those entries could fill the memory, and every retry would then be rejected for lack of
// it.
func (a *producerAccount) ManyRefusals() bool {
	b := a.evictor.budget
	return b.Refusals.Used() >= b.Producers.Bytes(budget.Newcomers)/4
}

func (a *producerAccount) release() {
	a.all.Release()
	a.replayed.Release()
	a.refusals.Release()
}

// evictor keeps producer state within the node's memory budget. Each shard (an event loop that owns
// a subset of the replicas) has one evictor for its replicas.
type evictor struct {
	budget *budget.Budget
	shards *Shards
	woken  atomic.Bool // a msgEvict is already queued

	// replicas that have had producer state; closed replicas stay until the next eviction pass
	replicas []*Replica
	closed   int   // number of closed entries in replicas
	grown    int64 // bytes added since the last eviction pass while usage was above budget.Ceiling
}

// loadProducers loads the producer state of a replica that is being opened, within the memory
// budget. It runs on the goroutine that opens the replica, not on the replica's event loop.
func (e *evictor) loadProducers(r *Replica) error {
	o := &r.own
	o.account = producerAccount{
		evictor: e, all: e.budget.Producers.NewHolder(), replayed: e.budget.Replayed.NewHolder(), refusals: e.budget.Refusals.NewHolder(),
	}
	o.state.Producers.SetBound(&o.account)
	err := loadProducers(&o.state.Producers, o.log, anyRow)
	if err != nil {
		o.account.release()
	}
	return err
}

// opened asks the replica's event loop to charge the producer state that was just loaded to the
// memory budget. The event loop then owns r.own, so the caller must no longer access that field.
func (e *evictor) opened(r *Replica) {
	if r.own.state.Producers.Len() > 0 {
		r.shard.inbox.Post(message{kind: msgEvict, replica: r})
	}
}

// handle processes a msgEvict. If r is not nil, that replica was just opened, and its producer
// state is charged to the memory budget. If r is nil, handle runs an eviction pass.
func (e *evictor) handle(r *Replica, now time.Duration) {
	if r != nil {
		e.update(r, now)
		return
	}
	e.woken.Store(false)
	e.pass(now)
}

func (e *evictor) wakeAll() {
	for _, s := range e.shards.shards {
		if !s.evictor.woken.Swap(true) {
			s.inbox.Post(message{kind: msgEvict})
		}
	}
}

// update reports the size of a replica's producer state to the budget, and starts an eviction pass
// if the state has grown too large.
func (e *evictor) update(r *Replica, now time.Duration) {
	o, account := &r.own, e.budget.Producers
	if errors.Is(o.err, ErrClosed) {
		e.remove(r)
		return
	}
	o.state.Producers.DateReplayed(now)
	growth := e.report(r)
	switch {
	case growth > 0 && !account.Below(budget.Ceiling):
		if e.grown += growth; e.grown >= account.Bytes(budget.Newcomers)/32 {
			e.pass(now)
			e.wakeAll()
		}
	case growth > 0 && (account.Excess() > 0 || surplus(r) > 0),
		// Also evict when new producers are being rejected, since the state then stops growing.
		!account.Below(budget.Newcomers):
		e.passIfDue(now)
	}
}

// report tells the memory budget the current size of a replica's producer state. It returns the
// growth in bytes since the previous call.
func (e *evictor) report(r *Replica) (growth int64) {
	a, p := &r.own.account, &r.own.state.Producers
	bytes := p.Bytes()
	growth, a.reported = bytes-a.reported, bytes
	a.all.Set(bytes)
	a.replayed.Set(p.ReplayedBytes())
	a.refusals.Set(p.RefusedBytes())
	if bytes > 0 && !a.listed {
		a.listed = true
		e.replicas = append(e.replicas, r)
	}
	return growth
}

// remove returns the memory of a closed replica's producer state to the budget.
func (e *evictor) remove(r *Replica) {
	a := &r.own.account
	a.release()
	r.own.state.Producers.Forget()
	if !a.listed {
		return
	}
	a.listed = false
	if e.closed++; e.closed*2 > len(e.replicas) {
		e.dropClosed()
	}
}

func (e *evictor) dropClosed() {
	e.replicas, e.closed = slices.DeleteFunc(e.replicas, func(r *Replica) bool { return !r.own.account.listed }), 0
}

// admit decides whether the memory budget allows the producer state that a client's batch would
// add. Active producers may use a memory reserve that new producers cannot. A producer counts as
// active if:
//
//   - the partition has state for it, or had state and evicted it;
//   - it is connected and writes to another partition of this node; or
//   - it is in a transaction, so its coordinator has already admitted it.
func (e *evictor) admit(r *Replica, h *batch.Header, now time.Duration) error {
	p, account := &r.own.state.Producers, e.budget.Producers
	if !h.HasProducerID() {
		return nil
	}
	if !p.Grows(h.ProducerID) {
		// The batch adds no state, so it is accepted. The producer may be on a new connection, so
		// mark that connection as belonging to an active producer. Such marks are needed only when
		// memory is short.
		if !account.Below(budget.Evicting) {
			e.budget.Connections.Admit(h.ProducerID)
		}
		return nil
	}
	level := budget.Newcomers
	if h.BaseSequence != 0 || h.Attributes.Transactional() || p.Known(h.ProducerID) || e.budget.Connections.Admitted(h.ProducerID) {
		level = budget.Known
	}
	if e.report(r); account.Excess() > 0 || surplus(r) > 0 {
		e.passIfDue(now)
	}
	if account.Below(level) {
		e.budget.Connections.Admit(h.ProducerID)
		return nil
	}
	p.Refused(h, now)
	account.Refused(now, 1)
	return partition.ErrProducerStateFull
}

func (e *evictor) passIfDue(now time.Duration) {
	if e.budget.Producers.StartPass(now, e.budget.EvictionPause()) {
		e.pass(now)
		e.wakeAll()
	}
}

// pass runs one eviction pass: it drops producers from this event loop's replicas as far as the
// memory budget requires.
func (e *evictor) pass(now time.Duration) {
	e.dropClosed()
	e.grown = 0
	account := e.budget.Producers
	share := e.replayShare()
	account.Evicted(now, e.each(func(r *Replica) int { return r.own.state.Producers.TrimReplayed(share) }))
	account.Evicted(now, e.each(func(r *Replica) int { return e.evict(now, surplus(r), r) }))

	if excess := account.Excess(); excess > 0 {
		var own int64
		for _, r := range e.replicas {
			own += r.own.account.reported
		}
		part := float64(own) / float64(max(account.Used(), own, 1))
		account.Evicted(now, e.evict(now, int64(float64(excess)*part), e.replicas...))
	}

	if !account.Below(budget.Ceiling) {
		share := account.FairShare(account.Bytes((budget.Known + budget.Ceiling) / 2))
		account.EvictedEarly(now, e.each(func(r *Replica) int {
			leader, _ := r.own.state.Leader()
			return r.own.state.Producers.Trim(share, leader)
		}))
	}
}

// replayShare returns how many bytes of producer state each partition may keep from log replay. The
// total stays somewhat below budget.Target, so that the next batch does not trigger trimming again.
func (e *evictor) replayShare() int64 {
	return e.budget.Replayed.FairShare(e.budget.Producers.Bytes(budget.Target) / 8 * 7)
}

// each calls evict for every replica, and returns the total number of evicted producers.
func (e *evictor) each(evict func(*Replica) int) (total int) {
	for _, r := range e.replicas {
		if n := evict(r); n > 0 {
			total += n
			e.report(r)
		}
	}
	return total
}

// evict frees about the given number of bytes by evicting idle producers from replicas. It returns
// the number of producers evicted.
func (e *evictor) evict(now time.Duration, bytes int64, replicas ...*Replica) (n int) {
	if bytes <= 0 {
		return 0
	}
	selector := e.budget.NewSelector()
	for _, r := range replicas {
		r.own.state.Producers.Survey(now, selector)
	}
	selector.Choose(bytes)
	for _, r := range replicas {
		n += r.own.state.Producers.EvictChosen(now, selector)
		e.report(r)
	}
	return n
}

// surplus is how many bytes a partition should free because it exceeds Config.ProducersMax.
func surplus(r *Replica) int64 {
	p, limit := &r.own.state.Producers, r.own.config.ProducersMax
	if limit <= 0 || p.Len() <= limit {
		return 0
	}
	return p.Bytes() / int64(p.Len()) * int64(p.Len()-limit/4*3)
}
