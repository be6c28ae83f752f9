package kafkaapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/servicekit/route"
)

// OpenTransactions lists the transactions that hold back read_committed consumers of a topic.
type OpenTransactions struct {
	Transactions []OpenTransaction `json:"transactions"`
}

// OpenTransaction is an undecided transaction in a partition.
type OpenTransaction struct {
	Partition     int32       `json:"partition"`
	StartOffset   route.Int64 `json:"start_offset"`
	ProducerID    route.Int64 `json:"producer_id"`
	ProducerEpoch int32       `json:"producer_epoch"`
	LastWriteMs   route.Int64 `json:"last_write_ms"`
	ID            string      `json:"id,omitempty" doc:"The transactional ID. Absent if the transaction is hanging, or the caller may not describe the ID."`
	Hanging       bool        `json:"hanging" doc:"No coordinator knows the transaction, so it never ends by itself."`
}

func topicTransactions(ctx context.Context, client *kgo.Client, in *TopicPath) (OpenTransactions, error) {
	topic, err := lookUpTopic(ctx, client, in.Topic)
	if err != nil {
		return OpenTransactions{}, err
	}
	var partitions []int32
	for _, p := range topic.Partitions {
		partitions = append(partitions, p.Partition)
	}
	open, err := openTransactions(ctx, client, in.Topic, partitions)
	return OpenTransactions{route.Convert(open, func(t kafkaadmin.OpenTransaction) OpenTransaction {
		p := t.Producer
		return OpenTransaction{t.Partition, route.Int64(p.CurrentTxnStartOffset), route.Int64(p.ProducerID), p.ProducerEpoch, route.Int64(p.LastTimestamp), t.ID, t.Hanging}
	})}, err
}

// openTransactions returns the partitions' open transactions, each with the transactional ID whose
// coordinator will end it.
func openTransactions(ctx context.Context, client *kgo.Client, topic string, partitions []int32) ([]kafkaadmin.OpenTransaction, error) {
	owner := func() (kmsg.Requestor, error) { return route.OwnerKafkaClient(ctx) }
	return kafkaadmin.OpenTransactions(ctx, client, map[string][]int32{topic: partitions}, owner)
}

// HangingTransaction identifies a hanging transaction of a topic.
type HangingTransaction struct {
	Partition   int32       `json:"partition" minimum:"0"`
	StartOffset route.Int64 `json:"start_offset"`
}

type abortHangingInput struct {
	TopicPath
	Body HangingTransaction
}

// abortHanging writes an abort marker to one partition (KIP-664). It refuses a transaction that a
// coordinator knows, because that one could still commit in its other partitions.
func abortHanging(ctx context.Context, client *kgo.Client, in *abortHangingInput) (route.None, error) {
	open, err := openTransactions(ctx, client, in.Topic, []int32{in.Body.Partition})
	if err != nil {
		return route.None{}, err
	}
	i := slices.IndexFunc(open, func(t kafkaadmin.OpenTransaction) bool {
		return t.Producer.CurrentTxnStartOffset == int64(in.Body.StartOffset)
	})
	if i < 0 {
		return route.None{}, route.Errorf(http.StatusConflict, "no_open_transaction", "no open transaction of %s-%d starts at offset %d", in.Topic, in.Body.Partition, in.Body.StartOffset)
	}
	t := open[i]
	if t.ID != "" {
		return route.None{}, route.Errorf(http.StatusConflict, "transaction_not_hanging", "the transaction is not hanging: abort it by its transactional ID, %q", t.ID)
	}
	if !t.Hanging {
		return route.None{}, route.Errorf(http.StatusConflict, "transaction_not_hanging", "the transaction is not hanging: its transactional ID is hidden by your ACLs")
	}
	if err := kafkaadmin.AbortHanging(ctx, client, t); err != nil {
		return route.None{}, fmt.Errorf("abort the transaction: %w", err)
	}
	return route.None{}, nil
}
