//go:build share

package share

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// lockDuration is the default of share.record.lock.duration.ms.
const lockDuration = 30 * time.Second

// ledger follows each record, by its key, from the producer to the workers.
type ledger struct {
	mu         sync.Mutex // protects all fields
	produced   []string
	deliveries int
	accepted   map[string]bool      // a worker has sent an accept
	confirmed  map[string]time.Time // the broker has confirmed it
	busy       map[int]bool         // the workers with a confirmed accept
	violations []error
}

func newLedger() *ledger {
	return &ledger{accepted: map[string]bool{}, confirmed: map[string]time.Time{}, busy: map[int]bool{}}
}

// background runs f until the test ends or stop is called.
func (s *server) background(f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { f(ctx) })
	stop = func() { cancel(); wg.Wait() }
	s.t.Cleanup(stop)
	return stop
}

// startProducer writes a batch to a random partition ten times a second.
func (l *ledger) startProducer(q *queue, partitions int32, batchRecords, valueBytes int) (stop func()) {
	client, value := q.connect(), make([]byte, valueBytes)
	return q.background(func(ctx context.Context) {
		for round, tick := 0, time.Tick(100*time.Millisecond); ctx.Err() == nil; round++ {
			partition := rand.Int32N(partitions)
			for _, key := range numbered(fmt.Sprint(round, "."), batchRecords) {
				client.Produce(q.t.Context(), &kgo.Record{Topic: q.name, Partition: partition, Key: []byte(key), Value: value}, l.onProduced)
			}
			<-tick
		}
		_ = client.Flush(q.t.Context()) // fails only if the test has ended
	})
}

func (l *ledger) onProduced(r *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.violations = append(l.violations, fmt.Errorf("produce %s: %w", r.Key, err))
		return
	}
	l.produced = append(l.produced, string(r.Key))
}

// startWorker starts a franz-go share consumer. It releases some first deliveries, so that the group's
// state has holes, and accepts all other records.
func (l *ledger) startWorker(q *queue, id int, options ...kgo.Opt) {
	var mu sync.Mutex
	succeeded := map[int32]bool{} // by partition: all acknowledgements since the poll
	client := q.connect(append(options, kgo.ShareGroup(q.name), kgo.ConsumeTopics(q.name), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		mu.Lock()
		defer mu.Unlock()
		for _, r := range results {
			ok, seen := succeeded[r.Partition]
			succeeded[r.Partition] = r.Err == nil && (ok || !seen)
		}
	}))...)
	q.background(func(ctx context.Context) {
		for ctx.Err() == nil {
			var accepted []*kgo.Record
			for r := range client.PollFetches(ctx).RecordsAll() { // the client recovers from errors by itself
				status := kgo.AckRelease
				if r.DeliveryCount() > 1 || r.Offset%7 != 3 {
					status, accepted = kgo.AckAccept, append(accepted, r)
				}
				l.onDelivered(r, status)
				r.Ack(status)
			}
			err := harness.FlushAcks(ctx, client)
			mu.Lock()
			for _, r := range accepted {
				if err == nil && succeeded[r.Partition] {
					l.onConfirmed(r, id)
				}
			}
			clear(succeeded)
			mu.Unlock()
		}
	})
}

func (l *ledger) onDelivered(r *kgo.Record, status kgo.AckStatus) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deliveries++
	received := r.AcquisitionDeadline().Add(-lockDuration) // the record may have waited in the client
	if at, ok := l.confirmed[string(r.Key)]; ok && received.After(at) {
		l.violations = append(l.violations, fmt.Errorf("partition %d, offset %d: delivered %v after a confirmed accept", r.Partition, r.Offset, received.Sub(at)))
	}
	if status == kgo.AckAccept {
		l.accepted[string(r.Key)] = true
	}
}

func (l *ledger) onConfirmed(r *kgo.Record, worker int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.confirmed[string(r.Key)]; ok {
		l.violations = append(l.violations, fmt.Errorf("partition %d, offset %d: two accepts were confirmed", r.Partition, r.Offset))
	}
	l.confirmed[string(r.Key)], l.busy[worker] = time.Now(), true
}

// progress returns the number of confirmed accepts, and of the workers that have sent them.
func (l *ledger) progress() (records, workers int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.confirmed), len(l.busy)
}

// verify waits for the workers, once the producer has stopped.
func (l *ledger) verify(q *queue) {
	q.t.Helper()
	harness.Eventually(q.t, "the workers", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, key := range l.produced {
			if !l.accepted[key] {
				return fmt.Errorf("%d of %d records were accepted, but not %s", len(l.accepted), len(l.produced), key)
			}
		}
		return nil
	})
	q.awaitFinished()
	l.mu.Lock()
	defer l.mu.Unlock()
	q.t.Logf("%d records, %d deliveries, %d confirmed accepts", len(l.produced), l.deliveries, len(l.confirmed))
	harness.Must(q.t, l.violations[:min(len(l.violations), 20)]...)
}
