package replica

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"cairn/engine/broker/budget"
	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

const (
	budgetBytes = 24_000 // about 500 single-use producers
	retryWindow = 10 * time.Minute
)

// budgeted is a rig whose partitions have a small budget, on two shards.
type budgeted struct {
	*rig
	*budget.Budget
}

func startBudgeted(t *testing.T) budgeted {
	cfg := testConfig()
	b := budgeted{start(t, vfs.NewMem(), 1, cfg), budget.New(budget.Config{
		Producers: budgetBytes, RetryWindow: func() time.Duration { return retryWindow }, Log: slog.New(slog.DiscardHandler),
	})}
	b.shards = NewShards(ShardsConfig{Count: 2, QueueMax: 10_000, StageBytesMax: 2048}, Deps{Runtime: b.sched, Budget: b.Budget})
	return b
}

// open opens a partition of its own topic, and leads it.
func (b budgeted) open(number int32) *rig {
	b.t.Helper()
	cfg, name := testConfig(), seglog.TopicPartition{Topic: "budgeted", Partition: number}
	cfg.ProducersMax, cfg.Log.SegmentBytes = 0, 1<<20
	log, err := b.dir.Open(name, cfg.Log)
	if errors.Is(err, seglog.ErrNotExist) {
		log, err = b.dir.Create(name, seglog.ID{2}, cfg.Log)
	}
	g := *b.rig
	if err == nil {
		g.r, err = b.shards.Open(log, log.View().EndOffset(), cfg)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	g.lead(log.View().LatestEpoch() + 1)
	return &g
}

func (g *rig) closeReplica() {
	g.t.Helper()
	done := false
	g.r.Close(false, func(err error) { done = err == nil })
	if !g.sched.RunUntil(time.Minute, func() bool { return done }) {
		g.t.Fatal("not closed")
	}
	g.sched.RunFor(time.Millisecond)
}

// produce appends one record and waits for the result.
func (g *rig) produce(pid int64, seq int32) *sent {
	s := g.send(pid, seq, 1, -1)
	g.wait(s)
	return s
}

// flood has n new producers write one record each, and returns how many were admitted.
func (g *rig) flood(first int64, n int) (admitted int) {
	g.t.Helper()
	for i := range int64(n) {
		switch s := g.produce(first+i, 0); {
		case s.Err == nil:
			admitted++
		case !errors.Is(s.Err, partition.ErrProducerStateFull):
			g.t.Fatal(s.Err)
		default:
			return admitted
		}
	}
	return admitted
}

// remembers reports whether a retry of a producer's batch is detected.
func (g *rig) remembers(pid int64, seq int32) bool {
	end := g.r.View().End
	return g.produce(pid, seq).Err == nil && g.r.View().End == end
}

func TestNewProducersWaitWhileAllStateIsWithinTheRetryWindow(t *testing.T) {
	b := startBudgeted(t)
	g := b.open(0)
	g.produce(1, 0)
	g.produce(1, 1)
	admitted := g.flood(100, 1000)
	if admitted < 400 || admitted > 500 || b.Producers.Usage(0).Refused != 1 {
		t.Fatalf("%d producers admitted: %+v", admitted, b.Producers.Usage(0))
	}
	if !g.remembers(100, 0) {
		t.Error("the first producer was evicted within the retry window")
	}
	if known, returning := g.produce(1, 2), g.produce(2, 70); known.Err != nil || returning.Err != nil {
		t.Errorf("a known producer: %v; one that was evicted earlier: %v", known.Err, returning.Err)
	}
	refused := int64(100 + admitted)
	if behind := g.produce(refused, 1); !errors.Is(behind.Err, partition.ErrOutOfOrderSequence) {
		t.Errorf("the batch behind a refused one: %v", behind.Err)
	}
	g.sched.RunFor(retryWindow)
	if again := g.produce(refused, 0); again.Err != nil {
		t.Errorf("after the retry window: %v", again.Err)
	}
}

func TestAConnectedProducerAtWorkMayUseAnotherPartition(t *testing.T) {
	b := startBudgeted(t)
	first, second := b.open(0), b.open(1)
	connection := b.Connections.Open()
	connection.Use(1)
	first.produce(1, 0)
	first.flood(100, 1000)
	connection.Use(2)
	if atWork, newcomer := second.produce(1, 0), second.produce(2, 0); atWork.Err != nil || !errors.Is(newcomer.Err, partition.ErrProducerStateFull) {
		t.Errorf("the producer at work: %v; the new one: %v", atWork.Err, newcomer.Err)
	}
}

func TestEvictionSparesReusedAndConnectedProducersOnAllShards(t *testing.T) {
	b := startBudgeted(t)
	quiet, busy := b.open(0), b.open(1)
	quiet.produce(1, 0)
	quiet.produce(1, 1)
	quiet.produce(2, 0)
	b.Connections.Open().Use(2)
	quiet.flood(100, 300)
	for round := range int64(20) {
		b.sched.RunFor(retryWindow / 2)
		if admitted := busy.flood(1000*(round+1), 100); admitted != 100 || b.Producers.Used() > budgetBytes {
			t.Fatalf("round %d: %d admitted, %d bytes", round, admitted, b.Producers.Used())
		}
	}
	if reused, connected, single := quiet.remembers(1, 1), quiet.remembers(2, 0), quiet.remembers(100, 0); !reused || !connected || single {
		t.Errorf("remembered: reused %v, connected %v, single-use %v", reused, connected, single)
	}
	quiet.closeReplica()
	if busy.closeReplica(); b.Producers.Used() != 0 || b.Replayed.Used() != 0 {
		t.Errorf("without partitions: %d bytes, %d replayed", b.Producers.Used(), b.Replayed.Used())
	}
}

// A node opens logs with far more producers than its budget holds, as release 1fd5b15 left them.
func TestReplayStaysWithinTheBudget(t *testing.T) {
	b := startBudgeted(t)
	small := b.shards
	b.shards = NewShards(ShardsConfig{Count: 1, QueueMax: 10_000, StageBytesMax: 2048}, Deps{Runtime: b.sched})
	sizes := []int{2000, 2000, 20}
	for i, n := range sizes {
		g := b.open(int32(i))
		g.flood(1, n)
		g.closeReplica()
	}
	b.shards = small
	var all []*rig
	for i := range sizes {
		all = append(all, b.open(int32(i)))
		if used := b.Replayed.Used(); used > b.Producers.Bytes(budget.Target)*11/10 {
			t.Fatalf("%d bytes after partition %d", used, i)
		}
	}
	for i, g := range all {
		if oldest := int64(max(sizes[i]-100, 1)); !g.remembers(oldest, 0) || !g.remembers(int64(sizes[i]), 0) {
			t.Errorf("partition %d has lost one of its last 100 producers", i)
		}
	}
	if admitted := all[0].flood(10_000, 1000); admitted < 50 || !all[1].remembers(1999, 0) {
		t.Errorf("%d new producers admitted right after the start; they must not displace the replayed ones", admitted)
	}
}

// A follower cannot refuse what its leader has accepted.
func TestAFollowerStaysBelowTheCeiling(t *testing.T) {
	for behind, level := range map[bool]budget.Level{false: budget.Ceiling, true: budget.Target} {
		b := startBudgeted(t)
		leader, follower := start(t, vfs.NewMem(), 1, testConfig()), b.open(0)
		leader.flood(1, 3000)
		follower.r.Resign(5)
		follower.sched.RunFor(1)
		for scan := batch.Scan(leader.bytes()); scan.Next(); {
			requested := follower.r.View().Position()
			if err := follower.take(&CopyRequest{From: requested, Batches: scan.Bytes(), Behind: behind, FetchResponse: FetchResponse{HighWatermark: requested.Offset}}); err != nil {
				t.Fatal(err)
			}
			if used := b.Producers.Used(); used > b.Producers.Bytes(level)*115/100 {
				t.Fatalf("behind %v: %d bytes at offset %d", behind, used, requested.Offset)
			}
		}
		if early := b.Producers.Usage(0).EvictedEarly; behind != (early == 0) {
			t.Errorf("behind %v: %d producers reported as evicted early", behind, early)
		}
		if follower.lead(6); !follower.remembers(2800, 0) {
			t.Errorf("behind %v: a recent producer is unknown after a failover", behind)
		}
	}
}

// Transactional producers are refused before they append anything, and that must start evictions too.
func TestVerificationResumesAfterTheRetryWindow(t *testing.T) {
	b := startBudgeted(t)
	g := b.open(0)
	for pid := int64(1); g.produce(pid, 7).Err == nil && pid < 1000; pid++ { // evicted producers may use the reserve
	}
	verify := func() (err error) {
		g.r.PostProducers(func(p *partition.Producers, _ error) {
			_, err = p.Verify(&batch.Header{ProducerID: 5000}, true, time.Second)
		})
		g.sched.RunFor(2 * time.Second)
		return err
	}
	before := b.Producers.Usage(0).Refused
	if err := verify(); !errors.Is(err, partition.ErrProducerStateFull) || b.Producers.Usage(0).Refused != before+1 {
		t.Fatalf("%v: %+v", err, b.Producers.Usage(0))
	}
	g.sched.RunFor(retryWindow)
	if first, retried := verify(), verify(); retried != nil {
		t.Errorf("after the retry window: %v, and then %v", first, retried)
	}
}

// What a node remembers of waiting producers must not itself keep them out.
func TestWaitingProducersDoNotFillTheBudget(t *testing.T) {
	b := startBudgeted(t)
	g := b.open(0)
	g.flood(1, 1000)
	admitted := 0
	for range 12 {
		for pid := range int64(700) {
			if g.produce(1000+pid, 0).Err == nil {
				admitted++
			}
		}
		if used := b.Refusals.Used(); used > budgetBytes/3 {
			t.Fatalf("refusals take %d bytes", used)
		}
		g.sched.RunFor(retryWindow / 10)
	}
	if admitted < 300 {
		t.Errorf("%d producers were admitted after the retry window", admitted)
	}
}
