package mqttconnect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api/backoff"
	"cairn/engine/broker/batch"
	"cairn/engine/internal/servicekit/kafkaclient"
	"cairn/engine/internal/services/connect/collect"
	"cairn/engine/internal/services/connect/delivery"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/mqtt/server"
	"cairn/engine/internal/services/mqttconnect/mqttclient"
)

const (
	// The built-in MQTT server's log was full, and lost messages that a paused or blocked source had
	// not recorded.
	codeBacklogDropped task.Code = "mqtt-backlog-dropped"
	// The built-in MQTT server's log was damaged where a source had not read it yet.
	codeBacklogDamaged task.Code = "mqtt-backlog-damaged"
	// The built-in MQTT server no longer had a source's subscription, for example after damage to its
	// log. The source subscribed again.
	codeSubscriptionReset task.Code = "mqtt-subscription-reset"
	// An MQTT source's topic lost records that it had acknowledged, for example in an unclean leader
	// election.
	codeTopicTruncated task.Code = "mqtt-topic-truncated"
)

const (
	writerKey = "writer"
	// idleTime is how long after a write its acknowledgement is saved, unless another write saves it.
	idleTime = 30 * time.Second
	// readsPerMemory relates a read to the task's memory. A small message takes several times its size
	// as a record.
	readsPerMemory = 16
)

// feedPosition is a place in a subscription at the built-in server.
type feedPosition struct {
	Feed   int64 `json:"feed"`
	Offset int64 `json:"offset"`
	// Lost is the part of server.Feed.Lost that has been reported.
	Lost int64 `json:"lost,omitempty"`
}

func decodePosition(data []byte) (p feedPosition) {
	_ = json.Unmarshal(data, &p) // a new task has none
	return p
}

func (p feedPosition) encode() []byte {
	data, _ := json.Marshal(p) // it has only numbers
	return data
}

// recorder is a running mqtt-source of the built-in server. It writes each message exactly once:
//
//  1. Read committed messages from the server's log, which returns the same ones each time.
//  2. Store their range and write them, as package delivery describes.
//  3. Let the server delete them. It may forget that in a failover, so the stored position decides.
type recorder struct {
	obstacle
	server      *server.Server
	feed, topic string
	writer      *delivery.Writer
	at          feedPosition
	plain       []batch.HeaderField // the headers of all messages without properties
	records     []delivery.Record   // reused by each write
	// deadRecords and deadBytes count the dead letters of the current write.
	deadRecords, deadBytes int64
}

func (b Builtin) runSource(ctx context.Context, env *task.Env) error {
	r := &recorder{obstacle: obstacle{env: env}, server: b.Server, feed: feedName(env.Name, env.Instance), topic: env.Config.String(kafkaTopicSetting)}
	r.plain = r.headersOf(&server.Message{})
	env.Meters.UseTopic(r.topic)
	env.OnReport(func() task.Report {
		report, _ := r.report()
		return report
	})
	if err := r.forgetRestored(ctx); err != nil {
		return err
	}
	// A batch in flight must be replayed with its own filters, so the new ones are set afterwards.
	if err := r.openWriter(ctx); err != nil {
		return err
	}
	defer r.writer.Close()
	if err := r.subscribe(ctx); err != nil {
		return err
	}
	if _, err := r.writer.Destination(ctx); err != nil { // creates the topic
		return err
	}
	r.observe(nil)
	err := r.follow(ctx)
	if errors.Is(err, server.ErrNotFound) { // a deleted connector can lose its subscription just before it is stopped
		backoff.Sleep(ctx, stopGrace)
	}
	return err
}

// forgetRestored drops a position from a backup, which does not contain the server's log.
func (r *recorder) forgetRestored(ctx context.Context) error {
	if r.env.State.Get(task.RestoredKey) == nil {
		return nil
	}
	r.env.Incident(task.Incident{Code: codeRestoreGap, Effect: task.Gap,
		Text: "topic " + r.topic + " lacks any messages that were published between the backup and the restore"})
	return r.env.State.Commit(ctx, task.Change{Put: map[string][]byte{task.RestoredKey: nil, writerKey: nil}})
}

func (r *recorder) openWriter(ctx context.Context) error {
	client, err := r.env.Kafka(kgo.ClientID(collect.ClientID)) // flushed, whatever the topic's durability
	if err != nil {
		return err
	}
	r.writer, err = delivery.Open(ctx, delivery.Config{
		Client: kafkaclient.Local(client), Topic: r.topic, Key: r.env.Name, Uncompressed: true, State: r.env.State.Get(writerKey),
		Replay: r.replay, DeadLetter: r.deadLetter, OnRetry: r.observe,
		Save: func(ctx context.Context, state []byte) error {
			collect.ReportRepeats(r.env, r.topic, r.env.State.Get(writerKey), state)
			return r.env.State.Commit(ctx, task.Change{Put: map[string][]byte{writerKey: state}})
		},
		OnLoss: func(n int64) {
			r.env.Incident(task.Incident{Code: codeTopicTruncated, Effect: task.Dropped, Records: n, Text: "topic " + r.topic + " lost them after it had acknowledged them"})
		},
	})
	return err
}

func (r *recorder) subscribe(ctx context.Context) error {
	var feed server.Feed
	if err := r.retry(ctx, func() (err error) {
		feed, err = r.server.OpenFeed(ctx, r.feed, r.env.Config.List(filtersSetting))
		return err
	}); err != nil {
		return fmt.Errorf("subscribe at %s: %w", builtinName, err)
	}
	if stored := r.writer.Position(); stored != nil {
		if r.at = decodePosition(stored); r.at.Feed == feed.ID {
			return nil
		}
		r.env.Incident(task.Incident{Code: codeSubscriptionReset, Effect: task.Gap,
			Text: builtinName + " no longer had the connector's subscription, so topic " + r.topic + " lacks any messages of that time"})
	}
	return r.moveTo(ctx, feedPosition{Feed: feed.ID, Offset: feed.Offset})
}

// moveTo stores a position, together with any incident.
func (r *recorder) moveTo(ctx context.Context, p feedPosition) error {
	r.at = p
	return errors.Join(r.writer.Write(ctx, nil, func(int) []byte { return p.encode() }), r.writer.Flush(ctx))
}

// follow records messages until the context ends. A message after a silence is written at once.
func (r *recorder) follow(ctx context.Context) error {
	var gathered int64 // the bytes since the last pause began
	paused, unsaved := r.env.Clock.Now().Mono, true
	for {
		b, err := r.read(ctx, r.at, idleTime)
		if err != nil {
			return err
		}
		size, err := r.record(ctx, &b)
		if err != nil {
			return err
		}
		switch now := r.env.Clock.Now().Mono; {
		case b.More:
			gathered += size
		case gathered+size > 0:
			backoff.Sleep(ctx, gatherTime(r.env.Config.Duration(lingerSetting), now-paused, gathered+size, int64(r.readBytes())))
			paused, gathered, unsaved = now, 0, true
		case unsaved:
			if err := r.writer.Flush(ctx); err != nil {
				return err
			}
			r.records, unsaved = nil, false
		}
	}
}

// gatherTime returns how long to pause, given the bytes that arrived in a period. Waiting for more
// than one read would save no write, and a fast publisher could fill the server's log meanwhile.
func gatherTime(linger, period time.Duration, bytes, readBytes int64) time.Duration {
	return time.Duration(min(float64(linger), float64(period)*float64(readBytes)/float64(bytes)))
}

func (r *recorder) readBytes() int { return r.env.MemoryBytes / readsPerMemory }

// read returns the messages from a position on. The error wraps server.ErrNotFound if the position's
// subscription is gone.
func (r *recorder) read(ctx context.Context, from feedPosition, wait time.Duration) (b server.Batch, _ error) {
	err := r.retry(ctx, func() (err error) {
		b, err = r.server.ReadFeed(ctx, r.feed, from.Offset, r.readBytes(), wait)
		wait = 0 // the end of an outage must show at once
		return cmp.Or(context.Cause(ctx), err)
	})
	if err == nil && b.Feed.ID != from.Feed {
		err = server.ErrNotFound
	}
	if err != nil {
		return b, fmt.Errorf("read the subscription at %s: %w", builtinName, err)
	}
	return b, nil
}

// record writes a batch, and returns the size of its keys and values.
func (r *recorder) record(ctx context.Context, b *server.Batch) (size int64, _ error) {
	if lost := b.Feed.Lost - r.at.Lost; lost > 0 {
		r.env.Incident(task.Incident{Code: codeBacklogDropped, Effect: task.Dropped, Records: lost,
			Text: "the log of " + builtinName + " was full before they were written to topic " + r.topic})
		if err := r.moveTo(ctx, feedPosition{r.at.Feed, r.at.Offset, b.Feed.Lost}); err != nil {
			return 0, err
		}
	}
	if b.Next <= r.at.Offset {
		return 0, nil
	}
	if b.Damaged {
		r.env.Incident(task.Incident{Code: codeBacklogDamaged, Effect: task.Gap,
			Text: "the log of " + builtinName + " has lost damaged records, so topic " + r.topic + " lacks any messages among them"})
	}
	meters, count, before := r.env.Meters, int64(len(b.Messages)), r.writer.Delivered()
	meters.BacklogRecords.Store(max(b.Feed.Behind, count))
	r.records, r.deadRecords, r.deadBytes = r.appendRecords(r.records[:0], b.Messages), 0, 0
	defer clear(r.records)
	if err := r.writer.Write(ctx, r.records, func(n int) []byte {
		p := r.at
		if p.Offset = b.Next; n < len(b.Messages) {
			p.Offset = b.Messages[n].Offset
		}
		return p.encode()
	}); err != nil {
		return 0, err
	}
	for i := range r.records {
		size += int64(len(r.records[i].Key) + len(r.records[i].Value))
	}
	meters.Records.Add(count - r.deadRecords)
	meters.Bytes.Add(size - r.deadBytes)
	r.env.Settle(task.Outcome{Inputs: count, Delivered: r.writer.Delivered() - before, DeadLettered: r.deadRecords})
	if r.at.Offset = b.Next; !b.More {
		meters.BacklogRecords.Store(0)
	}
	return size, r.retry(ctx, func() error { return r.server.CommitFeed(ctx, r.feed, b.Next) })
}

// replay implements delivery.Config.Replay.
func (r *recorder) replay(ctx context.Context, from, to []byte) (records []delivery.Record, _ error) {
	for at, end := decodePosition(from), decodePosition(to).Offset; at.Offset < end; {
		b, err := r.read(ctx, at, 0)
		if errors.Is(err, server.ErrNotFound) {
			return nil, nil // subscribe reports that
		} else if err != nil {
			return nil, err
		}
		records = r.appendRecords(records, slices.DeleteFunc(b.Messages, func(m server.Message) bool { return m.Offset >= end }))
		if at.Offset = b.Next; !b.More {
			break
		}
	}
	return records, nil
}

func (r *recorder) deadLetter(ctx context.Context, record delivery.Record, cause error) error {
	r.deadRecords, r.deadBytes = r.deadRecords+1, r.deadBytes+int64(len(record.Key)+len(record.Value))
	return collect.DeadLetter(ctx, r.env, record, cause)
}

// appendRecords gives the same records as recordOf, without an allocation for each plain message.
func (r *recorder) appendRecords(records []delivery.Record, messages []server.Message) []delivery.Record {
	size := 0
	for i := range messages {
		size += len(messages[i].Topic)
	}
	keys := make([]byte, 0, size)
	for i := range messages {
		m := &messages[i]
		keys = append(keys[len(keys):], m.Topic...)
		record := delivery.Record{Timestamp: m.Time, Key: keys, Value: m.Payload, Headers: r.plain}
		if record.Value == nil {
			record.Value = []byte{} // null would be a tombstone
		}
		if m.Retain || len(m.Properties) > 0 {
			record.Headers = r.headersOf(m)
		}
		records = append(records, record)
	}
	return records
}

func (r *recorder) headersOf(m *server.Message) (headers []batch.HeaderField) {
	p := m.Properties.Decode()
	described := mqttclient.Message{Retain: m.Retain, ContentType: p.ContentType, ResponseTopic: p.ResponseTopic, CorrelationData: p.CorrelationData}
	for _, u := range p.User {
		described.Properties = append(described.Properties, mqttclient.Property{Name: u.Key, Value: u.Value})
	}
	for _, h := range recordOf(&described, r.topic).Headers {
		headers = append(headers, batch.HeaderField(h))
	}
	return headers
}
