package task

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// sendTriesMax covers a change of the dead letter topic's leader.
const sendTriesMax = 8

// errNotKept means that a record does not fit into the dead letter topic, even if it is compressed.
var errNotKept = errors.New("the dead letter topic does not take the whole record")

// DeadLetterTopic writes the dead letters of one connector. A record that is too large for the
// connector's producer goes to the topic's first partition, compressed in a batch of its own.
type DeadLetterTopic struct {
	Name, Connector string
	// BatchBytesMax is the topic's max.message.bytes, and MemoryBytes that of the Env.
	BatchBytesMax, MemoryBytes int
	// Produce writes a record of usual size.
	Produce func(context.Context, *kgo.Record) error
	// Connect returns the client for a compressed batch.
	Connect func(context.Context) (*kgo.Client, error)
}

// Write writes a dead letter. It divides a record that is too large even when compressed.
func (t *DeadLetterTopic) Write(ctx context.Context, d DeadLetter, now time.Time) error {
	bytesMax := min(t.BatchBytesMax, t.MemoryBytes/2) - batchOverhead
	reason := d.Reason.Error()
	headers := deadLetterHeaders(t.Connector, d.Record, reason[:min(len(reason), max(bytesMax/4, 0))])
	if d.Large != nil && d.Large.Content != nil {
		return t.writeLarge(ctx, d, headers, bytesMax, now)
	}
	if d.Large != nil {
		headers = append(headers, kgo.RecordHeader{Key: HeaderTruncated, Value: []byte(strconv.Itoa(d.Large.Size))})
	}
	from := *d.Record
	if d.Batch != nil {
		if !d.WholeBatch {
			if err := t.sendCompressed(ctx, d.Batch, from.Offset, headers, now); !errors.Is(err, errNotKept) {
				return err
			}
		}
		from, headers = asBatch(d.Batch, headers)
	}
	if RecordBytes(&from)+RecordBytes(&kgo.Record{Headers: headers}) > bytesMax {
		if err := t.sendCompressed(ctx, batchOf(&from), 0, headers, now); !errors.Is(err, errNotKept) {
			return err
		}
	}
	parts, err := deadLetterParts(headers, from, bytesMax)
	if err != nil {
		return t.noRoom()
	}
	for r := range parts {
		r.Topic, r.Partition, r.Timestamp = t.Name, d.Record.Partition, now
		if err := t.Produce(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// writeLarge divides a value among records of at most bytesMax, of which it holds one at a time.
func (t *DeadLetterTopic) writeLarge(ctx context.Context, d DeadLetter, headers []kgo.RecordHeader, bytesMax int, now time.Time) error {
	from, large := kgo.Record{Key: d.Record.Key, Headers: d.Record.Headers}, d.Large
	size := partSpace(headers, bytesMax) - RecordBytes(&from)
	if size < partBytesMin {
		return t.noRoom()
	}
	count := (large.Size + size - 1) / size
	for i := range count {
		r := copyOf(&from, slices.Concat(headers, partHeaders(i+1, count, large.SHA256)), nil)
		r.Topic, r.Partition, r.Timestamp = t.Name, d.Record.Partition, now
		r.Value = make([]byte, min(size, large.Size-i*size))
		if n, err := large.Content.ReadAt(r.Value, int64(i*size)); n < len(r.Value) {
			return fmt.Errorf("read part %d of the value: %w", i+1, err)
		}
		if err := t.Produce(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (t *DeadLetterTopic) noRoom() error {
	return fmt.Errorf("%w: raise max.message.bytes of topic %s", errNoRoom, t.Name)
}

func batchOf(r *kgo.Record) []byte {
	b := batch.NewBuilder(batch.NewOptions())
	b.Append(0, r.Key, r.Value, headerFields(r.Headers)...)
	data, _ := b.Build(nil) // it has a record, and Extract refuses an empty result
	return data
}

func headerFields(headers []kgo.RecordHeader) (fields []batch.HeaderField) {
	for _, h := range headers {
		fields = append(fields, batch.HeaderField(h))
	}
	return fields
}

// sendCompressed writes the record of a batch that has the given offset, with further headers.
func (t *DeadLetterTopic) sendCompressed(ctx context.Context, source []byte, offset int64, headers []kgo.RecordHeader, now time.Time) error {
	// Three quarters of a task's memory are below the node's limit for a request.
	x := batch.Extraction{Offset: offset, Timestamp: now.UnixMilli(), Headers: headerFields(headers), BytesMax: min(t.BatchBytesMax, t.MemoryBytes/4*3)}
	data, err := new(batch.Streamer).Extract(source, x)
	if err != nil {
		return errNotKept
	}
	like, err := t.Connect(ctx)
	if err != nil {
		return err
	}
	client := kafkaclient.Local(like)
	defer client.Close()
	for tries := 1; ; tries++ {
		switch err := t.send(ctx, client, data); {
		case kafkaclient.Is(err, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.CorruptMessage):
			return errNotKept
		case err == nil, tries == sendTriesMax, !backoff.Sleep(ctx, backoff.Delay(tries)):
			return err
		}
	}
}

func (t *DeadLetterTopic) send(ctx context.Context, client *kafkaclient.Client, data []byte) error {
	topics, err := client.Metadata(ctx, []string{t.Name})
	if err != nil {
		return err
	}
	topic := topics[t.Name]
	if topic.Err != nil {
		return topic.Err
	}
	return client.Produce(ctx, topic.LeaderOf(0).Broker, []kafkaclient.Batch{{Partition: kafkaclient.Partition{Topic: t.Name}, Data: data}}, false)[0].Err
}
