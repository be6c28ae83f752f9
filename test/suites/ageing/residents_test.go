//go:build ageing

package ageing

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The applications in this file use a real client library, and live through the whole run.

// newLibraryClient makes a client that retries through a restart of its node.
func newLibraryClient(seeds []string, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts,
		kgo.SeedBrokers(seeds...), kgo.RequestRetries(100_000), kgo.RetryTimeout(startMax), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)...)
}

// sensor is the long-lived idempotent producer. It writes "sensor NUMBER" to the partitions in turn.
type sensor struct{ acknowledged atomic.Int64 }

func (s *sensor) run(ctx context.Context, seeds []string, stop <-chan struct{}) error {
	c, err := newLibraryClient(seeds, kgo.StopProducerOnDataLossDetected())
	if err != nil {
		return err
	}
	defer c.Close()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	failed := make(chan error, 1)
	for number := 0; ; number++ {
		select {
		case err := <-failed:
			return err
		case <-stop:
			if err := c.Flush(ctx); err != nil || s.acknowledged.Load() != int64(number) {
				return fmt.Errorf("%d of %d records acknowledged: %v", s.acknowledged.Load(), number, err)
			}
			return nil
		case <-tick.C:
		}
		record := &kgo.Record{Topic: eventsTopic, Partition: int32(number % partitions), Value: fmt.Append(nil, "sensor ", number)}
		c.Produce(ctx, record, func(_ *kgo.Record, err error) {
			if err == nil {
				s.acknowledged.Add(1)
				return
			}
			select {
			case failed <- err:
			default:
			}
		})
	}
}

// accountant is the rarely active transactional producer. It commits "entry NUMBER".
type accountant struct {
	*kgo.Client
	committed []string
}

func (a *accountant) commit(ctx context.Context) error {
	value := fmt.Sprint("entry ", len(a.committed))
	if err := a.BeginTransaction(); err != nil {
		return err
	}
	if err := a.ProduceSync(ctx, &kgo.Record{Topic: ledgerTopic, Value: []byte(value)}).FirstErr(); err != nil {
		return err
	}
	a.committed = append(a.committed, value)
	return a.EndTransaction(ctx, kgo.TryCommit)
}

// readLedger reads committed records from the start until it has seen the value last.
func readLedger(ctx context.Context, seeds []string, last string) (values []string, err error) {
	c, err := newLibraryClient(seeds, kgo.ConsumeTopics(ledgerTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for len(values) == 0 || values[len(values)-1] != last {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return values, err
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values, nil
}

// reader is the consumer group. Its member commits after every poll, and is replaced by a new one
// now and then, which must be able to join and must continue at the committed offsets.
type reader struct {
	jobs       []bool            // seen, by number
	next       [partitions]int64 // how many of the sensor's records were seen
	read       atomic.Int64      // records that were seen and committed
	generation int
}

const recordsPerMember = 50_000

func (r *reader) run(ctx context.Context, seeds []string) error {
	for ; ctx.Err() == nil; r.generation++ {
		if err := r.member(ctx, seeds); err != nil && ctx.Err() == nil {
			return fmt.Errorf("member %d: %w", r.generation, err)
		}
	}
	return nil
}

func (r *reader) member(ctx context.Context, seeds []string) error {
	c, err := newLibraryClient(seeds, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(eventsTopic), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	for first := r.read.Load(); r.read.Load() < first+recordsPerMember; c.AllowRebalance() {
		fetches := c.PollFetches(ctx)
		for _, e := range fetches.Errors() {
			// A coordinator stores a member only with its assignment. If it is killed before, the client
			// joins again.
			rejoins := r.read.Load() == first && errors.Is(e.Err, kerr.UnknownMemberID)
			if ctx.Err() != nil || isFatal(e.Err) && !rejoins {
				return e.Err
			}
		}
		records := fetches.Records()
		for _, record := range records {
			if err := r.check(record); err != nil {
				return fmt.Errorf("partition %d, offset %d: %w", record.Partition, record.Offset, err)
			}
		}
		for err := c.CommitRecords(ctx, records...); err != nil; err = c.CommitRecords(ctx, records...) {
			if ctx.Err() != nil || isFatal(err) {
				return fmt.Errorf("commit: %w", err)
			}
			time.Sleep(retryPause)
		}
		r.read.Add(int64(len(records)))
	}
	return nil
}

// isFatal is false for retriable error codes, and for connections that a crash has broken.
func isFatal(err error) bool {
	var code *kerr.Error
	var loss *kgo.ErrDataLoss
	return errors.As(err, &code) && !code.Retriable || errors.As(err, &loss)
}

func (r *reader) check(record *kgo.Record) error {
	kind, text, _ := strings.Cut(string(record.Value), " ")
	number, err := strconv.ParseInt(text, 10, 64)
	switch want := r.next[record.Partition]*partitions + int64(record.Partition); {
	case err != nil:
		return err
	case kind == "job" && r.jobs[number]:
		return fmt.Errorf("%q is a duplicate", record.Value)
	case kind == "job":
		r.jobs[number] = true
	case number != want:
		return fmt.Errorf("got %q, want record %d of the sensor", record.Value, want)
	default:
		r.next[record.Partition]++
	}
	return nil
}
