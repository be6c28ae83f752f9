package mqttconnect

import (
	"hash/fnv"
	"sync"
	"time"

	"cairn/engine/internal/services/mqttconnect/mqttclient"
	"cairn/engine/limits"
)

const (
	// An echo is given up after echoWait if the broker has been quiet for quietTime since then, and
	// otherwise after echoWaitMax, because a backlog may precede it.
	echoWait, echoWaitMax, quietTime = 30 * time.Second, 5 * time.Minute, time.Second
	// echoWindow is half of the queue that Mosquitto keeps for a client by default. More echoes
	// could displace real messages there.
	echoWindow = 500
)

// echoes recognizes a bridge's own messages when the broker returns them. That happens in two ways:
//
//   - A broker with MQTT 3.1.1 that lacks Mosquitto's bridge flag returns each message that matches
//     a subscription.
//   - Every broker sends its retained messages for a new subscription, whoever has published them.
//
// Each message that is sent cancels one equal message that arrives. If that is another client's,
// the echo takes its place. An echo that the broker drops must not cancel a message much later, so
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
}

type echoID struct {
	hash     uint64
	retained bool
}

type expectation struct {
	count int
	sent  time.Duration
}

func hashOf(m *mqttclient.Message) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(append([]byte(m.Topic), 0)) // a hash cannot fail
	_, _ = h.Write(m.Payload)
	return h.Sum64()
}

// expect announces an echo, before its message is sent.
func (e *echoes) expect(id echoID, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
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
	x, found := e.expected[id]
	if !found && len(e.expected) >= limits.MQTTRetainedMax {
		return // the echo is delivered, and goes no further
	}
	if id.retained { // the broker keeps only one
		e.expected[id] = expectation{1, now}
		return
	}
	if e.live == 0 {
		e.moved = now
	}
	e.expected[id], e.live = expectation{x.count + 1, now}, e.live+1
}

// cancels reports whether a message that has arrived is an echo.
func (e *echoes) cancels(m *mqttclient.Message, now time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now-e.arrived >= quietTime {
		e.quiet = now
	}
	if e.arrived = now; len(e.expected) == 0 {
		return false
	}
	hash := hashOf(m)
	return (m.Retain && e.take(echoID{hash, true}, now)) || e.take(echoID{hash, false}, now)
}

func (e *echoes) take(id echoID, now time.Duration) bool {
	e.expire(id, now)
	_, found := e.expected[id]
	if found {
		e.remove(id, 1)
		e.moved = now
	}
	return found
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
			counts[id.hash] = x.count
		}
	}
	e.expected, e.live = nil, 0
	return counts
}

// resume expects the result of suspend on a new connection.
func (e *echoes) resume(counts map[uint64]int, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expected, e.live, e.moved = map[echoID]expectation{}, 0, now
	for hash, count := range counts {
		e.expected[echoID{hash: hash}], e.live = expectation{count, now}, e.live+count
	}
}
