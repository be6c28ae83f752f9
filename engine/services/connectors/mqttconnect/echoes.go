package mqttconnect

import (
	"hash/fnv"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	// An echo is given up after echoWait if the broker has been quiet for quietTime since then, and
	// otherwise after echoWaitMax, because a backlog may precede it.
	echoWait, echoWaitMax, quietTime = 30 * time.Second, 5 * time.Minute, time.Second
	// An echo is late once promptTime has passed since the broker acknowledged its message.
	promptTime = 2 * time.Second
	// echoWindow is half of the queue that Mosquitto keeps for a client by default. More echoes
	// could displace real messages there.
	echoWindow = 500
)

// verdict says what a message is that has arrived.
type verdict uint8

const (
	foreign verdict = iota
	echo
	// These equal a message whose echo is late, so the broker may have dropped that echo. A backlog
	// may explain the delay of probablyEcho. probablyForeign has followed a silence.
	probablyEcho
	probablyForeign
)

// echoes recognizes a bridge's own messages when the broker returns them. That happens in two ways:
//
//   - A broker with MQTT 3.1.1 that lacks Mosquitto's bridge flag returns each message that matches
//     a subscription.
//   - Every broker sends its retained messages for a new subscription, whoever has published them.
//
// Each message that is sent cancels one equal message that arrives. If that is another client's,
// the echo takes its place. But the broker may drop an echo, so a late match is in doubt, and
// expectations expire. The times are monotonic. It is safe for concurrent use.
type echoes struct {
	mu       sync.Mutex // protects the fields below; a leaf lock
	expected map[echoID]expectation
	live     int // the sum of the counts of those that are not retained
	// arrived is when the last message came, and quiet when one last ended a silence.
	arrived, quiet time.Duration
	// moved is when live last left zero, or an echo came. swept is the last search for expired
	// ones.
	moved, swept time.Duration
	// drained is when the backlog of a resumed session has ended, or will count as ended.
	drained time.Duration
	// newestEcho is the time of the newest message whose echo has come.
	newestEcho time.Duration
	// unacknowledged lists the expectations that have inFlight set.
	unacknowledged []echoID
}

type echoID struct {
	hash     uint64 // of the topic alone if retained is set
	retained bool
	// overdue separates echoes that were late when an equal message was sent.
	overdue bool
}

type expectation struct {
	count int
	// sent is the time of the latest message, and then that of its acknowledgement.
	sent     time.Duration
	inFlight bool
	// content is the hash of a retained message.
	content uint64
}

func hashOf(m *mqttclient.Message) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(append([]byte(m.Topic), 0)) // a hash cannot fail
	_, _ = h.Write(m.Payload)
	return h.Sum64()
}

func retainedID(topic string) echoID {
	return echoID{hash: hashOf(&mqttclient.Message{Topic: topic}), retained: true}
}

// makeSpace removes expired expectations, and reports whether the given one fits. If it does not,
// the echo is delivered, and goes no further. The caller holds the mutex.
func (e *echoes) makeSpace(id echoID, now time.Duration) bool {
	if e.expected == nil {
		e.expected = map[echoID]expectation{}
	}
	if now-e.swept >= echoWait {
		e.swept = now
		for other := range e.expected {
			e.expire(other, now)
		}
	}
	e.expire(id, now)
	_, found := e.expected[id]
	return found || len(e.expected) < limits.MQTTRetainedMax
}

// expectRetained announces that a new subscription will return a retained message. The broker keeps
// only the last one of each topic.
func (e *echoes) expectRetained(m *mqttclient.Message, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if id := retainedID(m.Topic); e.makeSpace(id, now) {
		e.expected[id] = expectation{count: 1, sent: now, content: hashOf(m)}
	}
}

// expect announces an echo, before its message is sent.
func (e *echoes) expect(id echoID, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.makeSpace(id, now) {
		return
	}
	x, found := e.expected[id]
	if e.live == 0 {
		e.moved = now
	}
	if found && e.isLate(x, now) {
		overdue := echoID{hash: id.hash, overdue: true}
		e.expected[overdue], x.count = expectation{count: e.expected[overdue].count + x.count, sent: x.sent}, 0
	}
	if !x.inFlight {
		e.unacknowledged = append(e.unacknowledged, id)
	}
	e.expected[id], e.live = expectation{count: x.count + 1, sent: now, inFlight: true}, e.live+1
}

// acknowledged reports that the broker has all messages so far, so their echoes are due.
func (e *echoes) acknowledged(now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range e.unacknowledged {
		if x, found := e.expected[id]; found {
			e.expected[id] = expectation{count: x.count, sent: now}
		}
	}
	e.unacknowledged = e.unacknowledged[:0]
}

// isLate excuses an echo while those before it are still arriving.
func (e *echoes) isLate(x expectation, now time.Duration) bool {
	queued := x.sent >= e.newestEcho && now-e.moved < quietTime
	return !x.inFlight && !queued && now-max(x.sent, e.drained) >= promptTime
}

// classify matches a message that has arrived with the expected echoes.
func (e *echoes) classify(m *mqttclient.Message, now time.Duration) verdict {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now-e.arrived >= quietTime {
		e.quiet, e.drained = now, min(e.drained, e.arrived+promptTime)
	}
	if e.arrived = now; len(e.expected) == 0 {
		return foreign
	}
	hash, retained := hashOf(m), retainedID(m.Topic)
	if m.Retain && e.expected[retained].content != hash { // another client has replaced the message
		delete(e.expected, retained)
	}
	for _, id := range [...]echoID{retained, {hash: hash}, {hash: hash, overdue: true}} {
		e.expire(id, now)
		if _, found := e.expected[id]; found && (m.Retain || !id.retained) {
			return e.take(id, now)
		}
	}
	return foreign
}

func (e *echoes) take(id echoID, now time.Duration) verdict {
	x := e.expected[id]
	late := !id.retained && e.isLate(x, now)
	e.remove(id, 1)
	if e.moved = now; x.count == 1 && !id.retained {
		e.newestEcho = max(e.newestEcho, x.sent)
	}
	switch {
	case !late:
		return echo
	case e.quiet-max(x.sent, e.drained) >= promptTime:
		return probablyForeign
	}
	return probablyEcho
}

func (e *echoes) expire(id echoID, now time.Duration) {
	if x, found := e.expected[id]; found && (e.quiet-x.sent >= echoWait || now-x.sent >= echoWaitMax) {
		e.remove(id, x.count)
	}
}

func (e *echoes) remove(id echoID, n int) {
	x := e.expected[id]
	if !id.retained {
		e.live -= n
	}
	if x.count -= n; x.count == 0 {
		delete(e.expected, id)
	} else {
		e.expected[id] = x
	}
}

// silence returns the time since the connection's latest message.
func (e *echoes) silence(now time.Duration) time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	return now - e.arrived
}

// crowded reports whether the sender should wait for echoes. It need not if none are coming.
func (e *echoes) crowded(now time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.live >= echoWindow && now-e.moved < quietTime
}

// suspend returns the counts of the echoes that a broker's session may still hold, and forgets all.
func (e *echoes) suspend(now time.Duration) map[uint64]int {
	e.mu.Lock()
	defer e.mu.Unlock()
	counts := map[uint64]int{}
	for id, x := range e.expected {
		if !id.retained && now-x.sent < echoWaitMax && len(counts) < limits.MQTTInFlightMax {
			counts[id.hash] += x.count
		}
	}
	e.expected, e.unacknowledged, e.live = nil, nil, 0
	return counts
}

// resume expects the result of suspend on a new connection.
func (e *echoes) resume(counts map[uint64]int, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expected, e.live, e.moved = map[echoID]expectation{}, 0, now
	e.arrived, e.drained = now, now+echoWait
	for hash, count := range counts {
		e.expected[echoID{hash: hash}], e.live = expectation{count: count, sent: now}, e.live+count
	}
}
