package auditcheck

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/retry"
)

const (
	fetchBytes = 4 << 20
	// retryTime is how long a partition may be unavailable. It covers an election.
	retryTime = 30 * time.Second
)

// Partition is a Log in any Kafka cluster. It fetches stored batches, because a leaf can depend on them.
type Partition struct {
	Client *kgo.Client
	Topic  string
	Index  int32
	// Copied means that an uplink has written the partition.
	Copied bool

	log *kafkaread.Reader // nil until the first request
}

func (p *Partition) reader() *kafkaread.Reader {
	if p.log == nil {
		broker := func(id int32) kmsg.Requestor { return p.Client.Broker(int(id)) }
		p.log = &kafkaread.Reader{Topic: p.Topic, Metadata: p.Client, Broker: broker, Retry: retry.For(retryTime), EmptyIsGap: true}
	}
	return p.log
}

// Bounds implements Log.
func (p *Partition) Bounds(ctx context.Context) (start, end int64, _ error) {
	var ends map[int32]int64
	starts, err := p.reader().Offsets(ctx, []int32{p.Index}, kafkaread.Earliest, true)
	if err == nil {
		ends, err = p.reader().Offsets(ctx, []int32{p.Index}, kafkaread.Latest, true)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("list the offsets of %s-%d: %w", p.Topic, p.Index, err)
	}
	return starts[p.Index], ends[p.Index], nil
}

// Read implements Log.
func (p *Partition) Read(ctx context.Context, from, to int64, visit func(*Record) error) error {
	w := walker{recordBytesMax: compressedRecordBytesMax, next: from, end: to, visit: visit}
	if p.Copied {
		w.recordBytesMax = copiedRecordBytesMax
	}
	for w.next < w.end {
		chunk, err := p.reader().Fetch(ctx, p.Index, w.next, w.end, fetchBytes, true)
		if chunk.Deleted { // a gap would look like tampering
			err = kerr.OffsetOutOfRange
		}
		if err == nil {
			err = w.walk(&chunk.FetchResponseTopicPartition)
		}
		if IsFailure(err) {
			return err
		} else if err != nil {
			return fmt.Errorf("read %s-%d at offset %d: %w", p.Topic, p.Index, w.next, err)
		}
		w.next = max(w.next, chunk.Next)
	}
	return nil
}

// ReadTopic returns the checkpoints in a topic that are signed with the key, and for which keep returns
// true. Other sites may share the topic, so other records are skipped.
func (k Key) ReadTopic(ctx context.Context, client *kgo.Client, topic string, keep func(*Checkpoint) bool) (all []*Checkpoint, err error) {
	partitions, err := kafkaops.CountPartitions(ctx, client, topic)
	for index := int32(0); index < partitions && err == nil; index++ {
		p := Partition{Client: client, Topic: topic, Index: index}
		var start, end int64
		if start, end, err = p.Bounds(ctx); err != nil {
			break
		}
		err = p.Read(ctx, start, end, func(r *Record) error {
			if c, invalid := k.Open(string(r.Value)); invalid == nil && keep(c) {
				for _, h := range r.Headers {
					if h.Key == "cairn.audit.subtrees" {
						c.SetFrontier(string(h.Value))
					}
				}
				all = append(all, c)
			}
			return nil
		})
	}
	return all, err
}
