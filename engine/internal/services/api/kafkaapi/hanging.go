package kafkaapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/services/api"
)

// OpenTransactions lists the transactions that hold back read_committed consumers of a topic.
type OpenTransactions struct {
	Transactions []OpenTransaction `json:"transactions"`
}

// OpenTransaction is an undecided transaction in a partition.
type OpenTransaction struct {
	Partition     int32     `json:"partition"`
	StartOffset   api.Int64 `json:"start_offset"`
	ProducerID    api.Int64 `json:"producer_id"`
	ProducerEpoch int32     `json:"producer_epoch"`
	LastWriteMs   api.Int64 `json:"last_write_ms"`
	ID            string    `json:"id,omitempty" doc:"The transactional ID. Absent if the transaction is hanging, or the caller may not describe the ID."`
	Hanging       bool      `json:"hanging" doc:"No coordinator knows the transaction, so it never ends by itself."`

	coordinatorEpoch int32
}

func topicTransactions(ctx context.Context, client *kgo.Client, in *TopicPath) (OpenTransactions, error) {
	topic, _, err := lookUpTopic(ctx, client, in.Topic)
	if err != nil {
		return OpenTransactions{}, err
	}
	var partitions []int32
	for _, p := range topic.Partitions {
		partitions = append(partitions, p.Partition)
	}
	open, err := openTransactions(ctx, client, in.Topic, partitions)
	return OpenTransactions{orEmpty(open)}, err
}

// openTransactions returns the partitions' open transactions, each with the transactional ID whose
// coordinator will end it.
func openTransactions(ctx context.Context, client *kgo.Client, topic string, partitions []int32) ([]OpenTransaction, error) {
	open, err := undecided(ctx, client, topic, partitions)
	if err != nil || len(open) == 0 {
		return nil, err
	}
	visible, err := coordinatorStates(ctx, client, open)
	if err != nil {
		return nil, err
	}
	all := visible
	if slices.ContainsFunc(open, func(t OpenTransaction) bool { return t.idIn(visible, topic) == "" }) {
		// The caller's ACLs may hide the ID of a transaction that is still in use.
		owner, err := api.OwnerKafkaClient(ctx)
		if err == nil {
			all, err = coordinatorStates(ctx, owner, open)
		}
		if err != nil {
			return nil, err
		}
	}
	// A transaction that ended after the first look would seem to hang, so look again.
	still, err := undecided(ctx, client, topic, partitions)
	open = slices.DeleteFunc(still, func(t OpenTransaction) bool {
		return !slices.ContainsFunc(open, func(o OpenTransaction) bool { return o.Partition == t.Partition && o.StartOffset == t.StartOffset })
	})
	for i, t := range open {
		open[i].ID, open[i].Hanging = t.idIn(visible, topic), t.idIn(all, topic) == ""
	}
	return open, err
}

// coordinatorStates describes the transactional IDs of the transactions' producers.
func coordinatorStates(ctx context.Context, client *kgo.Client, open []OpenTransaction) ([]Transaction, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	for _, t := range open {
		req.ProducerIDFilters = append(req.ProducerIDFilters, int64(t.ProducerID))
	}
	ids, err := transactionalIDs(ctx, client, req)
	if err != nil {
		return nil, err
	}
	return describeTransactions(ctx, client, ids)
}

// idIn returns the ID under which a coordinator knows the transaction, or "".
func (o OpenTransaction) idIn(known []Transaction, topic string) string {
	includes := func(p TopicPartitions) bool { return p.Topic == topic && slices.Contains(p.Partitions, o.Partition) }
	for _, t := range known {
		if t.ProducerID == o.ProducerID && slices.ContainsFunc(t.Topics, includes) {
			return t.ID
		}
	}
	return ""
}

// undecided asks the partitions' leaders for their open transactions.
func undecided(ctx context.Context, client *kgo.Client, topic string, partitions []int32) (open []OpenTransaction, _ error) {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: partitions}}}
	responses, err := gather[*kmsg.DescribeProducersResponse](ctx, client, req)
	for _, resp := range responses {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, failure(p.ErrorCode, p.ErrorMessage, "partition %d", p.Partition))
				for _, a := range p.ActiveProducers {
					if a.CurrentTxnStartOffset >= 0 {
						open = append(open, OpenTransaction{
							Partition: p.Partition, StartOffset: api.Int64(a.CurrentTxnStartOffset), ProducerID: api.Int64(a.ProducerID),
							ProducerEpoch: a.ProducerEpoch, LastWriteMs: api.Int64(a.LastTimestamp), coordinatorEpoch: a.CoordinatorEpoch,
						})
					}
				}
			}
		}
	}
	if err != nil {
		return nil, fmt.Errorf("describe the producers of %s: %w", topic, err)
	}
	slices.SortFunc(open, func(a, b OpenTransaction) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.StartOffset, b.StartOffset))
	})
	return open, nil
}

// HangingTransaction identifies a hanging transaction of a topic.
type HangingTransaction struct {
	Partition   int32     `json:"partition" minimum:"0"`
	StartOffset api.Int64 `json:"start_offset"`
}

type abortHangingInput struct {
	TopicPath
	Body HangingTransaction
}

// abortHanging writes an abort marker to one partition (KIP-664). It refuses a transaction that a
// coordinator knows, because that one could still commit in its other partitions.
func abortHanging(ctx context.Context, client *kgo.Client, in *abortHangingInput) (api.None, error) {
	open, err := openTransactions(ctx, client, in.Topic, []int32{in.Body.Partition})
	if err != nil {
		return api.None{}, err
	}
	i := slices.IndexFunc(open, func(t OpenTransaction) bool { return t.StartOffset == in.Body.StartOffset })
	if i < 0 {
		return api.None{}, api.Errorf(http.StatusConflict, "no_open_transaction", "no open transaction of %s-%d starts at offset %d", in.Topic, in.Body.Partition, in.Body.StartOffset)
	}
	t := open[i]
	if t.ID != "" {
		return api.None{}, api.Errorf(http.StatusConflict, "transaction_not_hanging", "the transaction is not hanging: abort it by its transactional ID, %q", t.ID)
	}
	if !t.Hanging {
		return api.None{}, api.Errorf(http.StatusConflict, "transaction_not_hanging", "the transaction is not hanging: its transactional ID is hidden by your ACLs")
	}
	req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: int64(t.ProducerID), ProducerEpoch: int16(t.ProducerEpoch), CoordinatorEpoch: max(t.coordinatorEpoch, 0),
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: in.Topic, Partitions: []int32{t.Partition}}},
	}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return api.None{}, fmt.Errorf("abort the transaction: %w", err)
	}
	for _, m := range resp.Markers {
		for _, topic := range m.Topics {
			for _, p := range topic.Partitions {
				err = cmp.Or(err, failure(p.ErrorCode, nil, "abort the transaction"))
			}
		}
	}
	return api.None{}, err
}
