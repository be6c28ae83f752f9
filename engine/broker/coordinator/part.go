package coordinator

import (
	"errors"
	"fmt"
	"time"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

// phase is the lifecycle state of a partition in the coordinator.
type phase uint8

const (
	loading   phase = iota // the log is being read
	catchUp                // loaded, and waiting for the high watermark to pass the loaded records
	active                 // serving requests
	suspended              // failed; to be loaded again at retryAt
)

// part is one partition of an internal topic that this node leads.
type part[Q, A any] struct {
	id    int32
	log   Log
	epoch int32
	// incarnation is a number that changes whenever the partition is loaded or unloaded. The
	// results of loads and appends that started under an earlier number are ignored.
	incarnation uint64
	phase       phase
	load        *load[Q, A]
	shard       shard[Q, A] // the partition's in-memory state; nil unless phase is active

	last     ticket
	waiting  map[ticket]waiter[Q, A]
	held     []outgoing[A] // responses that wait for their records to be committed to the log
	inFlight uint64        // sequence number of the record batch being appended, or 0

	retryAt  time.Duration
	failures int
	gone     bool // this node no longer leads the partition: its log returned ErrNotLeader
}

// waiter is a request that is waiting for its response.
type waiter[Q, A any] struct {
	request Q
	done    func(A)
}

// settle does a partition's periodic work in each iteration of the event loop: it runs expired
// timers and appends new records to the log. It returns the partition's next deadline.
func (o *owner[Q, A]) settle(p *part[Q, A]) (wake time.Duration) {
	switch p.phase {
	case catchUp:
		return o.tryActivate(p)
	case suspended:
		if o.now.Mono < p.retryAt {
			return p.retryAt
		}
		o.begin(p)
		return 0
	case loading:
		return 0
	}
	wake = p.shard.tick(o.now)
	o.collectResponses(p)
	p.shard.settled()
	o.append(p)
	return wake
}

// append appends the partition's new records to its log, unless an append is already in flight.
func (o *owner[Q, A]) append(p *part[Q, A]) {
	if p.inFlight != 0 {
		return
	}
	records, number, ok := p.shard.seal()
	if !ok {
		return
	}
	p.inFlight = number
	b, err := o.build(records)
	partition, incarnation := p.id, p.incarnation
	done := func(err error) {
		o.inbox.Post(message[Q, A]{what: msgAppended, partition: partition, incarnation: incarnation, number: number, err: err})
	}
	if err != nil {
		done(err)
		return
	}
	o.appends.Inc()
	o.records.Add(len(records))
	p.log.Append(b, p.epoch, done)
}

// build encodes records into batches. The leader replica assigns their offsets and leader epoch.
func (o *owner[Q, A]) build(records []batch.Pair) (all []Batch, err error) {
	now := o.now.UnixMilli()
	var of batch.Txn
	end := func() error {
		b, err := o.builder.Build(nil)
		if err != nil {
			return fmt.Errorf("build %s records: %w", o.name, err)
		}
		all = append(all, Batch{b, of.Verified})
		return nil
	}
	o.builder.Reset(of.Options())
	for _, r := range records {
		full := o.builder.Count() > 0 && o.builder.Size()+len(r.Key)+len(r.Value) > o.limits.AppendBytesMax
		if full || r.Txn != of {
			if o.builder.Count() > 0 {
				if err := end(); err != nil {
					return nil, err
				}
			}
			of = r.Txn
			o.builder.Reset(of.Options())
		}
		o.builder.Append(now, r.Key, r.Value)
	}
	if err := end(); err != nil {
		return nil, err
	}
	if o.builder.Size() > 4*o.limits.AppendBytesMax { // release the large buffer after a burst
		o.builder = batch.NewBuilder(batch.NewOptions())
	}
	return all, nil
}

// appended handles the completion of an append. On success it sends the responses that waited for
// the append. On failure it discards the partition's in-memory state and schedules a reload.
func (o *owner[Q, A]) appended(m *message[Q, A]) {
	p, _ := o.find(m.partition)
	if p == nil || p.incarnation != m.incarnation || p.inFlight != m.number {
		return
	}
	p.inFlight = 0
	if m.err != nil {
		o.failed.Inc()
		o.suspend(p, m.err, "coordinator cannot append to a partition")
		return
	}
	p.failures = 0
	p.shard.committed(o.now, m.number)
	held := p.held
	p.held = nil
	for _, r := range held {
		if r.after > m.number {
			p.held = append(p.held, r)
			continue
		}
		o.send(p, r)
	}
	o.collectResponses(p)
}

// suspend discards a partition's in-memory state after a failure, and schedules a reload. The delay
// doubles with each consecutive failure, so that a full disk does not cause a tight loop of
// replays.
func (o *owner[Q, A]) suspend(p *part[Q, A], cause error, what string) {
	p.gone = errors.Is(cause, ErrNotLeader)
	code := kerr.CoordinatorNotAvailable
	if p.gone {
		code = kerr.NotCoordinator
		o.observer.Log.Info(what, "coordinator", o.name, "partition", p.id, "epoch", p.epoch, "err", cause)
	} else {
		o.observer.Log.Error(what, "coordinator", o.name, "partition", p.id, "epoch", p.epoch, "err", cause)
	}
	o.unload(p)
	o.fail(p, code)
	p.phase = suspended
	p.failures++
	p.retryAt = o.now.Mono + min(retryMin<<min(p.failures-1, 10), retryMax)
}

// redirectIfCutOff replaces COORDINATOR_LOAD_IN_PROGRESS on a node that is cut off from the majority.
// Such a node has probably been replaced, and its load cannot finish. Clients retry that error on
// the same node forever, whereas NOT_COORDINATOR makes them look for the new coordinator.
func redirectIfCutOff(err *kerr.Error, serving func() bool) *kerr.Error {
	if err == kerr.CoordinatorLoadInProgress && serving != nil && !serving() {
		return kerr.NotCoordinator
	}
	return err
}

// Bounds of the backoff before a failed partition is reloaded.
const (
	retryMin = 50 * time.Millisecond
	retryMax = 10 * time.Second
)
