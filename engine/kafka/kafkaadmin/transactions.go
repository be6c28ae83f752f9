package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/backoff"
)

// fenceRetryPause is the time between two attempts while a coordinator writes abort markers.
const fenceRetryPause = 50 * time.Millisecond

// OpenTransaction is an undecided transaction in one partition.
type OpenTransaction struct {
	Topic     string
	Partition int32
	// Producer is the leader's state of the producer, with the transaction's first offset.
	Producer kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	// ID is the transactional ID. It is empty if the transaction hangs, or if ACLs hide the ID.
	ID string
	// Hanging means that no coordinator knows the transaction, so it never ends by itself (KIP-664).
	Hanging bool
}

func compareTransactions(a, b OpenTransaction) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Producer.CurrentTxnStartOffset, b.Producer.CurrentTxnStartOffset))
}

// OpenTransactions returns the open transactions in the given partitions of each topic, ordered by
// topic, partition and offset. The client must route requests to their brokers, as kgo.Client does.
//
// A transaction whose ID is hidden by ACLs seems to hang. To tell the two apart, the function
// unrestricted may supply a client that sees all IDs. It may be nil, and is called at most once.
func OpenTransactions(ctx context.Context, client kmsg.Requestor, partitions map[string][]int32, unrestricted func() (kmsg.Requestor, error)) ([]OpenTransaction, error) {
	before, err := undecided(ctx, client, partitions)
	if err != nil || len(before) == 0 {
		return nil, err
	}
	visible, err := coordinated(ctx, client, before)
	all := visible
	if err == nil && unrestricted != nil && slices.ContainsFunc(before, func(t OpenTransaction) bool { return visible[t.writer()] == "" }) {
		var other kmsg.Requestor
		if other, err = unrestricted(); err == nil {
			all, err = coordinated(ctx, other, before)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list transactions: %w", err)
	}
	// A transaction that has ended or begun in the meantime would seem to hang, so only those count
	// that were open both before and after the coordinators responded.
	open, err := undecided(ctx, client, partitions)
	open = slices.DeleteFunc(open, func(t OpenTransaction) bool {
		_, found := slices.BinarySearchFunc(before, t, compareTransactions)
		return !found
	})
	for i, t := range open {
		open[i].ID, open[i].Hanging = visible[t.writer()], all[t.writer()] == ""
	}
	return open, err
}

// undecided asks the partitions' leaders for their open transactions.
func undecided(ctx context.Context, client kmsg.Requestor, partitions map[string][]int32) (open []OpenTransaction, _ error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	request := kmsg.NewPtrDescribeProducersRequest()
	for topic, numbers := range partitions {
		request.Topics = append(request.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: numbers})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("describe producers: %w", err)
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
				return nil, fmt.Errorf("describe the producers of %s-%d: %w", t.Topic, p.Partition, err)
			}
			for _, producer := range p.ActiveProducers {
				if producer.CurrentTxnStartOffset >= 0 {
					open = append(open, OpenTransaction{Topic: t.Topic, Partition: p.Partition, Producer: producer})
				}
			}
		}
	}
	slices.SortFunc(open, compareTransactions)
	return open, nil
}

// writer is a producer in one partition.
type writer struct {
	producer  int64
	topic     string
	partition int32
}

func (t OpenTransaction) writer() writer { return writer{t.Producer.ProducerID, t.Topic, t.Partition} }

// coordinated returns the transactional IDs under which coordinators know the transactions.
func coordinated(ctx context.Context, client kmsg.Requestor, open []OpenTransaction) (map[writer]string, error) {
	list := kmsg.NewPtrListTransactionsRequest()
	for _, t := range open {
		list.ProducerIDFilters = append(list.ProducerIDFilters, t.Producer.ProducerID)
	}
	list.ProducerIDFilters = slices.Compact(slices.Sorted(slices.Values(list.ProducerIDFilters)))
	listed, err := list.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil || len(listed.TransactionStates) == 0 {
		return nil, err
	}
	describe := kmsg.NewPtrDescribeTransactionsRequest()
	for _, t := range listed.TransactionStates {
		describe.TransactionalIDs = append(describe.TransactionalIDs, t.TransactionalID)
	}
	described, err := describe.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	ids := map[writer]string{}
	for _, t := range described.TransactionStates {
		if t.ErrorCode != 0 && t.ErrorCode != kerr.TransactionalIDNotFound.Code {
			return nil, fmt.Errorf("describe transactional ID %q: %w", t.TransactionalID, kerr.ErrorForCode(t.ErrorCode))
		}
		for _, topic := range t.Topics {
			for _, p := range topic.Partitions {
				ids[writer{t.ProducerID, topic.Topic, p}] = t.TransactionalID
			}
		}
	}
	return ids, nil
}

// AbortHanging writes an abort marker to the transaction's partition. A transaction that a
// coordinator knows could then commit in its other partitions only, so it is refused with
// [kerr.InvalidTxnState]. A cairn node makes that check again, with all transactional IDs.
func AbortHanging(ctx context.Context, client kmsg.Requestor, t OpenTransaction) error {
	if !t.Hanging {
		return &brokerError{"the transaction is not hanging", kerr.InvalidTxnState}
	}
	request := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: t.Producer.ProducerID, ProducerEpoch: int16(t.Producer.ProducerEpoch), CoordinatorEpoch: max(t.Producer.CoordinatorEpoch, 0),
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: t.Topic, Partitions: []int32{t.Partition}}},
	}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, m := range response.Markers {
		for _, topic := range m.Topics {
			for _, p := range topic.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	if errors.Is(err, kerr.UnsupportedVersion) {
		return fmt.Errorf("all transaction coordinators must confirm that it hangs, so finish the rolling upgrade first: %w", err)
	}
	return err
}

// Fence initializes a transactional ID as a new producer with that transaction timeout would. The
// coordinator then aborts the open transaction, and rejects the previous producer. Fence waits
// until the abort is complete, or ctx ends.
func Fence(ctx context.Context, client kmsg.Requestor, id string, timeout time.Duration) error {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &id, int32(timeout.Milliseconds())
	for {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		} else if response.ErrorCode != kerr.ConcurrentTransactions.Code {
			return kerr.ErrorForCode(response.ErrorCode)
		}
		if !backoff.Sleep(ctx, fenceRetryPause) {
			return ctx.Err()
		}
	}
}
