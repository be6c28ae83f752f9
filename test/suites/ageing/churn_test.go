//go:build ageing

package ageing

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
)

// churn is one kind of client that comes once and leaves state behind.
type churn struct {
	name          string
	total         int64
	workers, step int64 // each worker takes step clients at a time
	run           func(ctx context.Context, c *client, first int64) error

	next, done atomic.Int64
}

// work runs clients until there are no more. All kinds keep pace with the slowest one, so that each
// meets every crash.
func (k *churn) work(ctx context.Context, seeds []string, slowest func() float64) error {
	const lead = 0.02
	c := newClient(seeds)
	defer c.close()
	for {
		first := k.next.Add(k.step) - k.step
		if first >= k.total {
			return nil
		}
		for float64(first)/float64(k.total) > slowest()+lead && ctx.Err() == nil {
			time.Sleep(retryPause)
		}
		if err := k.run(ctx, c, first); err != nil {
			return fmt.Errorf("%s, number %d: %w", k.name, first, err)
		}
		k.done.Add(k.step)
	}
}

func produceRequest(topic string, partition int32, producer *kmsg.InitProducerIDResponse, transactionalID *string, value string) kmsg.Request {
	builder := batch.NewBuilder(batch.Options{
		LeaderEpoch: -1, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Transactional: transactionalID != nil,
	})
	builder.Append(time.Now().UnixMilli(), nil, []byte(value))
	records, _ := builder.Build(nil) // one small uncompressed record cannot fail
	part := kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records}
	return &kmsg.ProduceRequest{
		Version: 12, TransactionID: transactionalID, Acks: -1, TimeoutMillis: 10_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{part}}},
	}
}

func initRequest(transactionalID *string) kmsg.Request {
	return &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: transactionalID, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
}

// shortLivedProducers each get a producer id and write one record, "job NUMBER".
func shortLivedProducers(total int64) *churn {
	const step = 100
	return &churn{name: "short-lived producers", total: total, workers: 8, step: step, run: func(ctx context.Context, c *client, first int64) error {
		partition, requests := int32(first/step%partitions), make([]kmsg.Request, step)
		for i := range requests {
			requests[i] = initRequest(nil)
		}
		ids, err := c.send(ctx, eventsTopic, partition, requests...)
		if err != nil {
			return err
		}
		for i, id := range ids {
			requests[i] = produceRequest(eventsTopic, partition, id.(*kmsg.InitProducerIDResponse), nil, fmt.Sprint("job ", first+int64(i)))
		}
		_, err = c.send(ctx, eventsTopic, partition, requests...)
		return err
	}}
}

// abortEvery is how many transactional ids there are for each aborted transaction.
const abortEvery = 5

// singleUseIDs are initialized once, as by Flink's sink. Some write a record and abort.
func singleUseIDs(total int64) *churn {
	return &churn{name: "transactional ids", total: total, workers: 400, step: 1, run: func(ctx context.Context, c *client, number int64) error {
		id := fmt.Sprint("sink-", number)
		responses, err := c.send(ctx, catalog.TransactionStateTopic, coordinatorHash(id), initRequest(&id))
		if err != nil || number%abortEvery != 0 {
			return err
		}
		producer := responses[0].(*kmsg.InitProducerIDResponse)
		if _, err := c.send(ctx, ledgerTopic, 0, produceRequest(ledgerTopic, 0, producer, &id, "aborted")); err != nil {
			return err
		}
		abort := &kmsg.EndTxnRequest{Version: 5, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch}
		_, err = c.send(ctx, catalog.TransactionStateTopic, coordinatorHash(id), abort)
		return err
	}}
}

// throwawayGroups commit once. They may be refused with POLICY_VIOLATION, which refused counts.
func throwawayGroups(total int64, refused *atomic.Int64) *churn {
	return &churn{name: "throwaway groups", total: total, workers: 32, step: 1, run: func(ctx context.Context, c *client, number int64) error {
		err := commitOnce(ctx, c, fmt.Sprint("console-consumer-", number))
		if errors.Is(err, kerr.PolicyViolation) {
			refused.Add(1)
			return nil
		}
		return err
	}}
}

func commitOnce(ctx context.Context, c *client, group string) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: eventsTopic}
	for p := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	commit := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	_, err := c.send(ctx, catalog.GroupOffsetsTopic, coordinatorHash(group), commit)
	return err
}
