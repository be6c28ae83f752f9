package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/retry"
)

const (
	// produceTimeoutMillis is how long a leader may wait for its followers.
	produceTimeoutMillis = 10_000
	// partitionOverhead exceeds what a batch adds to a request beyond its own size.
	partitionOverhead = 16
	// requestPartitionsMax is below the brokers' limits.Kafka.ProducePartitionsMax.
	requestPartitionsMax = 5000
)

// flight is a batch on its way to a partition's leader.
type flight struct {
	partition int32
	encoded   []byte
	count     int // of records
	// idempotent is set if the batch has a producer id, by which a leader recognizes a retry.
	idempotent bool

	// stored and err are the result of the last attempt.
	stored kmsg.ProduceResponseTopicPartition
	err    error
	// uncertain is set once an attempt has failed that may have appended the batch.
	uncertain bool
}

// final reports whether another attempt is unnecessary, useless, or could store the batch twice.
func (f *flight) final() bool {
	if f.uncertain && !f.idempotent {
		return true
	}
	return !retry.Temporary(f.err) || errors.Is(f.err, kerr.CorruptMessage) || refused(f.err)
}

// appendAll sends the batches that have no error, and sets their results. They must be for distinct
// partitions. After a change of leader, it sends only the failed ones again.
func (t *Topic) appendAll(ctx context.Context, flights []*flight, bytesMax int) {
	flights = slices.DeleteFunc(slices.Clone(flights), func(f *flight) bool { return f.err != nil })
	pending := slices.Clone(flights)
	var stopped error // ends all pending batches
	err := t.retry(ctx, func() error {
		if stopped = t.prepareAttempt(ctx, pending); stopped != nil {
			return stopped
		}
		t.attempt(ctx, pending, bytesMax)
		pending = slices.DeleteFunc(pending, (*flight).final)
		if len(pending) == 0 {
			return nil
		}
		return pending[0].err
	})
	if stopped != nil || ctx.Err() != nil {
		for _, f := range pending {
			f.err = err
		}
	}
	for _, f := range flights {
		if f.err != nil {
			f.err = fmt.Errorf("produce to %s-%d: %w", t.Name, f.partition, f.err)
		}
	}
}

// prepareAttempt looks up the leaders again if the last attempt has failed.
func (t *Topic) prepareAttempt(ctx context.Context, pending []*flight) error {
	if slices.ContainsFunc(pending, func(f *flight) bool { return f.err != nil }) {
		// While the metadata is unavailable, the known leaders may still respond.
		if err := t.log.Refresh(ctx); err != nil && !retry.Temporary(err) {
			return err
		}
	}
	return ctx.Err()
}

// attempt sends each batch once, to all leaders concurrently.
func (t *Topic) attempt(ctx context.Context, flights []*flight, bytesMax int) {
	byLeader := map[int32][]*flight{}
	for _, f := range flights {
		if t.check(f.partition) != nil || t.log.Leaders[f.partition] < 0 {
			f.err = fmt.Errorf("partition %s-%d: %w", t.Name, f.partition, kerr.LeaderNotAvailable)
			continue
		}
		leader := t.log.Leaders[f.partition]
		byLeader[leader] = append(byLeader[leader], f)
	}
	var requests sync.WaitGroup
	for leader, rest := range byLeader {
		for len(rest) > 0 {
			some := rest[:requestLength(rest, bytesMax)]
			rest = rest[len(some):]
			requests.Go(func() { t.send(ctx, t.log.Broker(leader), some) })
		}
	}
	requests.Wait()
}

// requestLength returns how many of the batches fit in one request, and at least 1.
func requestLength(flights []*flight, bytesMax int) int {
	for n, f := range flights {
		bytesMax -= len(f.encoded) + partitionOverhead
		if bytesMax < 0 || n == requestPartitionsMax {
			return max(n, 1)
		}
	}
	return len(flights)
}

// send sends one request.
func (t *Topic) send(ctx context.Context, leader kmsg.Requestor, flights []*flight) {
	topic := kmsg.ProduceRequestTopic{Topic: t.Name, TopicID: t.ID()}
	for _, f := range flights {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: f.partition, Records: f.encoded})
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.Topics = -1, produceTimeoutMillis, []kmsg.ProduceRequestTopic{topic}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		for _, f := range flights {
			f.err, f.uncertain = err, true
		}
		return
	}
	results := map[int32]kmsg.ProduceResponseTopicPartition{}
	for _, topic := range resp.Topics {
		for _, r := range topic.Partitions {
			results[r.Partition] = r
		}
	}
	for _, f := range flights {
		r, found := results[f.partition]
		if !found {
			r.ErrorCode = kerr.UnknownServerError.Code
		}
		f.record(r)
	}
}

// record takes a leader's response.
func (f *flight) record(r kmsg.ProduceResponseTopicPartition) {
	f.stored, f.err = r, kerr.ErrorForCode(r.ErrorCode)
	switch f.err {
	case kerr.RequestTimedOut, kerr.NotEnoughReplicasAfterAppend, kerr.NotLeaderForPartition, kerr.KafkaStorageError, kerr.UnknownServerError:
		f.uncertain = true // these can follow the append
	}
	if f.err != nil && r.ErrorMessage != nil {
		f.err = fmt.Errorf("%s (%w)", *r.ErrorMessage, f.err)
	}
}
