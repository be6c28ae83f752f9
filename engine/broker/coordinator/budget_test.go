package coordinator

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/budget"
	"cairn/engine/broker/group"
	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
)

const idBudgetBytes = 30_000 // about 100 ids

// withBudget replaces the bench's coordinator by one with a budget, which leads the same log.
func (b *txnBench) withBudget(bytes int64) *budget.Budget {
	b.Close()
	deps, settings := b.deps, b.deps.Settings()
	settings.IDsMax = 1 << 20
	deps.Settings = func() txn.Settings { return settings }
	deps.Budget = budget.New(budget.Config{TransactionalIDs: bytes, RetryWindow: func() time.Duration { return time.Minute }, Log: slog.New(slog.DiscardHandler)})
	b.Transactions = NewTransactions(limits.Derive(0).Group, deps)
	b.Lead(0, b.log, 1)
	b.s.RunFor(2 * time.Second)
	return deps.Budget
}

func (b *txnBench) init(id string) txn.Response {
	return b.request(&txn.Init{Target: txn.Target{ID: id}, Timeout: time.Minute, Producer: -1, Epoch: -1})
}

func (b *txnBench) add(id string, p txn.Response) *kerr.Error {
	return b.request(&txn.Add{Target: txn.Target{ID: id}, Producer: p.Producer, Epoch: p.Epoch, Partitions: []txn.Partition{{Topic: "t"}}}).Err
}

func (b *txnBench) inMemory(id string) bool {
	return b.request(&txn.Describe{Target: txn.Target{ID: id}}).Err == nil
}

func TestTransactionalIDsAreEvictedAndRestored(t *testing.T) {
	b := newTxnBench(t)
	all := b.withBudget(idBudgetBytes)
	rare := b.init("rare")
	all.Connections.Open().Use(b.init("connected").Producer)
	admitted := 0
	for b.init(fmt.Sprint("burst ", admitted)).Err == nil && admitted < 1000 {
		admitted++
	}
	if u := all.TransactionalIDs.Usage(0); admitted < 90 || admitted > 110 || u.Refused != 1 || u.Evicted != 0 {
		t.Fatalf("within the retry window: %d ids admitted, %+v", admitted, u)
	}
	b.s.RunFor(time.Minute)
	for i := range 500 {
		if a := b.init(fmt.Sprint("job ", i)); a.Err != nil || all.TransactionalIDs.Used() > idBudgetBytes {
			t.Fatalf("id %d: %v, %d bytes", i, a.Err, all.TransactionalIDs.Used())
		}
		b.s.RunFor(2 * time.Second)
	}
	if b.inMemory("rare") || !b.inMemory("connected") {
		t.Errorf("in memory: the idle id %v, the connected one %v", b.inMemory("rare"), b.inMemory("connected"))
	}
	if err := b.add("rare", rare); err != nil {
		t.Errorf("the producer of an evicted id: %v", err)
	}
	b.Resign(0)
	if b.s.RunFor(time.Second); all.TransactionalIDs.Used() != 0 {
		t.Errorf("%d bytes without a partition", all.TransactionalIDs.Used())
	}
}

// A log with far more ids than the budget holds, as release 1fd5b15 left it, loads within the
// budget and loses none.
func TestALoadStaysWithinTheBudget(t *testing.T) {
	b := newTxnBench(t)
	b.withBudget(1 << 30)
	first, open := b.init("first"), b.init("open")
	if err := b.add("open", open); err != nil {
		t.Fatal(err)
	}
	for i := range 2000 {
		b.init(fmt.Sprint("job ", i))
	}
	account := b.withBudget(idBudgetBytes).TransactionalIDs
	if !account.Below(budget.Evicting) || b.inMemory("first") || !b.inMemory("open") {
		t.Errorf("%d bytes; in memory: the first id %v, the open transaction %v", account.Used(), b.inMemory("first"), b.inMemory("open"))
	}
	if old, fresh := b.add("first", first), b.init("new").Err; old != nil || fresh != nil {
		t.Errorf("the first id: %v; a new one: %v", old, fresh)
	}
	b.s.RunFor(30 * time.Hour)
	if account := b.withBudget(1 << 30).TransactionalIDs; account.Used() != 0 {
		t.Errorf("after their expiration the log still holds %d bytes of ids", account.Used())
	}
}

// After a failover, a node coordinates three times the groups that its share holds.
func TestExistingGroupsContinueAfterALoadBeyondTheBudget(t *testing.T) {
	b := newBench(t, 1)
	b.start()
	commitError := func(id string, partition int32) *kerr.Error {
		a := b.request(commit(id, partition, 1)).now().(*group.CommitResponse)
		if a.Err != nil {
			return a.Err
		}
		return a.Partitions[0]
	}
	for i := range 100 {
		commitError(fmt.Sprint("g", i), 0)
	}
	b.Close()
	cfg, deps := b.kind.cfg, b.deps
	cfg.Limits.BytesMax, deps.Budget = 30_000, nil
	b.Coordinator = New(cfg, deps)
	t.Cleanup(b.Close)
	b.start()
	if err := commitError("new", 0); err != kerr.PolicyViolation {
		t.Errorf("a new group: %v", err)
	}
	if added, joined := commitError("g0", 1), b.request(join("g1", "")).now().Failure(); added != nil || joined != nil {
		t.Errorf("existing groups: a new offset %v, a new member %v", added, joined)
	}
	partition := int32(2)
	for partition < 1000 && commitError("g0", partition) == nil {
		partition++
	}
	if partition > 50 {
		t.Errorf("the reserve took %d offsets", partition)
	}
}
