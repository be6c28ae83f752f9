package mqttconnect

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/dispatch"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
	"cairn/engine/services/mqtt/server"
	"cairn/engine/services/mqtt/state"
)

// echoPause is how often a sender that waits for echoes looks again.
const echoPause = 2 * time.Millisecond

// exportSender presents a bridge's messages to the sink's publisher as records. So they get the
// same window, retries, probes and dead letters. It runs on the goroutine of the exporter.
type exportSender struct {
	publisher
	exporter *exporter
	// messages has the messages of the current delivery, and of ahead.
	messages map[*records.Record]*outgoing
	// ahead has the messages from the offset following on, once a probe has needed them.
	ahead     *sink.Batch
	following int64
	numbered  int64 // the retained messages so far
}

// outgoing is a message as the remote broker is to get it.
type outgoing struct {
	mqttclient.Message
	// expires is the monotonic time at which the message expires, or 0.
	expires time.Duration
	expired bool
	// kept means that the built-in server has retained the message.
	kept bool
	// fault says why the message is a dead letter.
	fault error
}

func (s *exportSender) init(e *exporter) {
	s.exporter, s.messages = e, map[*records.Record]*outgoing{}
	s.publisher = publisher{broker: e.bridge.broker, dial: e.connect, borrowed: true, encode: s.topicOf, compose: s.messageOf, window: 1}
	s.dispatcher = dispatch.New(e.env, s.Peer, dispatch.Link{
		Encode: s.encode, Send: s.sendAlone, Route: func(*sink.Batch) string { return "" }, Peek: s.peek, LastWins: true,
	})
}

// prepare returns the records for messages, except those that came from the remote broker. now is
// the server's time of the read, or 0 if their Expiry is what remains.
func (s *exportSender) prepare(stream string, messages []server.Message, now state.Time) *sink.Batch {
	b, bridge := &sink.Batch{Topic: catalog.MQTTTopic, Stream: stream}, s.exporter.bridge
	b.Records = make([]records.Record, 0, len(messages)) // it must not move
	for i := range messages {
		m := &messages[i]
		o := &outgoing{Message: describe(m), kept: m.Keep}
		if m.ClientID == bridge.id || bridge.passed(&o.Message) {
			continue
		}
		r := records.Record{Offset: m.Offset, Key: []byte(m.Topic), Value: m.Payload, Size: len(m.Topic) + len(m.Payload)}
		for _, h := range recordOf(&o.Message, "").Headers {
			r.Headers = append(r.Headers, records.Header(h))
		}
		s.translate(o, lifetimeOf(m, now))
		b.Records = append(b.Records, r)
		s.messages[&b.Records[len(b.Records)-1]] = o
	}
	return b
}

// prepareRetained numbers the messages, because the dispatcher needs ascending offsets.
func (s *exportSender) prepareRetained(messages []server.Message) *sink.Batch {
	for i := range messages {
		s.numbered++
		messages[i].Offset, messages[i].Retain = s.numbered, true
	}
	return s.prepare("retained", messages, 0)
}

// lifetimeOf returns the time that a message has left, if it has an Expiry.
func lifetimeOf(m *server.Message, now state.Time) time.Duration {
	if now == 0 {
		return time.Duration(m.Expiry) * time.Second
	}
	return time.Duration(m.Expires-now) * time.Millisecond
}

func (s *exportSender) translate(o *outgoing, lifetime time.Duration) {
	c, bridge := s.env.Config, s.exporter.bridge
	var qos byte
	o.Topic, qos, o.fault = bridge.topics.out.translate(o.Topic)
	if o.fault == nil {
		o.fault = checkSize(c, o.Payload)
	}
	o.QoS, o.Retain = min(o.QoS, qos), o.Retain && c.Bool(retainSetting)
	o.Properties = append(o.Properties, mqttclient.Property{Name: sinkHeader, Value: bridge.id})
	if o.Expiry != 0 {
		o.expires = max(s.env.Clock.Now().Mono+lifetime, 1)
	}
}

// deliver completes the records in order, and returns how many are complete. The queue continues at
// the offset following.
func (s *exportSender) deliver(ctx context.Context, b *sink.Batch, following int64) (done int, err error) {
	defer clear(s.messages)
	if len(b.Records) == 0 {
		return 0, nil
	}
	s.ahead, s.following = nil, following
	items := make([]dispatch.Item, len(b.Records))
	for i := range items {
		items[i] = dispatch.Item{Batch: b, Record: &b.Records[i]}
	}
	_, err = s.dispatcher.Deliver(ctx, []*sink.Batch{b}, func() (int, error) {
		for part := range slices.Chunk(items, echoWindow/2) {
			s.awaitEchoes(ctx)
			n, err := s.publish(ctx, part)
			if done += n; err != nil {
				return 0, err
			}
			s.exporter.bridge.link.echoes.acknowledged(s.env.Clock.Now().Mono)
		}
		return 1, nil
	})
	s.settle(b, done)
	return done, err
}

func (s *exportSender) awaitEchoes(ctx context.Context) {
	for echoes := &s.exporter.bridge.link.echoes; ctx.Err() == nil && echoes.crowded(s.env.Clock.Now().Mono); {
		backoff.Sleep(ctx, echoPause)
	}
}

// settle accounts for the first records of a batch. An expired message counts as filtered.
func (s *exportSender) settle(b *sink.Batch, done int) {
	outcome := b.Outcome(int64(done))
	for i := range done {
		if s.messages[&b.Records[i]].expired {
			outcome.Delivered, outcome.Filtered = outcome.Delivered-1, outcome.Filtered+1
		}
	}
	s.env.Settle(outcome)
	s.exporter.sent.Add(outcome.Delivered)
	if open := int64(len(b.Records) - done); open > 0 {
		s.env.Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Allowed: true, Records: min(open, s.env.Config.Int(inFlightSetting)),
			Text: fmt.Sprintf("the bridge stopped before %s had acknowledged them, so it sends them again", s.Name)})
	}
}

// topicOf implements publisher.encode.
func (s *exportSender) topicOf(_ *sink.Batch, r *records.Record) ([]byte, error) {
	return []byte(s.messages[r].Topic), s.messages[r].fault
}

// messageOf implements publisher.compose.
func (s *exportSender) messageOf(x dispatch.Item) *mqttclient.Message {
	o := s.messages[x.Record]
	m := o.Message
	if o.expires != 0 {
		left := o.expires - s.env.Clock.Now().Mono
		if o.expired = left <= 0; o.expired {
			return nil
		}
		m.Expiry = uint32((left + time.Second - 1) / time.Second)
	}
	s.client.Restrict(&m)
	s.exporter.bridge.link.expectEcho(s.exporter.conn, &m)
	if b := s.exporter.bridge; m.Retain && b.topics.in.match(m.Topic) {
		b.crossings.sending(s.client, string(x.Record.Key), &m)
	}
	return &m
}

// peek implements dispatch.Link.
func (s *exportSender) peek(ctx context.Context) []*sink.Batch {
	e := s.exporter
	for more := true; more && (s.ahead == nil || len(s.ahead.Records) == 0); {
		b, err := e.server.ReadFeed(ctx, server.FeedRead{Name: e.name, From: s.following}, e.readBytes())
		if err != nil {
			return nil // the next round of probes tries again
		}
		s.ahead, s.following, more = s.prepare(e.feedStream(), b.Messages, b.Now), b.Next, b.More
	}
	return []*sink.Batch{s.ahead}
}
