package kafkaadmin

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fakeCluster has the partition t-0 and the producer 7.
type fakeCluster struct {
	starts    []int64 // the first offset of the open transaction, for each DescribeProducers request
	known     []int32 // the partitions of t in the coordinator's transaction; nil hides the ID
	listError int16
}

func (c *fakeCluster) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.DescribeProducersResponse:
		r.Topics = []kmsg.DescribeProducersResponseTopic{{Topic: "t", Partitions: []kmsg.DescribeProducersResponseTopicPartition{{
			ActiveProducers: []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{{ProducerID: 7, CurrentTxnStartOffset: c.starts[0]}},
		}}}}
		c.starts = c.starts[1:]
	case *kmsg.ListTransactionsResponse:
		if r.ErrorCode = c.listError; c.known != nil {
			r.TransactionStates = []kmsg.ListTransactionsResponseTransactionState{{TransactionalID: "id"}}
		}
	case *kmsg.DescribeTransactionsResponse:
		r.TransactionStates = []kmsg.DescribeTransactionsResponseTransactionState{{
			TransactionalID: "id", ProducerID: 7, Topics: []kmsg.DescribeTransactionsResponseTransactionStateTopic{{Topic: "t", Partitions: c.known}},
		}}
	}
	return response, nil
}

func TestOnlyATransactionThatNoCoordinatorKnowsHangs(t *testing.T) {
	open := []int64{5, 5}
	for name, c := range map[string]struct {
		caller, owner fakeCluster
		want          string
	}{
		"unknown":              {fakeCluster{starts: open}, fakeCluster{}, `"" hangs`},
		"known":                {fakeCluster{starts: open, known: []int32{0}}, fakeCluster{}, `"id"`},
		"in another partition": {fakeCluster{starts: open, known: []int32{1}}, fakeCluster{known: []int32{1}}, `"" hangs`},
		"hidden":               {fakeCluster{starts: open}, fakeCluster{known: []int32{0}}, `""`},
		"ended":                {fakeCluster{starts: []int64{5, -1}}, fakeCluster{}, ""},
		"followed by another":  {fakeCluster{starts: []int64{5, 9}}, fakeCluster{}, ""},
		"coordinator loading":  {fakeCluster{starts: open, listError: kerr.CoordinatorLoadInProgress.Code}, fakeCluster{}, ""},
	} {
		found, err := OpenTransactions(t.Context(), &c.caller, map[string][]int32{"t": {0}}, func() (kmsg.Requestor, error) { return &c.owner, nil })
		got := ""
		for _, transaction := range found {
			if got += strconv.Quote(transaction.ID); AbortHanging(t.Context(), &c.caller, transaction) == nil {
				got += " hangs"
			}
		}
		if got != c.want || !errors.Is(err, kerr.ErrorForCode(c.caller.listError)) {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, c.want)
		}
	}
}
