package task

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"cairn/engine/servicekit/localtopic"
	"cairn/engine/servicekit/records"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Headers of a dead letter. Kafka Connect uses the same names, except for the last four.
const (
	HeaderConnector = "__connect.errors.connector.name"
	HeaderReason    = "__connect.errors.exception.message"
	HeaderTopic     = "__connect.errors.topic"
	HeaderPartition = "__connect.errors.partition"
	HeaderOffset    = "__connect.errors.offset"
	// HeaderPart is "N/COUNT", from 1, if the value is divided among several dead letters. HeaderSHA256
	// then has the hash of the whole value, in hexadecimal.
	HeaderPart   = "__connect.errors.part"
	HeaderSHA256 = "__connect.errors.sha256"
	// HeaderBatch means that the value is the stored batch that has the record.
	HeaderBatch = "__connect.errors.batch"
	// HeaderTruncated means that the value is only the beginning of one with this size in bytes.
	HeaderTruncated = "__connect.errors.truncated"
)

const (
	// deadLetterBatchBytes is max.message.bytes of a new dead letter topic. It exceeds the default,
	// because many dead letters are records that were too large.
	deadLetterBatchBytes = 8 << 20
	reasonBytesMax       = 1024
	deadLetterLogPause   = time.Minute
)

// DeadLetter is a record that a connector cannot deliver. Its bytes are borrowed until it is written.
type DeadLetter struct {
	// Record supplies the key, the value and the headers. If its Topic is not empty, then its Topic,
	// Partition and Offset say where it was read.
	Record *kgo.Record
	Reason error
	// Batch, if not nil, is the stored batch that supplies them instead, because the record is too
	// large to load. WholeBatch means that the batch cannot be decoded, and is itself the value.
	Batch      []byte
	WholeBatch bool
	// Large, if not nil, describes a value of which Record has only the beginning.
	Large *LargeValue
}

// LargeValue is a value that exceeds the task's memory.
type LargeValue struct {
	Size   int
	SHA256 [sha256.Size]byte
	// Content has the whole value. It is nil if only the beginning could be kept.
	Content io.ReaderAt
}

// DeadLetterOf returns the dead letter for a record of a topic, which may be unreadable.
func DeadLetterOf(topic string, r *records.Record, reason error) DeadLetter {
	letter := &kgo.Record{Topic: topic, Partition: r.Partition, Offset: r.Offset, Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		letter.Headers = append(letter.Headers, kgo.RecordHeader(h))
	}
	return DeadLetter{Record: letter, Reason: reason, Batch: r.Batch, WholeBatch: r.Size == 0}
}

// DeadLetterTopicSettings returns the settings of a new dead letter topic. A dead letter may be the
// only copy of its record, so it does not expire. If a full disk refuses the topic, its connectors
// wait, and keep their input.
func DeadLetterTopicSettings() map[string]string {
	return map[string]string{"max.message.bytes": strconv.Itoa(deadLetterBatchBytes), "retention.ms": "-1"}
}

// deadLetters is the producer of dead letters, which is opened on first use.
type deadLetters struct {
	mu     sync.Mutex // protects the fields below; it is held while the topic is created
	topic  *DeadLetterTopic
	logged time.Duration
}

// DeadLetter writes a record to the connector's dead letter topic, and returns once it is durable.
// A task that reads topics must not read the one that DeadLettersSetting names.
func (e *Env) DeadLetter(ctx context.Context, d DeadLetter) error {
	name := e.Config.String(DeadLettersSetting)
	d.Reason = errors.New(e.Config.Redact(d.Reason.Error()))
	topic, err := e.openDeadLetters(ctx, name, d.Reason.Error())
	if err == nil {
		err = topic.Write(ctx, d, e.Clock.Now().Wall)
	}
	if err != nil {
		return fmt.Errorf("write a dead letter to topic %s: %w", name, err)
	}
	e.Meters.DeadLetters.Add(1)
	return nil
}

func (e *Env) openDeadLetters(ctx context.Context, name, reason string) (*DeadLetterTopic, error) {
	d := &e.deadLetters
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := e.Clock.Now().Mono; d.logged == 0 || now-d.logged >= deadLetterLogPause {
		d.logged = now
		e.Log.Warn("writing a record to the dead letter topic", "topic", name, "reason", reason)
	}
	if d.topic != nil {
		return d.topic, nil
	}
	client, err := e.Kafka(kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(deadLetterBatchBytes), kgo.MaxBufferedRecords(1))
	if err != nil {
		return nil, err
	}
	info, err := localtopic.Ensure(ctx, client, name, 1, DeadLetterTopicSettings())
	if err != nil {
		client.Close()
		return nil, err
	}
	d.topic = &DeadLetterTopic{
		Name: name, Connector: e.Name, BatchBytesMax: min(info.BatchBytesMax, deadLetterBatchBytes), MemoryBytes: e.MemoryBytes,
		Produce: func(ctx context.Context, r *kgo.Record) error { return localtopic.Produce(ctx, client, r) },
		Connect: func(context.Context) (*kgo.Client, error) { return client, nil },
	}
	return d.topic, nil
}

func deadLetterHeaders(connector string, from *kgo.Record, reason string) (headers []kgo.RecordHeader) {
	add := func(key, value string) {
		headers = append(headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	add(HeaderConnector, connector)
	add(HeaderReason, strings.ToValidUTF8(reason[:min(len(reason), reasonBytesMax)], ""))
	if from.Topic != "" {
		add(HeaderTopic, from.Topic)
		add(HeaderPartition, strconv.Itoa(int(from.Partition)))
		add(HeaderOffset, strconv.FormatInt(from.Offset, 10))
	}
	return headers
}
