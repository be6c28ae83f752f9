//go:build site

package site

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

const (
	shareGroup  = "workers"
	workerCount = 2
	// lockDuration is the default of share.record.lock.duration.ms.
	lockDuration = 30 * time.Second
	// One in this many jobs is released at its first delivery, so that the group's state has holes.
	releasedJobs = 7
)

// submitJob gives each job its own key, because a share group keeps no order.
func (p *producer) submitJob(ctx context.Context, n int) (ledger.Entry, error) {
	id := fmt.Sprint("job-", n)
	return ledger.Entry{ID: id, Key: id}, p.produce(ctx, kgo.KeyStringRecord(id, id))
}

// workers are the members of the share group. docs/use/queues.md promises that each job runs, and
// that it does not return after a confirmed accept.
type workers struct {
	mu   sync.Mutex // protects jobs
	jobs map[string]job

	flushing atomic.Int32 // workers that wait for acknowledgements instead of polling
}

type job struct {
	accepted  bool
	confirmed time.Time // zero until the broker has confirmed an accept
	repeats   int       // deliveries and confirmations after that
}

// run is one worker.
func (w *workers) run(ctx context.Context, options []kgo.Opt) error {
	var mu sync.Mutex // protects results
	var results kgo.ShareAckResults
	client, err := kgo.NewClient(append(options, kgo.WithContext(ctx), kgo.ShareGroup(shareGroup), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, more kgo.ShareAckResults) {
			mu.Lock()
			defer mu.Unlock()
			results = append(results, more...)
		}))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		records := client.PollFetches(ctx).Records() // the client recovers from errors by itself
		for _, r := range records {
			r.Ack(outcomeOf(r))
		}
		w.flushing.Add(1)
		flushed := harness.FlushAcks(ctx, client) == nil
		w.flushing.Add(-1)
		mu.Lock()
		for _, r := range records {
			w.record(r, flushed && confirms(results, r.Partition))
		}
		results = nil
		mu.Unlock()
	}
	return nil
}

func outcomeOf(r *kgo.Record) kgo.AckStatus {
	if r.DeliveryCount() == 1 && r.Offset%releasedJobs == 0 {
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

// confirms reports whether a partition has results, and all are successes.
func confirms(results kgo.ShareAckResults, partition int32) (ok bool) {
	for _, r := range results {
		if r.Partition == partition {
			if ok = r.Err == nil; !ok {
				break
			}
		}
	}
	return ok
}

func (w *workers) record(r *kgo.Record, confirmed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	j, accepted := w.jobs[string(r.Value)], outcomeOf(r) == kgo.AckAccept
	delivered := r.AcquisitionDeadline().Add(-lockDuration) // the record may have waited in the client
	if !j.confirmed.IsZero() && (accepted && confirmed || delivered.After(j.confirmed)) {
		j.repeats++
	} else if accepted && confirmed {
		j.confirmed = time.Now()
	}
	j.accepted = j.accepted || accepted
	w.jobs[string(r.Value)] = j
}

// finished returns each accepted job, and a copy for each time that it has broken the promise.
func (w *workers) finished() snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []ledger.Entry
	for id, j := range w.jobs {
		for i := 0; j.accepted && i <= j.repeats; i++ {
			all = append(all, ledger.Entry{ID: id})
		}
	}
	return snapshot{"jobs": all}
}

// mayRunAgain forgets confirmations that a backup may lack.
func (w *workers) mayRunAgain(jobs []ledger.Entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range jobs {
		j := w.jobs[e.ID]
		j.confirmed = time.Time{}
		w.jobs[e.ID] = j
	}
}

// confirmations returns the number of jobs with a confirmed accept.
func (w *workers) confirmations() (count int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range w.jobs {
		if !j.confirmed.IsZero() {
			count++
		}
	}
	return count
}

// queueDrained returns an error while the share group has unfinished jobs.
func (s *site) queueDrained() error {
	if s.services == nil {
		return nil
	}
	described, err := kadm.NewClient(s.local).DescribeShareGroupOffsets(harness.Context(s.t), shareGroup)
	offsets := described[shareGroup].Offsets.Sorted()
	for _, o := range offsets {
		err = errors.Join(err, o.Err, harness.Expect(o.Lag == 0, "the share group is at %+v; workers in FlushAcks: %d", o, s.services.workers.flushing.Load()))
	}
	return errors.Join(err, described.Error(), harness.Expect(len(offsets) > 0, "the share group has no offsets"))
}
