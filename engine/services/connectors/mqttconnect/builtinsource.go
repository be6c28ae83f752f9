package mqttconnect

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/mqtt/server"
)

// An MQTT source's topic lost records that it had acknowledged, for example in an unclean leader
// election. Grade: bad.
const codeTopicTruncated task.Code = "mqtt-topic-truncated"

// DefaultSource is the name of the source that records a cluster's own MQTT messages by default,
// and of its topic.
const DefaultSource = "mqtt"

const (
	writerKey = "writer"
	// catchUpBytesMax is the size of a read while the recorder is behind. It fits one batch.
	catchUpBytesMax = 800 << 10
	// A batch is compressed if it has gzipBytesMin, and its messages came at less than gzipRateMax
	// bytes a second. That removes most of the keys and headers, and costs little CPU time.
	gzipBytesMin, gzipRateMax = 1 << 10, 256 << 10
	// watchInterval is how often a recorder that gathers messages looks at its backlog.
	watchInterval = time.Second
)

// recorder is a running mqtt-source of the built-in server. It writes each message exactly once:
//
//  1. Read committed messages from the server's log, which returns the same ones each time.
//  2. Store their range and write them, as package delivery describes.
//  3. Let the server delete them. It may forget that in a failover, so the stored position decides.
//
// Most messages with QoS 0 take a shorter path (taken.go).
type recorder struct {
	feedReader
	topic   string
	writer  *delivery.Writer
	wrote   time.Duration       // when the last write began
	plain   []batch.HeaderField // the headers of all messages without properties
	records []delivery.Record   // reused by each write
	// taken are the messages of takenKey. takenStored means that the state has them.
	taken       []server.Message
	takenStored bool
	// deadRecords and deadBytes count the dead letters of the current write.
	deadRecords, deadBytes int64
}

// writeFunc is Write or WriteLazily of a delivery.Writer.
type writeFunc func(_ context.Context, _ []delivery.Record, position func(n int) []byte) error

func (b Builtin) runSource(ctx context.Context, env *task.Env) error {
	r := &recorder{topic: env.Config.String(kafkaTopicSetting)}
	r.feedReader = feedReader{
		obstacle: obstacle{env: env}, server: b.Server, name: feedName(env.Name, env.Instance), recorder: true,
		target: "topic " + r.topic, save: r.savePosition,
		tooFast: "messages arrived faster than they could be written; publish with QoS 1, which the server slows down, or record fewer topics",
	}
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
	defer r.release(ctx)
	r.at = decodePosition(r.writer.Position())
	if err := r.resumeTaken(ctx); err != nil {
		return err
	}
	if _, err := r.subscribe(ctx, env.Config.List(filtersSetting)); err != nil {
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
	return r.env.State.Commit(ctx, task.Change{Put: map[string][]byte{task.RestoredKey: nil, writerKey: nil, takenKey: nil}})
}

func (r *recorder) openWriter(ctx context.Context) error {
	client, err := r.env.Kafka(kgo.ClientID(collect.ClientID)) // flushed, whatever the topic's durability
	if err != nil {
		return err
	}
	r.taken = decodeTaken(r.env.State.Get(takenKey))
	var settings map[string]string
	if r.env.Name == DefaultSource && r.topic == DefaultSource {
		settings = task.RingBuffer // a recording that nobody has asked for must not stop the devices
	}
	r.writer, err = delivery.Open(ctx, delivery.Config{
		Settings: settings, OnSettings: func() { r.env.Log.Info("created the topic with "+task.RingBufferNote, "topic", r.topic) },
		Client: kafkaclient.Local(client), Topic: r.topic, Key: r.env.Name, Uncompressed: true, State: r.env.State.Get(writerKey),
		Replay: r.replay, DeadLetter: r.deadLetter, MakeRoom: r.makeRoom, OnRetry: r.observe, Save: r.saveWriter,
		OnLoss: func(n int64) {
			r.env.Incident(task.Incident{Code: codeTopicTruncated, Effect: task.Dropped, Records: n, Text: "topic " + r.topic + " lost them after it had acknowledged them"})
		},
	})
	return err
}

// saveWriter implements delivery.Config.Save.
func (r *recorder) saveWriter(ctx context.Context, state []byte) error {
	collect.ReportRepeats(r.env, r.topic, r.env.State.Get(writerKey), state)
	var taken []byte
	if len(r.taken) > 0 {
		taken = encodeTaken(r.taken, decodePosition(delivery.PositionOf(state)))
	}
	err := r.env.State.Commit(ctx, task.Change{Put: map[string][]byte{writerKey: state, takenKey: taken}})
	r.takenStored = r.takenStored || (err == nil && taken != nil)
	return err
}

// savePosition implements feedReader.save.
func (r *recorder) savePosition(ctx context.Context) error {
	return errors.Join(r.writer.Write(ctx, nil, func(int) []byte { return r.at.encode() }), r.writer.Flush(ctx))
}

// release spares publishers the time in which the server would wait for a recorder that has
// stopped.
func (r *recorder) release(ctx context.Context) {
	if r.server.Serving() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), watchInterval)
		defer cancel()
		_ = r.server.ReleaseFeed(ctx, r.name) // the server also notices it by itself
	}
}

// follow records messages until the context ends. A message after a silence is written at once.
func (r *recorder) follow(ctx context.Context) error {
	writing, cancel := outlive(ctx, stopGrace) // so that a stop leaves no write unfinished
	defer cancel()
	var gathered int64 // the bytes since the last pause began
	paused, unsaved, bytesMax := r.env.Clock.Now().Mono, true, r.readBytes()
	for {
		b, err := r.read(ctx, r.at, bytesMax, idleTime)
		if err != nil {
			return err
		}
		size, err := r.record(writing, &b)
		if err != nil {
			return err
		}
		bytesMax = r.readBytes()
		switch now := r.env.Clock.Now().Mono; {
		case b.More:
			gathered, bytesMax = gathered+size, max(bytesMax, min(r.env.MemoryBytes/5, catchUpBytesMax))
		case b.Offered:
			unsaved, err = true, r.take(writing)
		case gathered+size > 0:
			if !b.Staging || slices.ContainsFunc(b.Messages, isLogged) { // otherwise a pause would miss the next offer
				r.gather(ctx, gatherTime(r.env.Config.Duration(lingerSetting), now-paused, gathered+size, int64(r.readBytes())))
			}
			paused, gathered, unsaved = now, 0, true
		case unsaved:
			r.records, unsaved, err = nil, false, r.writer.Flush(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// isLogged reports whether the server writes a message to its log in any case.
func isLogged(m server.Message) bool { return m.QoS > 0 || m.Keep || m.Will }

// gatherTime returns how long to pause, given the bytes that arrived in a period. Waiting for more
// than one read would save no write, and a fast publisher could fill the server's log meanwhile.
func gatherTime(linger, period time.Duration, bytes, readBytes int64) time.Duration {
	return time.Duration(min(float64(linger), float64(period)*float64(readBytes)/float64(bytes)))
}

// gather pauses, but not for so long that a burst could fill the server's log.
func (r *recorder) gather(ctx context.Context, pause time.Duration) {
	for ; pause > watchInterval && backoff.Sleep(ctx, watchInterval); pause -= watchInterval {
		if view, _ := r.server.WatchFeed(ctx, r.name, true); view.Urgent { // the next read deals with an error
			return
		}
	}
	backoff.Sleep(ctx, pause)
}

// record writes a batch, and returns the size of its keys and values.
func (r *recorder) record(ctx context.Context, b *server.Batch) (int64, error) {
	if err := r.reportLosses(ctx, b); err != nil || b.Next <= r.at.Offset {
		return 0, err
	}
	r.env.Meters.BacklogRecords.Store(b.Feed.Behind)
	size, err := r.write(ctx, b.Messages, r.writer.Write, func(n int) []byte {
		p := r.at
		if p.Offset = b.Next; n < len(b.Messages) {
			p.Offset = b.Messages[n].Offset
		}
		return p.encode()
	})
	if err != nil {
		return 0, err
	}
	if r.at.Offset = b.Next; b.More {
		r.env.Meters.BacklogRecords.Store(b.Feed.End() - b.Next)
	}
	return size, r.commit(ctx)
}

// write writes and counts messages, and returns the size of their keys and values.
func (r *recorder) write(ctx context.Context, messages []server.Message, write writeFunc, position func(n int) []byte) (size int64, _ error) {
	meters, count, before := r.env.Meters, int64(len(messages)), r.writer.Delivered()
	meters.BacklogRecords.Store(max(meters.BacklogRecords.Load(), count))
	r.records, r.deadRecords, r.deadBytes = r.appendRecords(r.records[:0], messages), 0, 0
	defer clear(r.records)
	for i := range r.records {
		size += int64(len(r.records[i].Key) + len(r.records[i].Value))
	}
	began := r.env.Clock.Now().Mono
	r.writer.UseGzip(size >= gzipBytesMin && float64(size) < min(began-r.wrote, time.Second).Seconds()*gzipRateMax)
	r.wrote = began
	if err := write(ctx, r.records, position); err != nil {
		return 0, err
	}
	r.waited(r.env.Clock.Now().Mono - began)
	meters.BacklogRecords.Store(0)
	meters.Records.Add(count - r.deadRecords)
	meters.Bytes.Add(size - r.deadBytes)
	r.env.Settle(task.Outcome{Inputs: count, Delivered: r.writer.Delivered() - before, DeadLettered: r.deadRecords})
	return size, nil
}

// replay implements delivery.Config.Replay.
func (r *recorder) replay(ctx context.Context, from, to []byte) (records []delivery.Record, _ error) {
	at, end := decodePosition(from), decodePosition(to)
	if at.Taken > 0 {
		return r.replayTaken(at, end), nil
	}
	for at.Offset < end.Offset {
		b, err := r.read(ctx, at, r.readBytes(), 0)
		if errors.Is(err, server.ErrNotFound) {
			return nil, nil // subscribe reports that
		} else if err != nil {
			return nil, err
		}
		records = r.appendRecords(records, slices.DeleteFunc(b.Messages, func(m server.Message) bool { return m.Offset >= end.Offset }))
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
	for _, h := range recordOf(new(describe(m)), r.topic).Headers {
		headers = append(headers, batch.HeaderField(h))
	}
	return headers
}
