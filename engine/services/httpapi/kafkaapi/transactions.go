package kafkaapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/servicekit/route"
)

// TransactionPath is the transactional ID in a route's path.
type TransactionPath struct {
	ID string `path:"id" doc:"The transactional ID, percent-encoded."`
}

// Transaction is the state of a transactional ID.
type Transaction struct {
	ID            string            `json:"id"`
	State         string            `json:"state" doc:"Kafka's name of the state, such as Ongoing, CompleteCommit or Empty."`
	ProducerID    route.Int64       `json:"producer_id"`
	ProducerEpoch int32             `json:"producer_epoch"`
	TimeoutMs     route.Int64       `json:"timeout_ms"`
	StartedMs     *route.Int64      `json:"started_ms,omitempty" doc:"When the latest transaction began."`
	Topics        []TopicPartitions `json:"topics" doc:"The partitions of the open transaction."`
}

// ongoing is the state of a transaction that is neither committed nor aborted yet.
const ongoing = "Ongoing"

type listTransactionsInput struct {
	route.PageRequest
	Filter string `query:"filter" doc:"Only IDs that contain this text, in any case."`
	Open   bool   `query:"open" doc:"Only IDs with an open transaction."`
}

func listTransactions(ctx context.Context, client *kgo.Client, in *listTransactionsInput) (route.Page[Transaction], error) {
	req := kmsg.NewPtrListTransactionsRequest()
	if in.Open {
		req.StateFilters = []string{ongoing}
	}
	ids, err := transactionalIDs(ctx, client, req)
	if err != nil {
		return route.Page[Transaction]{}, err
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return !containsFold(id, in.Filter) })
	page, err := route.Paginate(in.PageRequest, ids, func(id string) string { return id })
	if err != nil {
		return route.Page[Transaction]{}, err
	}
	list, err := describeTransactions(ctx, client, page.Items)
	return route.Page[Transaction]{Items: list, Next: page.Next, Total: page.Total}, err
}

func transactionalIDs(ctx context.Context, client *kgo.Client, req *kmsg.ListTransactionsRequest) ([]string, error) {
	responses, err := gather[*kmsg.ListTransactionsResponse](ctx, client, req)
	ids := map[string]bool{}
	for _, resp := range responses {
		err = cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
		for _, t := range resp.TransactionStates {
			ids[t.TransactionalID] = true
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list transactions: %w", err)
	}
	return slices.Collect(maps.Keys(ids)), nil
}

// describeTransactions returns the IDs' states, ordered by ID. It leaves out IDs that do not exist.
func describeTransactions(ctx context.Context, client *kgo.Client, ids []string) ([]Transaction, error) {
	list := []Transaction{}
	if len(ids) == 0 {
		return list, nil
	}
	responses, err := gather[*kmsg.DescribeTransactionsResponse](ctx, client, &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids})
	if err != nil {
		return nil, fmt.Errorf("describe transactions: %w", err)
	}
	for _, resp := range responses {
		for _, s := range resp.TransactionStates {
			if s.ErrorCode == kerr.TransactionalIDNotFound.Code {
				continue
			}
			if err := failure(s.ErrorCode, nil, "describe transactional ID %q", s.TransactionalID); err != nil {
				return nil, err
			}
			t := Transaction{
				ID: s.TransactionalID, State: s.State, ProducerID: route.Int64(s.ProducerID), ProducerEpoch: int32(s.ProducerEpoch),
				TimeoutMs: route.Int64(s.TimeoutMillis), StartedMs: known(s.StartTimestamp), Topics: []TopicPartitions{},
			}
			for _, topic := range s.Topics {
				t.Topics = append(t.Topics, TopicPartitions{topic.Topic, topic.Partitions})
			}
			list = append(list, t)
		}
	}
	sort.Slice(list, func(i, j int) bool { return list[i].ID < list[j].ID })
	return list, nil
}

func describeTransaction(ctx context.Context, client *kgo.Client, in *TransactionPath) (Transaction, error) {
	list, err := describeTransactions(ctx, client, []string{in.ID})
	if err == nil && len(list) == 0 {
		err = kafkaadmin.Errorf(kerr.TransactionalIDNotFound, "transactional ID %q does not exist", in.ID)
	}
	if err != nil {
		return Transaction{}, err
	}
	return list[0], nil
}

// abortTransaction starts a new producer with the ID, as Kafka's forceTerminateTransaction does. That
// aborts the open transaction, and fences its producer.
func abortTransaction(ctx context.Context, client *kgo.Client, in *TransactionPath) (route.None, error) {
	t, err := describeTransaction(ctx, client, in)
	if err != nil {
		return route.None{}, err
	}
	if t.State != ongoing {
		return route.None{}, route.Errorf(http.StatusConflict, "no_open_transaction", "transactional ID %q has no open transaction: its state is %s", in.ID, t.State)
	}
	if err := kafkaadmin.Fence(ctx, client, in.ID, time.Duration(t.TimeoutMs)*time.Millisecond); err != nil {
		return route.None{}, fmt.Errorf("abort the transaction of %q: %w", in.ID, err)
	}
	return route.None{}, nil
}
