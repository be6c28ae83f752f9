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

// Brokers sends requests to any broker, or to a certain one.
type Brokers interface {
	kmsg.Requestor
	Broker(id int32) kmsg.Requestor
}

// OpenToProduce is like Open, for a topic that cannot be read.
func OpenToProduce(ctx context.Context, brokers Brokers, name string) (*Topic, error) {
	t := &Topic{Name: name}
	t.log = kafkaread.Reader{Topic: name, Metadata: brokers, Broker: func(id int32) kmsg.Requestor {
		return kafkaread.RequestFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
			resp, err := brokers.Broker(id).Request(ctx, req)
			return resp, noResponse(id, err)
		})
	}}
	if err := t.log.Refresh(ctx); err != nil {
		return t, fmt.Errorf("topic %s: %w", name, err)
	}
	return t, nil
}

// Produce appends records with acks=all, and returns an Outcome for each. It uses their Partition,
// Timestamp, Key, Value and Headers. It fails as a whole, with nothing sent, only for a partition
// that does not exist. requestBytesMax is the brokers' limit on the size of a request.
//
// A record with a key gets the partition that Kafka's Java client would choose. The others share one
// random partition, which keeps them in order. Once a record has failed, later records of its
// partition are not sent.
//
// A record without an error is stored exactly once. A batch for which producers has no producer is
// not sent again after an attempt that may have appended it.
func (t *Topic) Produce(ctx context.Context, producers *Producers, records []Record, requestBytesMax int) ([]Outcome, error) {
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
	var queues []*queue
	for _, p := range slices.Sorted(maps.Keys(byPartition)) {
		queues = append(queues, &queue{partition: p, indexes: byPartition[p], countMax: len(records)})
	}
	producers.borrow(ctx, t.log.Metadata, t.ID(), queues)
	t.drain(ctx, &production{records, outcomes, requestBytesMax - requestOverhead}, slices.Clone(queues))
	producers.giveBack(queues)
	return outcomes, nil
}

// drain works in rounds. Each sends one batch of every partition, so that the partitions of a leader
// share its commit, and the records of a partition stay in order.
func (t *Topic) drain(ctx context.Context, p *production, queues []*queue) {
	for len(queues) > 0 {
		flights := make([]*flight, len(queues))
		for i, q := range queues {
			flights[i] = p.next(q)
		}
		t.appendAll(ctx, flights, p.bytesMax)
		for i, q := range queues {
			p.settle(q, flights[i])
		}
		queues = slices.DeleteFunc(queues, func(q *queue) bool { return len(q.indexes) == 0 })
	}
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

// queue has the records of one partition that have no outcome yet.
type queue struct {
	partition int32
	indexes   []int // into the records and the outcomes
	countMax  int   // of records in a batch

	producer  *producer // nil if none was available
	restarted bool      // a batch was sent again in a new epoch
}

// production is one call of Produce.
type production struct {
	records  []Record
	outcomes []Outcome
	bytesMax int // of the batches in one request
}

// next returns the first batch of a queue. Its error is set if it cannot be sent.
func (p *production) next(q *queue) *flight {
	f := &flight{partition: q.partition, idempotent: q.producer != nil}
	f.encoded, f.count, f.err = encode(q.producer.options(), p.records, q.indexes[:min(q.countMax, len(q.indexes))])
	if f.err == nil && len(f.encoded) > p.bytesMax { // a broker would close the connection without a response
		f.err = fmt.Errorf("%d bytes exceed the node's limit of %d: %w", len(f.encoded), p.bytesMax, kerr.MessageTooLarge)
	}
	return f
}

// settle takes the records of a completed batch from their queue, and sets their outcomes.
func (p *production) settle(q *queue, f *flight) {
	q.producer.advance(f)
	if q.prepareResend(f) {
		return
	}
	for i, index := range q.indexes[:f.count] {
		o := &p.outcomes[index]
		o.Offset, o.Timestamp = f.stored.BaseOffset+int64(i), p.records[index].Timestamp
		o.Err, o.Uncertain = f.err, f.uncertain && f.err != nil
		if f.stored.LogAppendTime > 0 {
			o.Timestamp = f.stored.LogAppendTime
		}
	}
	q.indexes = q.indexes[f.count:]
	if f.err == nil {
		return
	}
	notSent := fmt.Errorf("an earlier record of the partition failed: %w", f.err)
	for _, index := range q.indexes {
		p.outcomes[index].Err = notSent
	}
	q.indexes = nil
}

// prepareResend reports whether the records of a failed batch are to be sent in a new batch. A leader
// would not recognize that as a retry, so the failed batch must certainly not be stored.
func (q *queue) prepareResend(f *flight) bool {
	tooLarge := errors.Is(f.err, kerr.MessageTooLarge) || errors.Is(f.err, kerr.RecordListTooLarge)
	switch {
	case f.uncertain:
		return false
	case tooLarge && f.count > 1:
		q.countMax = f.count / 2 // the topic's max.message.bytes is low
		return true
	case errors.Is(f.err, kerr.OutOfOrderSequenceNumber) && !q.restarted:
		q.restarted = true // the log has lost the producer's last batch, as after an unclean election
		return true
	}
	return false
}

// encode builds a batch of the first n records at the given indexes, at least one.
func encode(options batch.Options, records []Record, indexes []int) (encoded []byte, n int, err error) {
	b := batch.NewBuilder(options)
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
