package fetcher

import (
	"errors"
	"maps"
	"slices"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

type kind uint8

const (
	msgFollow kind = iota
	msgRegistered
	msgDurableOffset
	msgResponse
	msgCopied
)

type message struct {
	kind        kind
	inSync      bool
	leader      int32
	brokerEpoch int64
	replica     *replica.Replica
	lane        lane
	round       int
	responses   []Response
	err         error
	copied      *replica.CopyRequest
	part        *part
}

// owner holds the state of a Fetcher. A single goroutine runs its Step method.
type owner struct {
	cfg         Config
	deps        Deps
	post        func(message)
	now         time.Duration
	brokerEpoch int64
	parts       map[*replica.Replica]*part
	sources     map[lane]*source
	reportQueue []*part // partitions whose durable offset may have changed
	// unconfirmed lists the partitions whose last report of the flushed offset may not have reached
	// the leader or had no effect. They are checked again at reportAt.
	unconfirmed []*part
	reportAt    time.Duration // when to recheck the unconfirmed reports; 0 for never
	throttle    replica.Throttle
	bytes       *observe.Counter
	failures    observe.LogLimiter // rate-limits error logs: a full disk fails every partition repeatedly
}

func newOwner(cfg Config, deps Deps) *owner {
	return &owner{
		cfg: cfg, deps: deps, parts: map[*replica.Replica]*part{}, sources: map[lane]*source{},
		bytes: deps.Observer.Metrics.Counter("cairn_replication_received_bytes_total"),
	}
}

// Step processes a batch of messages, reports durable offsets, and sends the fetch requests that
// are due.
func (o *owner) Step(now clock.Now, batch []message) time.Duration {
	o.now = now.Mono
	for i := range batch {
		m := &batch[i]
		switch m.kind {
		case msgFollow:
			o.follow(m.replica, m.leader, m.inSync)
		case msgRegistered:
			o.registered(m.brokerEpoch)
		case msgDurableOffset:
			if p := o.parts[m.replica]; p != nil {
				o.queueReport(p)
			}
		case msgResponse:
			o.onResponse(m.lane, m.round, m.responses, m.err)
		case msgCopied:
			o.copied(m.part, m.copied)
		}
	}
	wake := o.report()
	for _, s := range o.inOrder() {
		if at := o.fetch(s); at > 0 && (wake == 0 || at < wake) {
			wake = at
		}
	}
	return wake
}

// inOrder returns the fetch sessions in a fixed order, so that simulations are deterministic.
func (o *owner) inOrder() []*source {
	return slices.SortedFunc(maps.Values(o.sources), func(a, b *source) int { return compareLanes(a.lane, b.lane) })
}

func (o *owner) follow(r *replica.Replica, leader int32, inSync bool) {
	p, from := o.parts[r], lane{leader, !inSync}
	// A fetch session serves one leader, and either the replicas in the ISR or those outside it. So
	// if the leader or this replica's ISR membership has changed, the partition moves to another
	// session. Responses in flight in the old session no longer apply to the partition.
	if p != nil && p.source.lane != from {
		o.leave(p)
		p = nil
	}
	if leader == NoLeader || leader == o.cfg.BrokerID {
		return
	}
	if p == nil {
		s := o.sources[from]
		if s == nil {
			s = &source{lane: from, whole: true}
			o.sources[from] = s
		}
		p = &part{key: keyOf(r), replica: r, source: s, since: s.sent + 1}
		i, there := s.find(p.key)
		if there { // an earlier replica of the same partition, which is closed or about to be
			delete(o.parts, s.order[i].replica)
			s.exclude(s.order[i])
			s.order[i] = p
		} else {
			s.order = slices.Insert(s.order, i, p)
		}
		o.parts[r] = p
	}
	p.inSync, p.retryAt = inSync, 0
	p.source.change(p)
	o.queueReport(p)
}

// queueReport schedules a check of whether the partition's flushed offset must be reported to its
// leader.
func (o *owner) queueReport(p *part) {
	if !p.queued {
		p.queued = true
		o.reportQueue = append(o.reportQueue, p)
	}
}

// leave stops replicating a partition. Fetch requests in flight, and responses being applied, run
// to completion.
func (o *owner) leave(p *part) {
	delete(o.parts, p.replica)
	p.source.exclude(p)
	if i, there := p.source.find(p.key); there && p.source.order[i] == p {
		p.source.order = slices.Delete(p.source.order, i, i+1)
	}
	o.drop(p.source)
}

// drop removes a fetch session if it has no partitions and nothing in flight.
func (o *owner) drop(s *source) {
	if len(s.order) == 0 && s.sent == s.received && s.copying == 0 && o.sources[s.lane] == s {
		delete(o.sources, s.lane)
	}
}

// registered sets this broker's epoch, which is 0 while the cluster considers the broker offline.
// The epoch is included when flushed offsets are reported to leaders.
//
// After the epoch changes, each partition must complete a new fetch before it reports its flushed
// offset again. The reason is DeleteRecords, which does not wait for offline brokers: a leader's
// log start offset may have advanced without this follower noticing. The fetch brings the current
// log start offset before a report can put the follower back in the ISR. Watching the leader epochs
// would not be enough, because they need not change while a follower is offline.
func (o *owner) registered(epoch int64) {
	if epoch == o.brokerEpoch {
		return
	}
	o.brokerEpoch = epoch
	if epoch == 0 {
		return // nothing is reported while unregistered
	}
	for _, s := range o.inOrder() {
		for _, p := range s.order {
			p.fetched, p.since = false, s.sent+1
			s.exclude(p)
			s.change(p)
		}
	}
}

// retriesTogether sets the window within which partition retries are combined into one request: the
// window is Config.Backoff / retriesTogether.
const retriesTogether = 8

// fetch sends the next request of a fetch session if one is due. A request is due when the last
// response has been applied, or when a partition that is not in the request in flight becomes
// ready. fetch returns the time of the next retry, or 0.
func (o *owner) fetch(s *source) (wake time.Duration) {
	on := s.sent - s.received
	switch {
	case on > 1 || on == 0 && s.copying > 0:
		return 0
	case len(s.order) == 0:
		o.drop(s)
		return 0
	case s.retryAt > o.now:
		return s.retryAt
	}
	s.retryDue(o.now, o.cfg.Backoff/retriesTogether)
	q := Request{BytesMax: o.cfg.BytesMax, Behind: s.behind}
	o.include(s, &q)
	if s.included == 0 || on == 1 && len(q.Parts) == 0 {
		return s.retryPartAt
	}
	if q.Wait = o.cfg.WaitMax; s.pending > 0 {
		q.Wait = min(q.Wait, o.cfg.WaitPending)
	}
	q.Whole, s.whole = s.whole, false
	if !q.Whole {
		q.Gone = s.gone
	}
	s.gone = nil
	s.sent++
	from, round, post := s.lane, s.sent, o.post
	o.deps.Leaders.Fetch(from.broker, q, func(responses []Response, err error) {
		post(message{kind: msgResponse, lane: from, round: round, responses: responses, err: err})
	})
	return s.retryPartAt
}

// include examines the partitions that have changed, and adds to the request q those that are new
// to the fetch session or whose position has moved.
func (o *owner) include(s *source, q *Request) {
	if s.whole {
		for _, p := range s.order {
			s.exclude(p)
			s.change(p)
		}
	}
	throttled := s.throttled
	s.throttled = nil
	for _, p := range throttled {
		s.change(p)
	}
	slices.SortFunc(s.changed, func(a, b *part) int { return a.key.Compare(b.key) })
	for _, p := range s.changed {
		p.changed = false
		if o.parts[p.replica] != p || p.source != s {
			continue // the partition has left this fetch session
		}
		v := p.replica.View()
		switch {
		case p.copying && !p.moves:
			// The replica is still applying a response, but one without records, so its fetch
			// offset will not change. Leave the partition as it is: adding it to the session again
			// would trigger another such response, in an endless loop.
			continue
		case p.copying || v.Err != nil:
			s.exclude(p) // added again once the response is applied; package topics handles a failed replica
			continue
		case v.Leader: // the replica has not yet processed the end of its leadership
			p.retryAt = max(p.retryAt, o.now+o.cfg.Backoff)
		}
		if rate, ok := o.throttled(p); ok && p.retryAt <= o.now {
			if left, wait := o.throttle.Left(o.now, rate); left <= 0 {
				p.retryAt = o.now + wait
			} else {
				s.throttled = append(s.throttled, p)
				q.BytesMax = min(q.BytesMax, max(left, throttledBytesMin))
			}
		}
		if p.retryAt > o.now {
			s.exclude(p)
			s.retry(p, p.retryAt)
			continue
		}
		at, known := v.Position(), p.included
		if known = known && at == p.position; !known {
			q.Parts = append(q.Parts, Part{p.key.Topic, p.key.Partition, at, v.LeadStart})
		}
		s.include(p, at, v.HighWatermark < v.End)
	}
	clear(s.changed)
	s.changed = s.changed[:0]
}

// onResponse passes a fetch response on to the replicas.
func (o *owner) onResponse(from lane, round int, responses []Response, err error) {
	s := o.sources[from]
	if s == nil || round <= s.received {
		return
	}
	s.received = round
	if err != nil {
		s.retryAt, s.whole = o.now+o.cfg.Backoff, true
		o.deps.Observer.Log.Debug("replica fetch failed", "broker", from.broker, "error", err)
		o.drop(s)
		return
	}
	for i := range responses {
		a := &responses[i]
		at, there := s.find(Key{a.Topic, a.Partition})
		if !there {
			continue
		}
		p := s.order[at]
		if p.copying {
			p.missed = true
			continue
		}
		if a.Err == nil {
			p.round = round
			o.copy(p, a)
			continue
		}
		p.retryAt = o.now + o.cfg.Backoff
		s.change(p)
		o.deps.Observer.Log.Debug("leader rejected the replica fetch of a partition", "broker", from.broker, "topic", p.replica.TopicPartition().Topic,
			"partition", a.Partition, "error", a.Err)
	}
	o.drop(s)
}

func (o *owner) copy(p *part, a *Response) {
	p.copying, p.moves = true, len(a.Batches) > 0 || a.Diverging != nil || a.Beyond
	p.source.copying++
	p.source.change(p)
	o.bytes.Add(len(a.Batches))
	if rate, ok := o.throttled(p); ok {
		o.throttle.Took(o.now, rate, len(a.Batches))
	}
	post, release := o.post, a.Release
	q := &replica.CopyRequest{From: a.Position, FetchResponse: a.FetchResponse, Batches: a.Batches, Behind: p.source.behind}
	if p.round >= p.since {
		q.BrokerEpoch = o.brokerEpoch
	}
	q.Done = func(c *replica.CopyRequest) {
		if c.Batches = nil; release != nil {
			release()
		}
		post(message{kind: msgCopied, part: p, copied: c})
	}
	p.replica.Copy(q)
}

// throttled returns the rate limit of a partition, if it has one
// (ReplicaFetcherThread.shouldFollowerThrottle).
func (o *owner) throttled(p *part) (rate int64, ok bool) {
	if o.deps.Throttled == nil || p.inSync {
		return 0, false
	}
	return o.deps.Throttled(p.replica.TopicPartition().Topic, p.key.Partition)
}

// copied handles the result of applying a fetch response to a replica.
func (o *owner) copied(p *part, c *replica.CopyRequest) {
	p.copying = false
	p.source.copying--
	if p.missed || c.Stale { // a response was dropped: re-add the partition so that the leader resends it
		p.missed = false
		p.source.exclude(p)
	}
	p.source.change(p)
	tp := p.replica.TopicPartition()
	switch {
	case c.Err == nil && !c.Stale && !p.fetched && p.round >= p.since:
		p.fetched = true
		o.queueReport(p)
	case c.Err == nil:
	// The leader changed or the replica was closed. Package topics will call Follow with the new
	// state.
	case errors.Is(c.Err, partition.ErrFenced), errors.Is(c.Err, replica.ErrClosed):
		p.retryAt = o.now + o.cfg.Backoff
	// Package topics causes an election, or sets the records aside.
	case errors.Is(c.Err, partition.ErrDiverged):
		p.retryAt = o.now + 2*o.cfg.Backoff
	// The replica missed tombstones. Package topics will empty it, and it is then copied again.
	case errors.Is(c.Err, partition.ErrOutdated):
		p.retryAt = o.now + 5*o.cfg.Backoff
	default:
		p.retryAt = o.now + 5*o.cfg.Backoff
		kind := tp.String()
		if errors.Is(c.Err, seglog.ErrFull) {
			kind = "full"
		}
		if times, due := o.failures.Due(kind, o.now); due {
			o.deps.Observer.Log.Error("follower cannot append fetched records", "topic", tp.Topic, "partition", tp.Partition, "error", c.Err, "times", times)
		}
	}
	o.drop(p.source)
}

// reportsMin is the minimum number of times that a follower reports its flushed offset to the
// leader after the leader epoch or the broker epoch has changed. The reports are sent at doubling
// intervals, over 15 s with the default ReportInterval.
//
// Reports are not acknowledged; a follower sees their effect only when the high watermark advances.
// On an idle partition, a lost report would thus go unnoticed, and the leader would consider the
// follower to be lagging.
const reportsMin = 5

// report tells the leaders how far this follower has flushed, for the partitions where that offset
// has changed. It also periodically repeats reports that had no visible effect: a report may have
// been lost, or the leader may not yet have known this broker's epoch. The result is the time of
// the next repetition, or 0.
func (o *owner) report() time.Duration {
	candidates := o.reportQueue
	o.reportQueue = nil
	if o.reportAt > 0 && o.now >= o.reportAt {
		for _, p := range o.unconfirmed {
			if p.unconfirmed = false; !p.queued {
				candidates = append(candidates, p)
			}
		}
		o.unconfirmed, o.reportAt = nil, 0
	}
	byBroker := map[int32][]DurableOffset{}
	for _, p := range candidates {
		p.queued = false
		if o.parts[p.replica] != p {
			continue
		}
		v := p.replica.View()
		if v.DurableOffset < 0 || v.Err != nil || o.brokerEpoch == 0 || !p.fetched {
			continue
		}
		durable := DurableOffset{p.key.Topic, p.key.Partition, partition.Member{Broker: o.cfg.BrokerID, Epoch: o.brokerEpoch}, v.LeaderEpoch, v.DurableOffset}
		if durable.Epoch != p.reported.Epoch || durable.Member != p.reported.Member {
			p.reports = 0
		}
		unconfirmed, pause := !p.inSync || v.HighWatermark < v.DurableOffset, o.cfg.ReportInterval
		if !unconfirmed && p.reports > 0 {
			pause <<= min(p.reports, reportsMin) - 1
		}
		if durable != p.reported || (unconfirmed || p.reports < reportsMin) && o.now-p.reportedAt >= pause {
			byBroker[p.source.broker] = append(byBroker[p.source.broker], durable)
			p.reported, p.reportedAt, p.reports = durable, o.now, p.reports+1
		}
		if (unconfirmed || p.reports < reportsMin) && !p.unconfirmed {
			p.unconfirmed = true
			o.unconfirmed = append(o.unconfirmed, p)
		}
	}
	if len(o.unconfirmed) > 0 && o.reportAt == 0 {
		o.reportAt = o.now + o.cfg.ReportInterval
	}
	for _, broker := range slices.Sorted(maps.Keys(byBroker)) {
		list := byBroker[broker]
		slices.SortFunc(list, func(a, b DurableOffset) int {
			return Key{a.Topic, a.Partition}.Compare(Key{b.Topic, b.Partition})
		})
		o.deps.Leaders.ReportDurable(broker, list)
	}
	return o.reportAt
}
