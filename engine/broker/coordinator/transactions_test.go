package coordinator

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/txn"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// txnBench is a coordinator of transactions whose partitions of topics answer as they are told.
type txnBench struct {
	*Transactions
	t      *testing.T
	s      *mailbox.Scheduler
	log    *memLog
	next   int64
	marked []txn.Markers
	deaf   []txn.Partition // take no marker
}

func newTxnBench(t *testing.T) *txnBench {
	b := &txnBench{t: t, s: mailbox.NewScheduler(1, clock.NewVirtual(time.Unix(1e9, 0))), log: &memLog{epoch: 1, auto: true}}
	b.Transactions = NewTransactions(limits.Derive(256<<20).Group, TransactionsDeps{
		Runtime: b.s, Observer: observe.Discard(), PartitionFor: func(string) int32 { return 0 }, GoodClock: func(clock.Now) bool { return true },
		Settings: func() txn.Settings {
			return txn.Settings{TimeoutMax: time.Hour, Expiration: 24 * time.Hour, Version: txn.BumpsEpoch, IDsMax: 10, PartitionsMax: 100}
		},
		ProducerID: func(done func(int64, error)) {
			if b.next++; b.next == 1 {
				done(0, errors.New("not yet"))
				return
			}
			done(b.next, nil)
		},
		Mark: func(m txn.Markers, epoch int32, done func([]txn.Partition)) {
			if epoch != b.log.epoch {
				t.Errorf("markers of epoch %d, want %d", epoch, b.log.epoch)
			}
			took := slices.DeleteFunc(slices.Clone(m.Partitions), func(p txn.Partition) bool { return slices.Contains(b.deaf, p) })
			m.Partitions = took
			b.marked = append(b.marked, m)
			done(took)
		},
	})
	return b
}

func (b *txnBench) request(q txn.Request) txn.Response {
	b.t.Helper()
	var got *txn.Response
	b.Submit(context.Background(), q, func(a txn.Response) { got = &a })
	if !b.s.RunUntil(10*time.Second, func() bool { return got != nil }) {
		b.t.Fatal("no answer")
	}
	return *got
}

func TestTransactionsOfAPartition(t *testing.T) {
	b := newTxnBench(t)
	id := txn.Target{ID: "a"}
	begin := func() txn.Response {
		return b.request(&txn.Init{Target: id, Timeout: time.Minute, Producer: -1, Epoch: -1})
	}
	if a := begin(); a.Err != kerr.NotCoordinator {
		t.Fatalf("not led: %v", a.Err)
	}
	b.Lead(0, b.log, 1)
	b.s.RunFor(2 * time.Second)
	p := begin()
	if p.Err != nil {
		t.Fatal(p.Err)
	}
	here, there := txn.Partition{Topic: "t", Partition: 1}, txn.Partition{Topic: "t", Partition: 2}
	b.deaf = []txn.Partition{there}
	if a := b.request(&txn.Add{Target: id, Producer: p.Producer, Epoch: p.Epoch, Version: txn.BumpsEpoch, Partitions: []txn.Partition{here, there}}); a.Err != nil {
		t.Fatal(a.Err)
	}
	end := b.request(&txn.End{Target: id, Producer: p.Producer, Epoch: p.Epoch, Version: txn.BumpsEpoch, Commit: true})
	if end.Err != nil || end.Producer != p.Producer || end.Epoch != p.Epoch+1 {
		t.Fatalf("%+v", end)
	}
	b.s.RunFor(time.Second)
	if a := begin(); a.Err != kerr.ConcurrentTransactions {
		t.Errorf("a partition has no marker yet: %+v", a)
	}

	// Another node leads the partition, and does what this one has begun.
	b.Resign(0)
	b.log.epoch = 2
	b.marked = nil
	b.Lead(0, b.log, 2)
	b.s.RunFor(time.Second)
	if len(b.marked) < 2 || !b.marked[0].Commit || !slices.Equal(b.marked[0].Partitions, []txn.Partition{here}) {
		t.Fatalf("after a change of the leader: %+v", b.marked)
	}
	b.deaf = nil
	b.s.RunFor(time.Second)
	if last := b.marked[len(b.marked)-1]; !slices.Equal(last.Partitions, []txn.Partition{there}) {
		t.Errorf("who has its marker is asked again: %+v", last)
	}
	if a := begin(); a.Err != nil || a.Epoch != end.Epoch+1 {
		t.Errorf("the next producer: %+v", a)
	}
	b.List(context.Background(), func(all []*txn.Described, err *kerr.Error) {
		if err != nil || len(all) != 1 || all[0].State != txn.Empty {
			t.Errorf("%+v %v", all, err)
		}
	})
	b.s.RunFor(time.Second)
	b.Close()
	if a := begin(); a.Err != kerr.CoordinatorNotAvailable {
		t.Errorf("closed: %v", a.Err)
	}
}
