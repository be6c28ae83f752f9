//go:build ageing

package ageing

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	full  = flag.Bool("ageing.full", false, "run the full form: a million producers and transactional ids")
	nodes = flag.Int("ageing.nodes", 1, "the number of nodes")
)

// size is how much a run does. Even the short form exceeds every share of the budget.
type size struct {
	producers, ids, groups int64 // groups are per node
	kills                  int
}

var (
	shortForm = size{producers: 250_000, ids: 50_000, groups: 5000, kills: 4}
	fullForm  = size{producers: 1_000_000, ids: 1_000_000, groups: 50_000, kills: 20}
)

const (
	eventsTopic = "events" // of the sensor and the short-lived producers
	ledgerTopic = "ledger" // of the accountant and the aborted transactions
	partitions  = 12       // of eventsTopic
	// stallMax is how long the run may make no progress.
	stallMax = 3 * time.Minute
)

// run is one ageing run. The first error of any client cancels ctx.
type run struct {
	*cluster
	size
	ctx    context.Context
	cancel context.CancelCauseFunc

	sensor        sensor
	accountant    accountant
	reader        reader
	churns        []*churn
	refusedGroups atomic.Int64
}

func TestAgeing(t *testing.T) {
	r := &run{cluster: startCluster(t, *nodes), size: shortForm}
	if *full {
		r.size = fullForm
	}
	r.groups *= int64(*nodes)
	r.ctx, r.cancel = context.WithCancelCause(t.Context())
	var producing, reading, churning sync.WaitGroup
	stopSensor := make(chan struct{})
	stop := sync.OnceFunc(func() { close(stopSensor) })
	defer func() { r.cancel(nil); stop(); producing.Wait(); reading.Wait(); churning.Wait() }()
	seeds, began := r.Brokers(), time.Now()

	r.setUp()
	r.spawn(&producing, "the long-lived producer", func() error { return r.sensor.run(r.ctx, seeds, stopSensor) })
	r.spawn(&reading, "the consumer group", func() error { return r.reader.run(r.ctx, seeds) })
	r.await("the group's first commit", func() float64 { return float64(r.reader.read.Load()) })
	for _, k := range r.churns {
		for range k.workers {
			r.spawn(&churning, "a short-lived client", func() error { return k.work(r.ctx, seeds, r.progress) })
		}
	}
	for i := 1; i <= r.size.kills; i++ {
		r.await("the short-lived clients", func() float64 { return r.progress() * float64(r.size.kills+1) / float64(i) })
		if i%(r.size.kills/2) == 0 {
			r.transact()
		}
		r.crash()
		t.Logf("%v: kill %d at %.0f %%; at most %d MiB", time.Since(began).Round(time.Second), i, 100*r.progress(), r.anonymousMax>>20)
	}
	r.await("the short-lived clients", r.progress)
	r.transact()
	stop()
	producing.Wait()
	r.await("the consumer group", func() float64 {
		return float64(r.reader.read.Load()) / float64(r.producers+r.sensor.acknowledged.Load())
	})

	r.checkLedger()
	r.checkCounters()
	r.checkGroupCleanup()
	t.Logf("%v: %d producers, %d transactional ids, %d aborts, %d throwaway groups (%d refused), %d records of the long-lived producer",
		time.Since(began).Round(time.Second), r.producers, r.ids, r.ids/abortEvery, r.groups, r.refusedGroups.Load(), r.sensor.acknowledged.Load())
	t.Logf("%d kills, slowest start %v, anonymous memory at most %d MiB", r.cluster.kills, r.slowestStart.Round(time.Millisecond), r.anonymousMax>>20)
}

// setUp creates the topics and the clients. The accountant commits once, so that its transactional
// id looks like the single-use ones.
func (r *run) setUp() {
	for topic, count := range map[string]int{eventsTopic: partitions, ledgerTopic: 1} {
		r.CLI("topic", "create", topic, "--partitions", fmt.Sprint(count))
	}
	r.reader.jobs = make([]bool, r.producers)
	r.churns = []*churn{shortLivedProducers(r.producers), singleUseIDs(r.ids), throwawayGroups(r.groups, &r.refusedGroups)}
	var err error
	if r.accountant.Client, err = newLibraryClient(r.Brokers(), kgo.TransactionalID("accountant"), kgo.TransactionTimeout(startMax)); err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(r.accountant.Close)
	r.transact()
}

func (r *run) spawn(group *sync.WaitGroup, who string, f func() error) {
	group.Go(func() {
		if err := f(); err != nil {
			r.cancel(fmt.Errorf("%s: %w", who, err))
		}
	})
}

// progress is the completed fraction of the slowest kind of short-lived clients.
func (r *run) progress() float64 {
	least := 1.0
	for _, k := range r.churns {
		least = min(least, float64(k.done.Load())/float64(k.total))
	}
	return least
}

// await watches the nodes until a fraction has reached 1. It fails if the fraction stalls.
func (r *run) await(what string, fraction func() float64) {
	r.t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for last, since := -1.0, time.Now(); last < 1; <-tick.C {
		r.sample()
		if err := context.Cause(r.ctx); err != nil {
			r.t.Fatal(err)
		}
		if now := fraction(); now > last {
			last, since = now, time.Now()
		} else if time.Since(since) > stallMax {
			r.t.Fatalf("waiting for %s: no progress beyond %.1f %% for %v", what, 100*last, stallMax)
		}
	}
}

func (r *run) transact() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.ctx, stallMax)
	defer cancel()
	if err := r.accountant.commit(ctx); err != nil {
		r.t.Fatalf("the rarely active transactional producer: %v (%v)", err, context.Cause(ctx))
	}
	id, epoch, _ := r.accountant.ProducerID(ctx)
	r.t.Logf("the rarely active producer has committed; producer id %d, epoch %d", id, epoch)
}

func (r *run) checkLedger() {
	ctx, cancel := context.WithTimeout(r.ctx, stallMax)
	defer cancel()
	want := r.accountant.committed
	if got, err := readLedger(ctx, r.Brokers(), want[len(want)-1]); err != nil || !slices.Equal(got, want) {
		r.t.Errorf("committed records: got %q (%d in all), want %q: %v", got[:min(len(got), 10)], len(got), want, err)
	}
}

// checkCounters makes sure that the run has reached the limits, and that no promise was broken.
func (r *run) checkCounters() {
	for _, n := range r.Nodes {
		r.addCounters(n)
	}
	for _, name := range slices.Sorted(maps.Keys(r.counters)) {
		r.t.Logf("%s %.0f", name, r.counters[name])
	}
	for name, positive := range map[string]bool{
		`client_state_evicted_total{kind="producers"}`:         true,
		`client_state_evicted_total{kind="transactional_ids"}`: true,
		`client_state_refused_total{kind="groups"}`:            true,
		`client_state_evicted_early_total{kind="producers"}`:   false,
	} {
		if value, ok := r.counters[name]; !ok || value > 0 != positive {
			r.t.Errorf("%s is %v", name, value)
		}
	}
	// In the short form, several nodes have space for all ids until the accountant's second commit.
	if r.counters["transactional_ids_restored_total"] == 0 && (*full || len(r.Nodes) == 1) {
		r.t.Error("the transactional id of the rarely active producer was never evicted")
	}
}

// checkGroupCleanup follows the doctor's advice, after which a new group can commit.
func (r *run) checkGroupCleanup() {
	wasFull := r.groupsNearlyFull()
	if out, _ := r.Any().TryCLI("", "doctor"); !strings.Contains(out, "cairn group delete --idle") && wasFull && r.groupsNearlyFull() {
		r.t.Errorf("doctor does not say how to delete idle groups:\n%s", out)
	}
	if out := r.CLI("group", "delete", "--idle", "1s"); strings.Contains(out, "billing") {
		r.t.Errorf("an active group was deleted as idle:\n%s", out[max(len(out)-2000, 0):])
	}
	ctx, cancel := context.WithTimeout(r.ctx, stallMax)
	defer cancel()
	c := newClient(r.Brokers())
	defer c.close()
	if err := commitOnce(ctx, c, "new application"); err != nil {
		r.t.Errorf("a new group after the cleanup: %v", err)
	}
	r.await("the nodes", func() float64 { return 1 })
}
