package mqttconnect

import (
	"context"
	"maps"
	"sync"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/base/limits"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
	"cairn/engine/services/mqtt/server"
)

// Both sides of a bridge published a retained message on one topic at the same time, so the brokers
// probably retain different values. Publish the right value again. Grade: bad.
const codeRetainedCrossed task.Code = "mqtt-retained-crossed"

// crossingGrace is how long a later message may make the brokers agree again without a finding.
const crossingGrace = 5 * time.Second

// crossings finds the two-way topics on which each broker retains the other's message:
//
//  1. The remote broker retains what the bridge has sent, unless a retained message follows the
//     acknowledgement. The order on the wire decides, because a response can overtake the
//     acknowledgement among the bridge's goroutines.
//  2. The bridge's queue also has the imported messages, so it shows what the built-in server retains.
//
// Topics have their local names, and times are monotonic. It is safe for concurrent use.
type crossings struct {
	mu     sync.Mutex // protects the fields below; a leaf lock
	client *mqttclient.Client
	// remote has the sent messages that the remote broker still retains, by the hash of their topic.
	remote map[uint64]sentValue
	// since has the keys of remote for which the built-in server retains another, imported value.
	since map[uint64]time.Duration
}

type sentValue struct {
	hash uint64
	// ack is the number of its acknowledgement on the current connection, or 0 if none is due.
	ack int64
}

func payloadHash(payload []byte) uint64 { return hashOf(&mqttclient.Message{Payload: payload}) }

// connected precedes a connection's messages.
func (c *crossings) connected(client *mqttclient.Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.remote == nil {
		c.remote, c.since = map[uint64]sentValue{}, map[uint64]time.Duration{}
	}
	c.client = client
	for key, v := range c.remote {
		c.remote[key] = sentValue{hash: v.hash}
	}
}

// sending records the retained message that a client publishes next.
func (c *crossings) sending(client *mqttclient.Client, topic string, m *mqttclient.Message) {
	key, v := retainedID(topic).hash, sentValue{hash: payloadHash(m.Payload)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.QoS > 0 && client == c.client {
		v.ack = client.Published() + 1
	}
	c.forget(key)
	for other := range c.remote { // evicts a random topic, whose message is rarely still in flight
		if len(c.remote) < limits.MQTTRetainedMax {
			break
		}
		c.forget(other)
	}
	c.remote[key] = v
}

// received records a retained message before it is imported.
func (c *crossings) received(topic string, d *mqttclient.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if key := retainedID(topic).hash; d.AcksBefore >= c.remote[key].ack {
		c.forget(key)
	}
}

// forwarded records a part of the queue after its local messages have been sent.
func (c *crossings) forwarded(messages []server.Message, bridgeID string, now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range messages {
		m := &messages[i]
		if !m.Keep {
			continue
		}
		key := retainedID(m.Topic).hash
		if v, found := c.remote[key]; found && m.ClientID == bridgeID && payloadHash(m.Payload) != v.hash {
			c.since[key] = now
		} else {
			delete(c.since, key)
		}
	}
}

// take removes and counts the crossings up to a time.
func (c *crossings) take(until time.Duration) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.since)
	maps.DeleteFunc(c.since, func(_ uint64, since time.Duration) bool { return since <= until })
	return before - len(c.since)
}

// forget needs the mutex.
func (c *crossings) forget(key uint64) {
	delete(c.remote, key)
	delete(c.since, key)
}

// watchCrossings reports the crossings that last, until the context ends.
func (b *bridge) watchCrossings(ctx context.Context) {
	for b.topics.twoWay() && backoff.Sleep(ctx, crossingGrace/2) {
		b.reportCrossings(crossingGrace)
	}
}

func (b *bridge) reportCrossings(ageMin time.Duration) {
	if n := b.crossings.take(b.env.Clock.Now().Mono - ageMin); n > 0 {
		b.env.Incident(task.Incident{Code: codeRetainedCrossed, Effect: task.Altered, Records: int64(n),
			Text: "retained messages crossed on the bridge, so " + b.Name + " and " + builtinName + " probably retain different values; " +
				"compare the topics that go both ways, and publish the right values again"})
	}
}
