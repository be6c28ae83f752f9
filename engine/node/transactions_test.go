package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A program that copies records in transactions reads, writes and commits its offsets as one.
// Readers of committed data see each record once, and nothing of what was aborted.
func TestTransactions(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokers(t)
		adm := kadm.NewClient(s.kafka())
		if _, err := adm.CreateTopics(t.Context(), 3, 3, nil, "in", "out"); err != nil {
			t.Fatal(err)
		}
		const count = 300
		source := s.kafka(kgo.DefaultProduceTopic("in"))
		for i := range count {
			source.Produce(t.Context(), kgo.StringRecord(fmt.Sprint(i)), func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		if err := source.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		copier, err := kgo.NewGroupTransactSession(s.options(kgo.TransactionalID("copier"), kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics("in"),
			kgo.DefaultProduceTopic("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
		if err != nil {
			t.Fatal(err)
		}
		defer copier.Close()
		ctx := inTime(t)
		for copied, round := 0, 0; copied < count; round++ {
			fetches := copier.PollRecords(ctx, 40)
			if err := errors.Join(fetches.Err(), copier.Begin()); err != nil {
				t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) { copier.Produce(ctx, kgo.StringRecord(string(r.Value)), nil) })
			commit := kgo.TransactionEndTry(round%3 != 1)
			committed, err := copier.End(ctx, commit)
			if err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
			if committed {
				copied += fetches.NumRecords()
			}
		}
		reader := s.kafka(kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		seen := map[string]int{}
		for got := 0; got < count; {
			fetches := reader.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("after %d of %d: %v", got, count, err)
			}
			fetches.EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++; got++ })
		}
		if len(seen) != count {
			t.Errorf("%d different records of %d", len(seen), count)
		}

		s.eventually("the transaction is complete", func() bool {
			listed, err := adm.ListTransactions(ctx, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			return listed["copier"].State == "CompleteCommit"
		})
		offsets, err := adm.FetchOffsets(ctx, "copiers")
		sum := int64(0)
		offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
		if err != nil || sum != count {
			t.Errorf("offsets committed: %d of %d, %v", sum, count, err)
		}
	})
}

// A producer that comes back under its name ends what the older one has begun, and that one is
// fenced.
func TestProducerIsFenced(t *testing.T) {
	t.Parallel()
	n := open(t, testConfig(t.TempDir()))
	defer closeNode(t, n)
	ctx := inTime(t)
	producer := func() *kgo.Client {
		return kafkaClient(t, n, kgo.TransactionalID("a"), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.TransactionTimeout(time.Minute))
	}
	first, second := producer(), producer()
	begin := func(c *kgo.Client, value string) error {
		return errors.Join(c.BeginTransaction(), c.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
	}
	if err := begin(first, "of the first"); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(begin(second, "of the second"), second.EndTransaction(ctx, kgo.TryCommit)); err != nil {
		t.Fatal(err)
	}
	if err := first.EndTransaction(ctx, kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) && !errors.Is(err, kerr.InvalidProducerEpoch) {
		t.Errorf("the first producer's commit: %v", err)
	}
	reader := kafkaClient(t, n, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	fetches := reader.PollFetches(ctx)
	if got := fetches.Records(); fetches.Err() != nil || len(got) != 1 || string(got[0].Value) != "of the second" {
		t.Errorf("%v %v", got, fetches.Err())
	}
}

// Whichever node is asked, it names what readers of committed records wait for.
func TestEveryNodeNamesAnOpenTransaction(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokers(t)
		ctx := inTime(t)
		adm := kadm.NewClient(s.kafka())
		if _, err := adm.CreateTopic(ctx, 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		producer := s.kafka(kgo.TransactionalID("till-7"), kgo.DefaultProduceTopic("t"))
		if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(ctx, kgo.StringRecord("sold")).FirstErr()); err != nil {
			t.Fatal(err)
		}
		for id, n := range s.nodes {
			if got := n.broker.HeldBack(0); got.Long.Count != 1 || !strings.HasPrefix(got.Long.String(), `"till-7" open for `) || got.Late.Count != 0 {
				t.Errorf("node %d: %+v", id, got)
			}
			if got := n.broker.HeldBack(time.Minute); got.Long.Count != 0 {
				t.Errorf("node %d, not for a minute: %+v", id, got)
			}
		}
	})
}
