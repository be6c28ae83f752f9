package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth"
	"cairn/engine/broker/budget"
	"cairn/engine/control/doctor"
)

// diagnosed reports whether the doctor has a finding of that grade with the text.
func diagnosed(n *Node, grade doctor.Grade, text string) bool {
	for _, f := range doctor.Diagnose(n.health.Facts()) {
		if f.Grade == grade && strings.Contains(f.Text, text) {
			return true
		}
	}
	return false
}

func usageOf(n *Node, kind string) budget.Usage {
	for _, u := range n.broker.ClientState() {
		if u.Kind == kind {
			return u
		}
	}
	return budget.Usage{}
}

// New transactional ids wait while all state is within the retry window, and are served once the
// window is shorter. A connected producer keeps its id in memory; after a restart its id is evicted,
// and the producer still commits.
//
// Settings: cairn.retry.window.ms.
func TestTransactionalIDsBeyondTheBudget(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Limits.ClientState.TransactionalIDBytesMax = 5000
	cfg.Kafka.Settings["transaction.state.log.num.partitions"] = "1"
	n := open(t, cfg)
	defer func() { closeNode(t, n) }()
	ctx := inTime(t)
	rare := kafkaClient(t, n, kgo.TransactionalID("rare"))
	transact := func() {
		t.Helper()
		err := errors.Join(rare.BeginTransaction(), rare.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(), rare.EndTransaction(ctx, kgo.TryCommit))
		if err != nil {
			t.Fatal(err)
		}
	}
	transact()
	jobs, count := kafkaClient(t, n), 0
	start := func() error {
		count++
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = kmsg.StringPtr(fmt.Sprint("job ", count)), 60_000
		resp, err := req.RequestWith(ctx, jobs.SeedBrokers()[0])
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	inMemory := func() bool {
		described, err := kadm.NewClient(jobs).DescribeTransactions(ctx, "rare")
		return err == nil && described["rare"].Err == nil
	}
	flood := func() {
		evicted := usageOf(n, budget.TransactionalIDs).Evicted
		waitSoon(t, "evictions", func() bool { return start() == nil && usageOf(n, budget.TransactionalIDs).Evicted > evicted+40 })
	}
	waitSoon(t, "a refusal", func() bool { return errors.Is(start(), kerr.CoordinatorNotAvailable) })
	if u := usageOf(n, budget.TransactionalIDs); u.Evicted != 0 || !diagnosed(n, doctor.Bad, "lower cairn.retry.window.ms") {
		t.Errorf("%+v: %v", u, doctor.Diagnose(n.health.Facts()))
	}
	if _, err := kadm.NewClient(jobs).AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "cairn.retry.window.ms", Value: kmsg.StringPtr("1")}}); err != nil {
		t.Fatal(err)
	}
	if flood(); !inMemory() {
		t.Error("the id of a connected producer was evicted")
	}
	cfg.Kafka.Listen = n.Addresses()["kafka"].String()
	closeNode(t, n)
	n = open(t, cfg)
	if flood(); inMemory() {
		t.Error("the id of a disconnected producer was not evicted")
	}
	transact()
}

// Short-lived producers on one connection are evicted, and one with a connection of its own is not.
func TestAConnectedProducerIsNotEvicted(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Limits.ClientState.ProducerBytesMax = 1000
	cfg.Kafka.Settings["cairn.retry.window.ms"] = "1"
	n := open(t, cfg)
	defer closeNode(t, n)
	ctx := inTime(t)
	produce := func() *kgo.Client {
		c := kafkaClient(t, n)
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		return c
	}
	connected := produce()
	for range 60 {
		produce().Close()
	}
	id, _, _ := connected.ProducerID(ctx)
	described, err := kadm.NewClient(connected).DescribeProducers(ctx, kadm.TopicsSet{"t": {0: {}}})
	active := described["t"].Partitions[0].ActiveProducers
	if _, ok := active[id]; err != nil || !ok || len(active) > 25 {
		t.Errorf("%d producers; the connected one among them: %v; %v", len(active), ok, err)
	}
}

// The doctor of any node reports the client state of all.
func TestClientStateOfTheCluster(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokers(t)
		for _, n := range s.nodes {
			waitSoon(t, "the accounts of three nodes", func() bool {
				limited := map[int32]bool{}
				for _, u := range n.health.Facts().ClientState {
					limited[u.Node] = limited[u.Node] || u.Kind == budget.Groups && u.Limit > 0
				}
				return limited[1] && limited[2] && limited[3]
			})
		}
	})
}

func TestUsersAreLimited(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Limits.ClientState.UsersMax = 1
	n := open(t, cfg)
	defer closeNode(t, n)
	ctx := inTime(t)
	if err := n.accounts.Users.Create(ctx, "anna", "correct horse", auth.Admin, false); err != nil {
		t.Fatal(err)
	}
	if err := n.accounts.Users.Create(ctx, "bert", "correct horse", auth.NoRole, false); !errors.Is(err, auth.ErrTooManyUsers) {
		t.Errorf("one user too many: %v", err)
	}
	if err := n.accounts.Users.SetPassword(ctx, "anna", "battery staple"); err != nil || !diagnosed(n, doctor.Bad, "the limit of 1 users is reached") {
		t.Errorf("a change at the limit: %v; %v", err, doctor.Diagnose(n.health.Facts()))
	}
}
