package records

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
)

// AnyPartition lets Produce choose a record's partition.
const AnyPartition = -1

const (
	// batchBytes is the size up to which records share a batch.
	batchBytes = 512 << 10
	// requestOverhead exceeds the size of a Produce request without its batch.
	requestOverhead = 1 << 10
	// produceTimeoutMillis is how long a leader may wait for its followers.
	produceTimeoutMillis = 10_000
)

// Outcome is the result of producing one record.
type Outcome struct {
	Partition         int32
	Offset, Timestamp int64
	// Err is nil if every in-sync replica has the record.
	Err error
	// Uncertain is set if the record may be stored although Err is not nil.
	Uncertain bool
}

// Produce appends records with acks=all, and returns an Outcome for each. It uses their Partition,
// Timestamp, Key, Value and Headers. It fails as a whole, with nothing sent, only for a partition
// that does not exist. requestBytesMax is the brokers' limit on the size of a request.
//
// A record with a key gets the partition that Kafka's Java client would choose. The others share one
// random partition, which keeps them in order. Once a record has failed, later records of its
// partition are not sent.
//
// The producer is not idempotent: a producer id for each HTTP request would flood the brokers with
// producer state. So a retry after a change of leader can store a record twice.
func (t *Topic) Produce(ctx context.Context, records []Record, requestBytesMax int) ([]Outcome, error) {
	outcomes := make([]Outcome, len(records))
	byPartition := map[int32][]int{}
	byKey, keyless := kgo.StickyKeyPartitioner(nil).ForTopic(t.Name), t.randomPartition()
	for i, r := range records {
		p := r.Partition
		if p == AnyPartition {
			if p = keyless; r.Key != nil {
				p = int32(byKey.Partition(&kgo.Record{Key: r.Key}, int(t.Partitions())))
			}
		}
		if err := t.check(p); err != nil {
			return nil, err
		}
		outcomes[i].Partition, byPartition[p] = p, append(byPartition[p], i)
	}
	for _, p := range slices.Sorted(maps.Keys(byPartition)) {
		t.producePartition(ctx, p, byPartition[p], records, outcomes, requestBytesMax-requestOverhead)
	}
	return outcomes, nil
}

// randomPartition returns a partition that has a leader, if there is one.
func (t *Topic) randomPartition() int32 {
	first := rand.Int32N(max(t.Partitions(), 1))
	for i := range t.Partitions() {
		if p := (first + i) % t.Partitions(); t.log.Leaders[p] >= 0 {
			return p
		}
	}
	return first
}

// producePartition appends the records at the given indexes, in order, and sets their outcomes.
func (t *Topic) producePartition(ctx context.Context, partition int32, indexes []int, records []Record, outcomes []Outcome, batchBytesMax int) {
	for countMax := len(indexes); len(indexes) > 0; {
		encoded, n, err := encode(records, indexes[:min(countMax, len(indexes))])
		var stored kmsg.ProduceResponseTopicPartition
		uncertain := false
		if err == nil && len(encoded) > batchBytesMax { // a broker would close the connection without a response
			err = fmt.Errorf("%d bytes exceed the node's limit of %d: %w", len(encoded), batchBytesMax, kerr.MessageTooLarge)
		}
		if err == nil {
			stored, uncertain, err = t.append(ctx, partition, encoded)
		}
		if tooLarge := errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge); tooLarge && n > 1 {
			countMax = n / 2 // the topic's max.message.bytes is low
			continue
		}
		for i, index := range indexes[:n] {
			o := &outcomes[index]
			o.Offset, o.Timestamp, o.Err, o.Uncertain = stored.BaseOffset+int64(i), records[index].Timestamp, err, uncertain
			if stored.LogAppendTime > 0 {
				o.Timestamp = stored.LogAppendTime
			}
		}
		if indexes = indexes[n:]; err != nil {
			notSent := fmt.Errorf("an earlier record of the partition failed: %w", err)
			for _, index := range indexes {
				outcomes[index].Err = notSent
			}
			return
		}
	}
}

// encode builds a batch of the first n records at the given indexes, at least one.
func encode(records []Record, indexes []int) (encoded []byte, n int, err error) {
	b := batch.NewBuilder(batch.NewOptions())
	for _, index := range indexes {
		r := &records[index]
		if b.Count() > 0 && b.Size()+r.memory() > batchBytes {
			break
		}
		headers := make([]batch.HeaderField, len(r.Headers))
		for i, h := range r.Headers {
			headers[i] = batch.HeaderField(h)
		}
		b.Append(r.Timestamp, r.Key, r.Value, headers...)
	}
	encoded, err = b.Build(nil)
	return encoded, b.Count(), err
}

// append sends one batch to the partition's leader.
func (t *Topic) append(ctx context.Context, partition int32, encoded []byte) (stored kmsg.ProduceResponseTopicPartition, uncertain bool, err error) {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, produceTimeoutMillis
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: t.Name, TopicID: t.ID(), Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: encoded}}}}
	err = t.log.EachLeader(ctx, []int32{partition}, func(leader kmsg.Requestor, _ []kafkaread.Partition) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil {
			uncertain = true
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			uncertain = true
			return kerr.UnknownServerError
		}
		stored = resp.Topics[0].Partitions[0]
		err = kerr.ErrorForCode(stored.ErrorCode)
		switch err {
		case kerr.RequestTimedOut, kerr.NotEnoughReplicasAfterAppend, kerr.NotLeaderForPartition, kerr.KafkaStorageError, kerr.UnknownServerError:
			uncertain = true // these can follow the append
		}
		if err != nil && stored.ErrorMessage != nil {
			err = fmt.Errorf("%s (%w)", *stored.ErrorMessage, err)
		}
		return err
	})
	if err != nil {
		return stored, uncertain, fmt.Errorf("produce to %s-%d: %w", t.Name, partition, err)
	}
	return stored, false, nil
}
