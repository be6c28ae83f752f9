//go:build backups

package backups

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
	"cairn/test/harness"
)

var (
	kills = flag.Int("backups.kills", 100, "the number of kills")
	nodes = flag.Int("backups.nodes", 1, "the size of the cluster that is killed")
	seed  = flag.Uint64("backups.seed", 1, "chooses the uploads at which the kills happen")
)

// work writes transactions until the context ends. Each sets or deletes one of the worker's keys in
// the compacted topic "state", and writes the same to both partitions of "ledger". Some abort.
func work(ctx context.Context, options []kgo.Opt, worker int) {
	for ctx.Err() == nil {
		client, err := kgo.NewClient(append(slices.Clip(options), kgo.TransactionalID(fmt.Sprint("worker-", worker)))...)
		if err != nil {
			panic(err)
		}
		for err == nil && client.BeginTransaction() == nil {
			key, value := fmt.Appendf(nil, "%d-%d", worker, rand.N(12)), fmt.Append(nil, rand.Int())
			if rand.N(3) == 0 {
				value = nil
			}
			err = client.ProduceSync(ctx, &kgo.Record{Topic: "state", Key: key, Value: value},
				&kgo.Record{Topic: "ledger", Key: key, Value: value}, &kgo.Record{Topic: "ledger", Partition: 1, Key: key, Value: value}).FirstErr()
			time.Sleep(rand.N(time.Duration(20+100*worker) * time.Millisecond)) // other transactions end behind this open one
			if err == nil {
				err = client.EndTransaction(ctx, rand.N(4) > 0)
			}
		}
		client.Close()
	}
}

// rawLedger returns each partition of the ledger with its markers and aborted records.
func (s *site) rawLedger() (logs [2][]*kgo.Record) {
	ctx, ends := harness.Context(s.t), ledgerEnds(s.t, s.client)
	consumer := s.Kafka(kgo.ConsumeTopics("ledger"), kgo.KeepControlRecords())
	defer consumer.Close()
	for len(logs[0]) < ends[0] || len(logs[1]) < ends[1] {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { logs[r.Partition] = append(logs[r.Partition], r) })
		harness.Must(s.t, ctx.Err())
	}
	return logs
}

func ledgerEnds(t *testing.T, client *kgo.Client) (ends [2]int) {
	harness.Eventually(t, "the end offsets", func() error {
		listed, err := kadm.NewClient(client).ListEndOffsets(harness.Context(t), "ledger")
		ends = [2]int{int(listed["ledger"][0].Offset), int(listed["ledger"][1].Offset)}
		return errors.Join(err, listed.Error())
	})
	return ends
}

// committedIn returns the records whose commit marker is in the log, and counts the undecided ones.
func committedIn(log []*kgo.Record) (committed []*kgo.Record, open int) {
	commits := map[int64]bool{} // by producer, what its next marker does
	for _, r := range slices.Backward(log) {
		switch commit, decided := commits[r.ProducerID]; {
		case r.Attrs.IsControl():
			commits[r.ProducerID] = r.Key[3] == 1
		case commit:
			committed = append(committed, r)
		case !decided:
			open++
		}
	}
	slices.Reverse(committed)
	return committed, open
}

func TestKills(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{Nodes: *nodes})
	s.createTopic("ledger", 2)
	s.createTopic("state", 1, "cleanup.policy=compact", "segment.ms=200", "delete.retention.ms=1", "min.cleanable.dirty.ratio=0.3")
	s.schedule(b, "site")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var workers sync.WaitGroup
	options := s.KafkaOptions(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.MetadataMinAge(30*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 30 * time.Millisecond }))
	for worker := range 3 {
		workers.Go(func() { work(ctx, options, worker) })
	}
	random, killedAt := rand.New(rand.NewPCG(*seed, 0)), map[string]int{}
	for range *kills {
		object := b.holdPut(t, 1+random.IntN(9), random.IntN(2) == 0)() // a run has up to five objects
		killedAt[path.Base(path.Dir(object))]++
		running := s.await("the task's node", func(c api.Connector) bool { return c.Tasks[0].Node > 0 })
		s.Restart(s.Nodes[running.Tasks[0].Node-1])
	}
	stop()
	workers.Wait()
	acknowledged := ledgerEnds(t, s.client)
	s.awaitRun()
	s.pause()

	logs, runs, split := s.rawLedger(), s.runs(), 0
	for _, run := range runs {
		if s.checkRun(run, logs, [2]int{}) {
			split++
		}
	}
	t.Log(s.backup("prune", "--keep-last", "1"), s.backup("verify"))
	s.checkRun(runs[len(runs)-1], logs, acknowledged)
	log, _ := os.ReadFile(s.Any().Log)
	committed, _ := committedIn(logs[0])
	passes := strings.Count(string(log), "log compacted")
	t.Logf("kills by object: %v; restored %d runs, %d with open transactions; %d commits; %d compactions", killedAt, len(runs), split, len(committed), passes)
	if split == 0 || passes == 0 || len(committed) == 0 {
		t.Error("the load has not exercised the backups")
	}
}

// checkRun restores a run into a new cluster, and reports whether it has cut an open transaction.
func (s *site) checkRun(run string, logs [2][]*kgo.Record, endsMin [2]int) (split bool) {
	s.t.Run(run, func(t *testing.T) {
		c := harness.StartCluster(t, harness.Config{Name: "restored"})
		harness.Must(t, s.restore(c, "--run", run))
		client := c.Kafka()
		ends := ledgerEnds(t, client)
		first, open := committedIn(logs[0][:ends[0]])
		second, _ := committedIn(logs[1][:ends[1]])
		if len(first) != len(second) || ends[0] < endsMin[0] || ends[1] < endsMin[1] {
			t.Fatalf("the partitions have %d and %d transactions, and end at %v; want at least %v", len(first), len(second), ends, endsMin)
		}
		wantRecords(t, read(t, client, "ledger"), slices.Concat(first, second))
		if got, want := table(read(t, client, "state")), table(first); !maps.Equal(got, want) {
			t.Fatalf("the state is %v, want %v", got, want)
		}
		split = open > 0
	})
	return split
}
