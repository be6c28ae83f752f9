package shareserver

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share"
	"cairn/engine/storage/seglog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// grace is how long a fetch may exceed its maximum wait for the metadata or for the coordinator, so
// that a client that never waits gets records too.
const grace = time.Second

// fetch is the part of a ShareFetch request that waits for records and acquires them.
type fetch struct {
	s                  *Server
	call               *kafkaserver.Call
	session            *session
	targets            []*target
	demand             share.Demand
	bytesMin, bytesMax int
	woken              chan struct{}
}

func newFetch(s *Server, c *kafkaserver.Call, n *session, req *kmsg.ShareFetchRequest, targets []*target) *fetch {
	// Each request starts at another partition, so that a busy partition cannot starve the others.
	first, bytesMax := int(n.fetches.Add(1)%uint32(len(targets))), c.FetchBytesMax(req.MaxBytes)
	return &fetch{
		s: s, call: c, session: n, bytesMin: min(int(req.MinBytes), bytesMax), bytesMax: bytesMax, woken: make(chan struct{}, 1),
		targets: slices.DeleteFunc(slices.Concat(targets[first:], targets[:first]), func(t *target) bool { return t.entry == nil }),
		demand:  share.Demand{Member: n.member, RecordsMax: int64(req.MaxRecords), BatchSize: int64(req.BatchSize), Exact: req.ShareAcquireMode == recordLimitMode},
	}
}

// checkMetadata starts to bring the metadata up to date, if another node could be leading one of
// the partitions. A replaced leader would otherwise deliver records that were accepted at its
// successor.
func (s *Server) checkMetadata(entries []*entry) <-chan error {
	snap, done := s.deps.Catalog(), make(chan error, 1)
	for _, e := range entries {
		if t := snap.TopicByID(e.Topic); t == nil || t.Partition(e.Number) == nil || len(t.Partition(e.Number).Replicas) > 1 {
			s.deps.Recent(func(err error) { done <- err })
			return done
		}
	}
	done <- nil
	return done
}

// run stores the results in the targets. current is the result of checkMetadata.
func (f *fetch) run(current <-chan error, deadline time.Time) {
	late, cancel := context.WithTimeout(f.call.Context, max(time.Until(deadline), 0)+grace)
	defer cancel()
	if err, ok := await(late, f.call, current); !ok || err != nil {
		await(late, f.call, time.After(time.Until(deadline)))
		for _, t := range f.targets {
			t.failure = fail(kerr.NotLeaderForPartition, "The node cannot reach a majority of the cluster.")
		}
		return
	}
	if throttle, left := f.call.FetchThrottle(), time.Until(deadline); throttle > 0 {
		if await(late, f.call, time.After(min(throttle, left))); throttle > left {
			return
		}
	}
	defer f.leave()
	due, stop := context.WithDeadline(late, deadline)
	defer stop()
	for {
		last := due.Err() != nil
		if f.poll(last) || late.Err() != nil || f.session.closed.Load() || f.demand.RecordsMax <= 0 {
			break
		}
		if !last {
			await(due, f.call, f.woken)
		} else if slices.ContainsFunc(f.targets, func(t *target) bool { return t.loading }) {
			await(late, f.call, f.woken)
		} else {
			break
		}
	}
	for _, t := range f.targets {
		if t.refusal != "" && !t.failure.failed() { // the Java client treats more specific codes as fatal
			t.failure = fail(kerr.UnknownServerError, t.refusal)
		}
	}
}

func (f *fetch) wake() {
	select {
	case f.woken <- struct{}{}:
	default:
	}
}

// poll tries to acquire records, and reports whether the response is due. If last is set, the
// minimum number of bytes does not apply.
func (f *fetch) poll(last bool) (due bool) {
	var led []*target
	for _, t := range f.targets {
		if t.failure = f.locate(t); t.failure.failed() {
			// An error that the client has already seen does not end the wait for the other
			// partitions.
			due = due || t.entry.reported.Load() || !t.entry.failed.Swap(true)
		} else if t.joined != nil {
			led = append(led, t)
		}
	}
	if f.call.Context.Err() != nil || !last && !due && !f.enough(led) {
		return due
	}
	var files seglog.SpanBudget
	d, limit := f.demand, readLimit{f.bytesMax, true}
	for _, t := range led {
		var err error
		if t.acquired, err = t.joined.acquire(f.session, d, limit); err != nil {
			t.failure, due = failCode(f.call.Code(err)), true
		}
		if t.again {
			f.wake()
		}
		if len(t.ranges) == 0 {
			continue
		}
		for _, r := range t.ranges {
			d.RecordsMax -= r.Last - r.First + 1
		}
		if t.partial {
			t.excerpt = f.s.excerpts.cut(t.Partition, t.span, t.ranges)
		}
		t.joined.replica.Sent(cmp.Or(len(t.excerpt), t.span.Length))
		if due, limit = true, (readLimit{bytes: limit.bytes - t.span.Length}); !files.Take(t.span) {
			break
		}
	}
	return due
}

// locate finds a target's share-partition, and joins its waiters before the records are read.
func (f *fetch) locate(t *target) failure {
	t.acquired = acquired{}
	r, code := f.call.Leader(f.s.deps.Catalog(), t.Topic, t.Number)
	if code != 0 {
		f.move(t, nil)
		return failCode(code)
	}
	v, p := r.View(), f.s.sessions.partition(f.session.queue.id, t.Partition, r)
	if p != nil && !p.leads(v) {
		f.move(t, nil)
		return fail(kerr.NotLeaderForPartition, "")
	}
	if f.move(t, p); p == nil {
		t.refusal = *errMemory().message
		return failure{}
	}
	if !t.entry.used.Swap(true) {
		p.join()
	}
	p.waiters.watch(f.call.Context, r, v)
	return failure{}
}

// move makes the fetch wait on p for a target, or on nothing if p is nil.
func (f *fetch) move(t *target, p *partition) {
	if t.joined == p {
		return
	}
	if t.joined != nil {
		t.joined.waiters.leave(f)
	}
	if t.joined = p; p != nil {
		p.waiters.join(f)
	}
}

func (f *fetch) leave() {
	for _, t := range f.targets {
		f.move(t, nil)
	}
}

// enough reports whether the partitions have the request's minimum number of bytes.
func (f *fetch) enough(led []*target) bool {
	if f.bytesMin <= 1 {
		return true
	}
	missing := f.bytesMin
	for _, t := range led {
		if missing -= t.joined.backlog(f.demand, missing); missing <= 0 {
			return true
		}
	}
	return false
}
