package coordinator

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// what identifies the type of a message to the coordinator's event loop.
type what uint8

const (
	msgRequest what = iota
	msgDo
	msgLead
	msgResign
	msgLoaded
	msgAppended
	msgDrain
	msgStop
)

// message is any message to the coordinator's event loop. It is passed by value, so that sending it
// does not allocate.
type message[Q, A any] struct {
	what        what
	partition   int32
	epoch       int32
	request     Q
	done        func(A)
	do          func() // runs on the coordinator's goroutine
	log         Log
	load        *load[Q, A]
	number      uint64
	incarnation uint64
	err         error
}

// owner is a coordinator's event loop. Its Step method drives the state machines of all partitions
// that this node leads.
type owner[Q, A any] struct {
	name     string // "group" or "transaction", for the log and the metrics
	limits   limits.Group
	runtime  mailbox.Runtime
	observer *observe.Observer
	kind     kind[Q, A]
	inbox    *mailbox.Mailbox[message[Q, A]]
	now      clock.Now

	parts        []*part[Q, A] // sorted by partition
	tickets      int           // number of waiting requests in all partitions
	incarnations uint64        // counter from which each load or unload of a partition takes its part.incarnation
	draining     bool
	builder      *batch.Builder

	appends, failed, records, loads *observe.Counter
	loadSeconds                     *observe.Histogram
	parked                          atomic.Int64
}

// metricNames holds the names of one coordinator's metrics.
type metricNames struct{ appends, failed, records, loads, loadSeconds, parked string }

// newOwner creates a coordinator's event loop and its mailbox.
func newOwner[Q, A any](name string, names metricNames, l limits.Group, runtime mailbox.Runtime, observer *observe.Observer, k kind[Q, A]) *owner[Q, A] {
	o := &owner[Q, A]{name: name, limits: l, runtime: runtime, observer: observer, kind: k, builder: batch.NewBuilder(batch.NewOptions())}
	m := observer.Metrics
	o.appends = m.Counter(names.appends)
	o.failed = m.Counter(names.failed)
	o.records = m.Counter(names.records)
	o.loads = m.Counter(names.loads)
	o.loadSeconds = m.Histogram(names.loadSeconds)
	m.Gauge(names.parked, func() float64 { return float64(o.parked.Load()) })
	o.inbox = mailbox.New(runtime, name+" coordinator", l.MailboxMax, o)
	return o
}

// active yields the in-memory state of each partition that is loaded and serving requests.
func (o *owner[Q, A]) active(yield func(shard[Q, A]) bool) {
	for _, p := range o.parts {
		if p.phase == active && !yield(p.shard) {
			return
		}
	}
}

// Step handles the queued messages, and then runs the timers and appends of every partition.
func (o *owner[Q, A]) Step(now clock.Now, messages []message[Q, A]) (wake time.Duration) {
	o.now = now
	o.kind.begin(now, o)
	for i := range messages {
		o.handle(&messages[i])
	}
	for _, p := range slices.Clone(o.parts) {
		wake = sooner(wake, o.settle(p))
	}
	o.kind.end(o.active)
	o.parked.Store(int64(o.tickets))
	return wake
}

func (o *owner[Q, A]) handle(m *message[Q, A]) {
	switch m.what {
	case msgRequest:
		o.request(m)
	case msgDo:
		m.do()
	case msgLead:
		o.lead(m.partition, m.log, m.epoch)
	case msgResign:
		o.drop(m.partition, kerr.NotCoordinator)
	case msgLoaded:
		o.loaded(m.load)
	case msgAppended:
		o.appended(m)
	case msgDrain:
		o.drain()
	case msgStop:
		o.draining = true
		for len(o.parts) > 0 {
			o.drop(o.parts[0].id, kerr.CoordinatorNotAvailable)
		}
	}
}

func (o *owner[Q, A]) find(partition int32) (*part[Q, A], int) {
	i, ok := slices.BinarySearchFunc(o.parts, partition, func(p *part[Q, A], id int32) int { return int(p.id) - int(id) })
	if !ok {
		return nil, i
	}
	return o.parts[i], i
}

func (o *owner[Q, A]) request(m *message[Q, A]) {
	p, _ := o.find(m.partition)
	switch {
	case o.draining:
		m.done(o.kind.refuse(m.request, kerr.CoordinatorNotAvailable))
	case p == nil || p.gone || o.kind.stale(m.request, p.id, p.epoch):
		m.done(o.kind.refuse(m.request, kerr.NotCoordinator))
	case p.phase != active:
		m.done(o.kind.refuse(m.request, kerr.CoordinatorLoadInProgress))
	case o.tickets >= o.limits.ParkedMax:
		m.done(o.kind.refuse(m.request, kerr.CoordinatorNotAvailable))
	default:
		p.last++
		p.waiting[p.last] = waiter[Q, A]{m.request, m.done}
		o.tickets++
		p.shard.submit(o.now, p.last, m.request)
		o.collectResponses(p)
	}
}

// collectResponses collects the new responses from a partition's state machine. A response that
// depends on records not yet committed to the log is put into p.held until they are. The other
// responses are sent immediately.
func (o *owner[Q, A]) collectResponses(p *part[Q, A]) {
	for _, r := range p.shard.responses() {
		if r.after != 0 {
			p.held = append(p.held, r)
			continue
		}
		o.send(p, r)
	}
}

func (o *owner[Q, A]) send(p *part[Q, A], r outgoing[A]) {
	w, ok := p.waiting[r.to]
	if !ok && o.draining {
		return // the node is shutting down, and drain has already failed this request
	}
	if !ok {
		o.observer.Log.Error("two responses to one request: this is a bug in cairn", "coordinator", o.name, "partition", p.id)
		return
	}
	delete(p.waiting, r.to)
	o.tickets--
	w.done(r.response)
}

// fail fails all waiting requests of a partition with err.
func (o *owner[Q, A]) fail(p *part[Q, A], err *kerr.Error) {
	o.refuse(p, err, func(ticket, Q) bool { return true })
	p.held = nil
}

// refuse fails each waiting request for which the choose function returns true, in arrival order.
func (o *owner[Q, A]) refuse(p *part[Q, A], err *kerr.Error, choose func(ticket, Q) bool) {
	for _, t := range slices.Sorted(maps.Keys(p.waiting)) {
		w := p.waiting[t]
		if choose(t, w.request) {
			delete(p.waiting, t)
			o.tickets--
			w.done(o.kind.refuse(w.request, err))
		}
	}
}

// drain prepares for shutdown by failing the requests that are waiting for other group members.
// Responses that wait only for an append to the log are still sent.
func (o *owner[Q, A]) drain() {
	o.draining = true
	for _, p := range o.parts {
		held := make(map[ticket]bool, len(p.held))
		for _, r := range p.held {
			held[r.to] = true
		}
		o.refuse(p, kerr.CoordinatorNotAvailable, func(t ticket, q Q) bool { return !held[t] && o.kind.waitsForMembers(q) })
	}
}
