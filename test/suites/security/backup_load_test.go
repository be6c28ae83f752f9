//go:build security

package security

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// backupLoad runs exactly-once workers. Each has its own group, and copies the offset of each record
// of the topic "input" into every partition of the topic "ledger". Every fourth transaction aborts.
type backupLoad struct {
	t       *testing.T
	stopped atomic.Bool
	running sync.WaitGroup
	commits [backupWorkers]atomic.Int64 // the number of committed transactions
	offsets [backupWorkers]atomic.Int64 // the committed offset
}

func startBackupLoad(t *testing.T, client func(...kgo.Opt) *kgo.Client) *backupLoad {
	l := &backupLoad{t: t}
	for worker := range backupWorkers {
		name := fmt.Sprint("worker-", worker)
		template := client()
		session, err := kgo.NewGroupTransactSession(append(template.Opts(), kgo.TransactionalID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics("input"),
			kgo.FetchMaxPartitionBytes(1), kgo.FetchMaxWait(50*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
		harness.Must(t, err)
		l.running.Go(func() {
			defer session.Close()
			for round := 1; !l.stopped.Load(); round++ {
				if err := l.transact(session, worker, round%4 != 0); err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
			}
		})
	}
	t.Cleanup(func() { l.stop() })
	return l
}

func (l *backupLoad) transact(s *kgo.GroupTransactSession, worker int, commit bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Timeout)
	defer cancel()
	fetches := s.PollRecords(ctx, 2)
	if err := errors.Join(fetches.Err(), s.Begin()); err != nil {
		return err
	}
	var out []*kgo.Record
	next := l.offsets[worker].Load()
	for _, r := range fetches.Records() {
		value := fmt.Sprint(worker, r.Offset)
		if next = r.Offset + 1; !commit {
			value = "aborted"
		}
		for p := range int32(backupLedgers) {
			out = append(out, &kgo.Record{Topic: "ledger", Partition: p, Value: []byte(value)})
		}
	}
	if err := s.ProduceSync(ctx, out...).FirstErr(); err != nil {
		return err
	}
	committed, err := s.End(ctx, kgo.TransactionEndTry(commit))
	if committed {
		l.offsets[worker].Store(next)
		l.commits[worker].Add(1)
	}
	return err
}

// await waits until each worker has committed more transactions, and returns the committed offsets.
func (l *backupLoad) await(more int64) (offsets [backupWorkers]int64) {
	for worker := range backupWorkers {
		target := l.commits[worker].Load() + more
		harness.Eventually(l.t, "the load commits", func() error {
			if n := l.commits[worker].Load(); n < target && !l.t.Failed() {
				return fmt.Errorf("%d of %d transactions", n, target)
			}
			return nil
		})
		offsets[worker] = l.offsets[worker].Load()
	}
	return offsets
}

// stop ends the load, and returns the committed offsets.
func (l *backupLoad) stop() [backupWorkers]int64 {
	l.stopped.Store(true)
	l.running.Wait()
	return l.await(0)
}

// backupCheckLedger checks that each partition of the ledger has exactly one record for each input
// below each worker's committed offset, and that those offsets are not below the given ones. Aborted
// records are allowed only if the load has resumed since the restore.
func backupCheckLedger(t *testing.T, client func(...kgo.Opt) *kgo.Client, least [backupWorkers]int64, resumed bool) {
	t.Helper()
	admin := kadm.NewClient(client())
	var next [backupLedgers][backupWorkers]int64
	backupRead(t, client, "ledger", func(r *kgo.Record) {
		if resumed && string(r.Value) == "aborted" {
			return
		}
		var worker int
		var input int64
		if _, err := fmt.Sscan(string(r.Value), &worker, &input); err != nil || input != next[r.Partition][worker] {
			t.Fatalf("ledger-%d has %q at offset %d; the next inputs are %v", r.Partition, r.Value, r.Offset, next[r.Partition])
		}
		next[r.Partition][worker]++
	})
	for worker := range backupWorkers {
		offsets, err := admin.FetchOffsets(kadm.RequireStable(harness.Context(t)), fmt.Sprint("worker-", worker))
		harness.Must(t, err)
		committed, _ := offsets.Lookup("input", 0)
		for p := range next {
			if next[p][worker] != committed.At || committed.At < least[worker] {
				t.Errorf("worker %d has committed offset %d, want at least %d; ledger-%d has %d of its records", worker, committed.At, least[worker], p, next[p][worker])
			}
		}
	}
}
