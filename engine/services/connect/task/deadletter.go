package task

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"cairn/engine/servicekit/localtopic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Headers of a dead letter. Kafka Connect uses the same names, except for the last.
const (
	HeaderConnector = "__connect.errors.connector.name"
	HeaderReason    = "__connect.errors.exception.message"
	HeaderTopic     = "__connect.errors.topic"
	HeaderPartition = "__connect.errors.partition"
	HeaderOffset    = "__connect.errors.offset"
	// HeaderTruncated is the size of the original record, if the dead letter holds only a part of it.
	HeaderTruncated = "__connect.errors.truncated"
)

const (
	// deadLetterBatchBytes is max.message.bytes of a new dead letter topic. It exceeds the default,
	// because many dead letters are records that were too large.
	deadLetterBatchBytes = 8 << 20
	reasonBytesMax       = 1024
	deadLetterLogPause   = time.Minute
)

// DeadLetter is a record that a connector cannot deliver.
type DeadLetter struct {
	// Record supplies the key, the value and the headers. If its Topic is not empty, then its Topic,
	// Partition and Offset say where it was read. It is borrowed until DeadLetter returns.
	Record *kgo.Record
	Reason error
}

// deadLetters is the producer of dead letters, which is opened on first use.
type deadLetters struct {
	mu       sync.Mutex // protects the fields below; it is held while the topic is created
	client   *kgo.Client
	bytesMax int
	logged   time.Duration
}

// DeadLetter writes a record to the connector's dead letter topic, and returns once it is durable.
// It truncates a record that is too large for that topic. A task that reads topics must not read
// the one that DeadLettersSetting names.
func (e *Env) DeadLetter(ctx context.Context, d DeadLetter) error {
	topic, reason := e.Config.String(DeadLettersSetting), e.Config.Redact(d.Reason.Error())
	client, bytesMax, err := e.openDeadLetters(ctx, topic, reason)
	if err == nil {
		r := DeadLetterRecord(e.Name, d.Record, reason, bytesMax)
		r.Topic, r.Timestamp = topic, e.Clock.Now().Wall
		err = localtopic.Produce(ctx, client, r)
	}
	if err != nil {
		return fmt.Errorf("write a dead letter to topic %s: %w", topic, err)
	}
	e.Meters.DeadLetters.Add(1)
	return nil
}

func (e *Env) openDeadLetters(ctx context.Context, topic, reason string) (*kgo.Client, int, error) {
	d := &e.deadLetters
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := e.Clock.Now().Mono; d.logged == 0 || now-d.logged >= deadLetterLogPause {
		d.logged = now
		e.Log.Warn("writing a record to the dead letter topic", "topic", topic, "reason", reason)
	}
	if d.client != nil {
		return d.client, d.bytesMax, nil
	}
	client, err := e.Kafka(kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(deadLetterBatchBytes), kgo.MaxBufferedRecords(1))
	if err != nil {
		return nil, 0, err
	}
	info, err := localtopic.Ensure(ctx, client, topic, 1, map[string]string{"max.message.bytes": strconv.Itoa(deadLetterBatchBytes)})
	if err != nil {
		client.Close()
		return nil, 0, err
	}
	d.client, d.bytesMax = client, min(info.BatchBytesMax, deadLetterBatchBytes, e.MemoryBytes/2)-batchOverhead
	return d.client, d.bytesMax, nil
}

// DeadLetterRecord returns a copy of the record with the headers of a dead letter. If that exceeds
// bytesMax, it truncates the value, and if necessary also drops the headers and truncates the key.
func DeadLetterRecord(connector string, from *kgo.Record, reason string, bytesMax int) *kgo.Record {
	r := &kgo.Record{}
	add := func(key, value string) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	add(HeaderConnector, connector)
	add(HeaderReason, strings.ToValidUTF8(reason[:min(len(reason), reasonBytesMax)], ""))
	if from.Topic != "" {
		add(HeaderTopic, from.Topic)
		add(HeaderPartition, strconv.Itoa(int(from.Partition)))
		add(HeaderOffset, strconv.FormatInt(from.Offset, 10))
	}
	if size := RecordBytes(from); size > bytesMax-RecordBytes(r) {
		add(HeaderTruncated, strconv.Itoa(size))
	}
	space := max(bytesMax-RecordBytes(r), 0)
	take := func(b []byte) []byte {
		n := min(len(b), space)
		space -= n
		return append(b[:0:0], b[:n]...) // keeps nil and empty apart
	}
	r.Key = take(from.Key)
	if size := RecordBytes(&kgo.Record{Headers: from.Headers}); size <= space {
		space -= len(from.Headers) * headerOverhead
		for _, h := range from.Headers {
			space -= len(h.Key)
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: take(h.Value)})
		}
	}
	r.Value = take(from.Value)
	return r
}
