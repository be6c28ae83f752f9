package uplink

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
)

// lessonTime is how long the limits that a target's refusals have shown are applied.
const lessonTime = time.Hour

// roundSpace is what is left of a round.
type roundSpace struct {
	bytes, batches int
	// batchBytes is the size of a full batch, and so of a request.
	batchBytes int
}

func (m *roundSpace) take(bytes int) { m.bytes, m.batches = m.bytes-bytes, m.batches-1 }

func (m *roundSpace) left() bool { return m.bytes > m.batchBytes/2 && m.batches > 0 }

// newRoundSpace divides a round among the connections that the streams can use.
func (r *runner) newRoundSpace(streams int) roundSpace {
	connections := min(max(streams, 1), r.target.Connections)
	bytes := min(r.ceiling.limit(r.requestBytes)*connections, r.source.budget.limit(limits.UplinkInFlightBytes(r.env.MemoryBytes)), r.allowance())
	return roundSpace{bytes, limits.UplinkRoundBatchesMax, max(bytes/connections, min(bytes, requestBytesMin))}
}

// byUrgency returns the streams that qualify, by priority, and then those first that have waited longest.
func (r *runner) byUrgency(qualifies func(*stream) bool) (list []*stream) {
	for _, s := range r.streams {
		if qualifies(s) {
			list = append(list, s)
		}
	}
	slices.SortStableFunc(list, func(a, b *stream) int {
		return cmp.Or(cmp.Compare(a.topic.priority, b.topic.priority), cmp.Compare(a.served, b.served))
	})
	return list
}

// contenders returns how many of the streams have the highest priority among them.
func contenders(streams []*stream) int {
	if i := slices.IndexFunc(streams, func(s *stream) bool { return s.topic.priority != streams[0].topic.priority }); i >= 0 {
		return i
	}
	return len(streams)
}

// transfer sends one batch to each target partition that has records and room in the round.
func (r *runner) transfer(ctx context.Context) (progress bool, err error) {
	due := r.byUrgency((*stream).hasWork)
	if len(due) == 0 {
		return false, nil
	}
	turn, m := r.turn, r.newRoundSpace(contenders(due))
	sending, err := r.recoverFlights(ctx, &m)
	if err == nil && r.link.up {
		r.realignTargets(ctx)
		r.resolveOverlaps(ctx)
		var planned []*stream
		planned, err = r.plan(ctx, &m)
		sending = slices.DeleteFunc(append(sending, planned...), func(s *stream) bool { return s.flight == nil }) // see unalign
	}
	if err == nil && len(sending) > 0 && ctx.Err() == nil {
		err = r.send(ctx, sending, m.batchBytes)
	}
	r.reportRepeats()
	return r.turn != turn, err
}

// serve puts a stream behind the others of its priority, and marks the round as useful.
func (r *runner) serve(s *stream) {
	r.turn++
	s.served = r.turn
}

// recoverFlights settles the batches of earlier rounds, and returns those that must be sent again.
func (r *runner) recoverFlights(ctx context.Context, m *roundSpace) (sending []*stream, err error) {
	due := r.byUrgency(func(s *stream) bool { return s.flight != nil && !s.waiting() })
	r.describeTargets(ctx, due)
	for _, s := range due {
		if s.flight != nil {
			r.unalignRestored(s.topic)
		}
	}
	due = slices.DeleteFunc(due, func(s *stream) bool { return s.flight == nil })
	var uncertain []*delivery.Flight
	for _, s := range due {
		if f := s.flight; f.Stage == delivery.Uncertain && r.canExamine(ctx, s) {
			uncertain = append(uncertain, f)
		}
	}
	r.sender.Examine(ctx, uncertain)
	for _, s := range due {
		if s.flight.Stage == delivery.Uncertain {
			s.acquit()
		}
		ready := s.flight.Stage == delivery.Ready && m.left() && r.restore(ctx, s)
		if ready && (!s.trial.condemned() || !r.sender.Withdraw(s.flight, s.trial.cause)) {
			sending = append(sending, s)
			m.take(len(s.flight.Data))
		} else if err := r.settle(ctx, s); err != nil {
			return nil, err
		}
	}
	return sending, nil
}

// canExamine reports whether the target still has the partition of the stream's flight.
func (r *runner) canExamine(ctx context.Context, s *stream) bool {
	meta, err := r.locate(ctx, s.topic)
	abandoned := s.topic.target != targetName(r.env.Config, s.topic.name) && kafkaclient.Is(err, kerr.UnknownTopicOrPartition, kerr.TopicAuthorizationFailed)
	if r.direction == up && err == nil && meta.ID == s.topic.createdID && meta.ID != s.flight.TopicID {
		s.flight.Stage, abandoned = delivery.Ready, true // the new topic cannot have the batch
	}
	if abandoned || err == nil && int(s.partition) >= len(meta.Leaders) {
		s.flight.Err = nil
		r.sender.Drop(s.flight)
		return false
	}
	s.flight.Err = err
	return err == nil
}

// restore reports whether a Ready flight has its batch, which it builds again if necessary. It drops the
// flight if the source or the settings no longer give the same records.
func (r *runner) restore(ctx context.Context, s *stream) bool {
	f, want := s.flight, s.piece
	renamed := s.topic.target != targetName(r.env.Config, s.topic.name)
	if f.Data != nil && !renamed {
		return true
	}
	if !s.topic.gone && !renamed {
		if s.topic.meta == nil {
			r.sourceFailed(s, kerr.LeaderNotAvailable)
			return false
		}
		p, err := r.build(ctx, s, s.At, quota{bytes: math.MaxInt32, end: want.to.Offset, exact: true})
		switch {
		case err == nil && p.to.Same(want.to) && p.count == want.count:
			f.Data, p.data, s.piece = p.data, nil, p
			return true
		case err == nil && !p.full && p.to.Offset < min(want.to.Offset, s.Latest):
			err = kafkaclient.ErrOmitted
			fallthrough
		case err != nil && !errors.Is(err, kerr.OffsetOutOfRange):
			r.sourceFailed(s, err)
			return false
		}
	}
	r.sender.Drop(f)
	return false
}

// plan builds and plans new batches.
func (r *runner) plan(ctx context.Context, m *roundSpace) (planned []*stream, err error) {
	var picked []*stream
	var destinations []delivery.Destination
	taken := map[kafkaclient.Partition]bool{}
	for _, s := range r.streams {
		if s.flight != nil {
			taken[s.flight.Partition] = true
		}
	}
	built := r.gather(ctx, r.byUrgency(func(s *stream) bool { return s.flight == nil && s.hasWork() && s.readable() }), m, taken)
	r.forgetIdleTargets(built)
	r.describeTargets(ctx, slices.DeleteFunc(slices.Clone(built), func(s *stream) bool { return s.next.data == nil }))
	for _, s := range built {
		switch p := s.next; {
		case p == nil: // ordering the topic has discarded it
		case p.dead != nil:
			if err := r.deadLetter(ctx, s, p, *p.dead); err != nil {
				return nil, err
			}
		case p.data == nil:
			s.next = nil
			r.pass(s, p, task.Outcome{})
		case r.link.up && r.assign(ctx, s) && r.inTurn(ctx, s) && !taken[s.destination().Partition] && !r.mayExpire(ctx, s):
			taken[s.destination().Partition] = true
			picked, destinations = append(picked, s), append(destinations, s.destination())
		}
	}
	for i, err := range r.sender.Prepare(ctx, destinations) {
		s := picked[i]
		if err != nil {
			r.targetFailed(s, err)
			continue
		}
		s.piece, s.next = s.next, nil
		s.flight, s.piece.data = r.sender.Plan(destinations[i], s.piece.data, exclusive(r.env.Config)), nil
		r.touch(s)
		r.serve(s)
		planned = append(planned, s)
	}
	return planned, nil
}

// forgetIdleTargets makes an uplink check the topic IDs before a request that is too large to name
// them. Its batches would otherwise overtake the refill of a restored topic.
func (r *runner) forgetIdleTargets(built []*stream) {
	const idleTime = time.Second / 4
	records := 0
	for _, s := range built {
		records += s.next.count
	}
	for _, s := range built {
		if r.direction == up && records > delivery.IdentifiedCountMax && time.Since(s.topic.deliveredAt) > idleTime {
			r.target.Forget(s.topic.target)
		}
	}
}

// gather gives the most urgent streams a next piece, while the round has room, and returns them. It
// trims the pieces of all other streams, so that memory is bounded. It does not use the target.
func (r *runner) gather(ctx context.Context, candidates []*stream, m *roundSpace, taken map[kafkaclient.Partition]bool) (built []*stream) {
	claimed, kept, lowest := map[kafkaclient.Partition]bool{}, map[*stream]bool{}, math.MaxInt
	r.source.preferFetched(candidates)
	for _, s := range candidates {
		if !m.left() || s.topic.priority > lowest || ctx.Err() != nil {
			break
		}
		target := s.destination().Partition
		if s.partition >= 0 && (taken[target] || claimed[target]) || s.overlap.end > 0 || s.unaligned() || s.cursor().Offset >= s.turnEnd() {
			continue
		}
		if s.next == nil || s.next.from != s.cursor() {
			if s.stash == nil && len(built) > 0 && r.source.full() {
				continue
			}
			q := quota{bytes: min(m.batchBytes, m.bytes, cmp.Or(s.topic.bytesMax, math.MaxInt32)), count: cmp.Or(s.countMax, math.MaxInt32), end: s.end, stop: s.turnEnd()}
			var err error
			if s.next, err = r.build(ctx, s, s.cursor(), q); err != nil {
				r.sourceFailed(s, err)
				continue
			}
		}
		p := s.next
		if p.to == p.from { // the source returns nothing below its end, so leave the stream to a long poll
			s.end = p.to.Offset
			continue
		}
		if m.take(len(p.data)); p.dead != nil {
			m.take(len(p.dead.Record.Value) + len(p.dead.Batch))
		}
		if p.full {
			lowest = s.topic.priority
		}
		claimed[target], kept[s], built = true, true, append(built, s)
	}
	r.source.trim(r.streams, kept)
	return built
}

func (r *runner) build(ctx context.Context, s *stream, from reader.Position, q quota) (*piece, error) {
	t, c := s.topic, r.env.Config
	if t.route == nil {
		source, target := r.env.ClusterID, r.RemoteCluster
		if r.direction == down {
			source, target = target, source
		}
		t.route = newRoute(t.name, targetName(c, t.name), source, target, c.Bool("relay") || r.mirrors(t.name))
		if r.direction == down {
			t.route.former = r.Former
		}
	}
	if !t.learned.IsZero() && time.Since(t.learned) > lessonTime {
		t.bytesMax, t.window, t.guesses, t.learned = 0, nil, 0, time.Time{}
	}
	w := openWindow(r.env.Clock.Now().UnixMilli())
	if t.window != nil {
		w = t.window.after(time.Since(t.learned))
	}
	var err error
	if q.translation, err = r.newTranslation(ctx, t, !q.exact && q.visit == nil); err != nil {
		return nil, err
	}
	return r.builder.build(ctx, r.source, s, from, q, w)
}

// send stores the plans and sends their batches. While those travel, it builds the next ones.
func (r *runner) send(ctx context.Context, streams []*stream, requestBytes int) error {
	flights, bytes := make([]*delivery.Flight, len(streams)), 0
	for i, s := range streams {
		flights[i], bytes = s.flight, bytes+len(s.flight.Data)
		s.flight.ExtraTime = max(s.flight.ExtraTime, min(r.lastRound, extraTimeFor(len(s.flight.Data))))
	}
	if r.dirty || r.sender.PossiblyTwice != r.PossiblyTwice {
		if err := r.commit(ctx, bytes); err != nil {
			return err
		}
	}
	r.target.RequestBytes = requestBytes + 500
	var sending sync.WaitGroup
	var took time.Duration
	r.env.Go(&sending, func() {
		began := time.Now()
		r.sender.Send(ctx, flights)
		took = time.Since(began)
		if r.direction == down {
			_ = r.target.refresh(ctx, streams) // otherwise the epochs from before the request apply
		}
	})
	inRound := map[*stream]bool{}
	for _, s := range streams {
		inRound[s] = true
	}
	ahead := r.byUrgency(func(s *stream) bool { return s.readable() && s.behind() && (s.flight == nil || inRound[s]) })
	if m := r.newRoundSpace(contenders(ahead)); r.allowance() > bytes+m.bytes && !r.source.budget.lean() {
		r.gather(ctx, ahead, &m, nil)
	}
	sending.Wait()

	switch {
	case slices.ContainsFunc(flights, func(f *delivery.Flight) bool { return errors.Is(f.Err, kafkaclient.ErrStalled) }):
		r.requestBytes = max(r.requestBytes/2, requestBytesMin)
	case !slices.ContainsFunc(flights, func(f *delivery.Flight) bool { return f.Stage != delivery.Delivered }):
		requests := min((bytes+requestBytes-1)/requestBytes, r.target.Connections)
		r.requestBytes = resize(r.requestBytes, bytes/requests, took)
		r.ceiling.succeeded()
		r.lastRound = took.Truncate(2 * requestTime)
	}
	r.weigh(ctx, streams, took)
	for _, s := range streams {
		if err := r.settle(ctx, s); err != nil {
			return err
		}
	}
	for _, f := range flights {
		if f.Stage == delivery.Delivered {
			r.builder.encoder.Spare.Put(f.Data)
			f.Data = nil
		}
	}
	if r.shed(); r.source.budget.lean() {
		r.builder.release()
	}
	if bytes >= requestBytesFirst/2 { // a backlog
		r.garbage.Collect()
	}
	return nil
}

// shed frees the batches of failed flights beyond one round's worth. They can be built again.
func (r *runner) shed() {
	kept := 0
	for _, s := range r.streams {
		if s.flight != nil {
			if kept += len(s.flight.Data); kept > r.source.budget.roundBytes() {
				s.flight.Data = nil
			}
		}
	}
}
