package kafkaserver

import (
	"context"
	"crypto/x509"
	"errors"
	"math"
	"net"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/quota"
	"cairn/engine/broker/controller"
	"cairn/platform/clock"
	"cairn/platform/listen"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// As in Kafka, each broker measures client usage against the quotas independently (package quota).
// A client that exceeds a quota gets a throttle time in the response. Clients are expected to wait
// that long, and the server reads no further requests of that kind from the connection in the
// meantime.

// quotas measures client usage.
type quotas struct {
	meter  quota.Meter
	waited [5]*observe.Counter // how often clients were throttled, by quota kind
}

func (q *quotas) measure(m *observe.Metrics) {
	for k := range q.waited {
		q.waited[k] = m.Counter("cairn_kafka_throttled_total", "quota", quota.Names[k])
	}
}

// allowance caches the quotas that apply to a connection's client.
type allowance struct {
	all    quota.Set
	who    *auth.Client // nil before authentication
	client string
	limits [4]quota.Limit
}

// limit returns the client's quota of kind k.
func (c *conn) limit(k quota.Kind, clientID string) quota.Limit {
	all := c.server.deps.Catalog.Current().Quotas
	if all.Len() == 0 || c.isPeer() || c.listener == localListener {
		return quota.Limit{}
	}
	a, who := c.login.use.Load(), c.login.who.Load()
	if a == nil || a.who != who || a.client != clientID || !a.all.Same(all) {
		user := "ANONYMOUS"
		if who != nil {
			user = who.Name
		}
		a = &allowance{all: all, who: who, client: clientID}
		for kind := range a.limits {
			a.limits[kind] = all.For(quota.Kind(kind), user, clientID)
		}
		c.login.use.Store(a)
	}
	return a.limits[k]
}

const (
	// requestWaitMax is the maximum throttle time for the request (CPU time) quota
	// (ClientRequestQuotaManager.maxThrottleTimeMs).
	requestWaitMax = time.Second
	// requestPause is added to the throttle time of the request (CPU time) quota. The longer pause
	// lets the client's next requests be served in a burst. If they were served one at a time, each
	// would wake an idle CPU, which costs several times as much as the request itself.
	requestPause = 250 * time.Millisecond
)

// throttleTime returns how long the client must wait because of its quota of kind k.
func (c *conn) throttleTime(k quota.Kind, clientID string) time.Duration {
	l := c.limit(k, clientID)
	if l.Rate == 0 {
		return 0
	}
	wait := c.server.quotas.meter.Wait(l, c.server.deps.Clock.Now().Mono)
	if k == quota.Request && wait > 0 {
		wait = min(wait+requestPause, requestWaitMax)
	}
	return wait
}

// awaitThrottle blocks until the client's quotas allow another request for the given API.
func (c *conn) awaitThrottle(a *api) error {
	wait := c.throttleTime(quota.Request, c.clientID)
	switch a.key {
	case 0:
		wait = max(wait, c.throttleTime(quota.Produce, c.clientID))
	case 1:
		wait = max(wait, c.throttleTime(quota.Fetch, c.clientID))
	}
	if wait == 0 {
		return nil
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
}

// errConnectionRate closes a connection from an IP address that has exceeded its connection rate
// quota.
var errConnectionRate = errors.New("the client's IP address has exceeded its connection rate quota")

// limitConnectionRate wraps a handshake so that each new connection is first charged to its IP
// address's quota, before any expensive work. A connection over the quota is delayed and then
// closed, so that the client does not reconnect immediately
// (ConnectionQuotas.recordIpConnectionMaybeThrottle).
func (s *Server) limitConnectionRate(next listen.Handshake) listen.Handshake {
	return func(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) {
		if l := s.deps.Catalog.Current().Quotas.ForAddress(addrOf(c.RemoteAddr())); l.Rate != 0 {
			now := s.deps.Clock.Now().Mono
			if wait := s.quotas.meter.Wait(l, now); wait > 0 {
				s.quotas.waited[quota.Connections].Inc()
				select {
				case <-time.After(min(wait, connectionWaitMax)):
				case <-ctx.Done():
				}
				return nil, nil, errConnectionRate
			}
			s.quotas.meter.Charge(l, 1, now)
		}
		if next == nil {
			return c, nil, nil
		}
		return next(ctx, c)
	}
}

// connectionWaitMax limits how long a connection over the connection rate quota is delayed before
// it is closed. The delay must be short, because the connection counts towards the connection limit
// meanwhile.
const connectionWaitMax = time.Second

// recordUsage charges amount to the client's quota of kind k, and sets the response's throttle
// time. It must be called before responding.
func (r *request) recordUsage(k quota.Kind, amount float64) {
	l := r.conn.limit(k, r.clientID)
	if l.Rate == 0 {
		return
	}
	s := r.conn.server
	if wait := s.quotas.meter.Charge(l, amount, s.deps.Clock.Now().Mono); wait > 0 {
		s.quotas.waited[k].Inc()
		r.throttle = max(r.throttle, wait)
	}
}

// cpuTimer measures the CPU time spent for a client that has a request quota. For a client without
// such a quota, the zero cpuTimer is used and measures nothing.
type cpuTimer struct {
	limit         quota.Limit
	began, thread time.Duration
}

// begin starts measuring CPU time for the client.
func (c *conn) begin(clientID string) cpuTimer {
	l := c.limit(quota.Request, clientID)
	if l.Rate == 0 {
		return cpuTimer{}
	}
	return cpuTimer{limit: l, began: c.server.deps.Clock.Now().Mono, thread: clock.Thread()}
}

// took returns the CPU time used since the timer was started, and the current time. It reads the
// thread's CPU clock, because elapsed time overstates the work on a busy machine. That reading is
// meaningless if the goroutine has moved to another thread. If the reading is implausible, took
// returns the elapsed time instead, capped at the argument unknown.
func (s *cpuTimer) took(c clock.Clock, unknown time.Duration) (worked, now time.Duration) {
	worked = clock.Thread() - s.thread
	now = c.Now().Mono
	if passed := now - s.began; worked < 0 || worked > passed {
		worked = min(passed, unknown)
	}
	return worked, now
}

// chargeHandler charges the CPU time of a request's handler to the client's request quota.
func (c *conn) chargeHandler(s cpuTimer) {
	if s.limit.Rate != 0 {
		worked, now := s.took(c.server.deps.Clock, time.Hour)
		c.charge(s.limit, worked, now)
	}
}

// chargeIO charges the CPU time for network I/O to the client's request quota, as Kafka does
// (KIP-124). Only sending the responses is timed. Reading the requests cannot be timed, because it
// includes waiting for the client, so its cost is estimated from the send time.
func (c *conn) chargeIO(s cpuTimer, bytes int64) {
	if s.limit.Rate != 0 {
		usual := sendUsual + time.Duration(bytes)*sendUsualByte
		worked, now := s.took(c.server.deps.Clock, usual)
		c.charge(s.limit, min(worked, 10*usual)*ioTenths/10, now)
	}
}

const (
	// Estimates of the CPU time to send a response: a fixed cost, and a cost per byte. chargeIO
	// caps its measurement at ten times the estimate, because a higher value means that the thread
	// ran other goroutines while this one waited for a slow client.
	sendUsual     = 100 * time.Microsecond
	sendUsualByte = time.Nanosecond
	// ioTenths, divided by 10, is the ratio between the CPU time of a whole exchange (waking up,
	// reading the request and sending the response) and the CPU time of sending alone, which is the
	// only part that is measured. It is calibrated against the whole process's CPU usage in
	// test/suites/access. The true ratio depends on the host's cost of system calls and wakeups, and lies
	// between 2.3 and 2.9 on the hosts measured.
	ioTenths = 25
)

func (c *conn) charge(l quota.Limit, took, now time.Duration) {
	if c.server.quotas.meter.Charge(l, took.Seconds()*100, now) > 0 {
		c.server.quotas.waited[quota.Request].Inc()
	}
}

// throttleMillis returns the response's throttle time: the longer of this request's own throttle
// time and that of the client's request quota.
func (r *request) throttleMillis() int32 {
	wait := max(r.throttle, r.conn.throttleTime(quota.Request, r.clientID))
	return int32(min(max(wait.Milliseconds(), 0), math.MaxInt32))
}

// The first request versions in which clients understand the controller mutation quota (KIP-599).
// From these versions on, a request over the quota is rejected, and the client retries it. With
// older versions, the request is served and the client is throttled afterwards.
const (
	createTopicsStrict     = 6
	deleteTopicsStrict     = 5
	createPartitionsStrict = 3
)

// chargeMutation charges created or deleted partitions to the client's mutation quota. It returns
// an error if the request must be rejected.
func (r *request) chargeMutation(partitions int, strictFrom int16) *controller.Error {
	wait := r.conn.throttleTime(quota.Mutation, r.clientID)
	if wait > 0 && r.version >= strictFrom {
		r.conn.server.quotas.waited[quota.Mutation].Inc()
		r.throttle = max(r.throttle, wait)
		return &controller.Error{Kind: kerr.ThrottlingQuotaExceeded, Message: kerr.ThrottlingQuotaExceeded.Description}
	}
	was := r.throttle
	if r.recordUsage(quota.Mutation, float64(partitions)); r.version >= strictFrom {
		r.throttle = was // do not throttle this response; the next mutation is rejected instead
	}
	return nil
}

func (r *request) createTopics(req controller.CreateTopics, done func([]controller.CreatedTopic)) {
	partitions := 0
	for _, t := range req.Topics {
		partitions += max(int(t.Partitions), len(t.Assignments), 1)
	}
	if err := r.chargeMutation(partitions, createTopicsStrict); err != nil && !req.ValidateOnly {
		var refused []controller.CreatedTopic
		for _, t := range req.Topics {
			refused = append(refused, controller.CreatedTopic{Name: t.Name, Err: err})
		}
		done(refused)
		return
	}
	r.conn.server.deps.Controller.CreateTopics(req, done)
}

func (r *request) deleteTopics(req controller.DeleteTopics, done func([]controller.DeletedTopic)) {
	partitions, snap := 0, r.conn.server.deps.Catalog.Current()
	for _, t := range req.Topics {
		if found, _ := findTopic(snap, orEmpty(t.Name), t.ID, t.Name == nil); found != nil {
			partitions += len(found.Partitions)
		}
	}
	if err := r.chargeMutation(partitions, deleteTopicsStrict); err != nil {
		var refused []controller.DeletedTopic
		for _, t := range req.Topics {
			refused = append(refused, controller.DeletedTopic{Name: t.Name, ID: t.ID, Err: err})
		}
		done(refused)
		return
	}
	r.conn.server.deps.Controller.DeleteTopics(req, done)
}

func (r *request) createPartitions(req controller.CreatePartitions, done func([]controller.TopicResult)) {
	partitions, snap := 0, r.conn.server.deps.Catalog.Current()
	for _, t := range req.Topics {
		if found := snap.Topic(t.Topic); found != nil {
			partitions += max(int(t.Count)-len(found.Partitions), 0)
		}
	}
	if err := r.chargeMutation(partitions, createPartitionsStrict); err != nil && !req.ValidateOnly {
		var refused []controller.TopicResult
		for _, t := range req.Topics {
			refused = append(refused, controller.TopicResult{Topic: t.Topic, Err: err})
		}
		done(refused)
		return
	}
	r.conn.server.deps.Controller.CreatePartitions(req, done)
}
