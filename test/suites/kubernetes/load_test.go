//go:build kubernetes

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic      = "orders"
	partitions = 6
	minISR     = 2
	// pace is the delay between two records of a partition, and between two samples of the ISRs.
	pace = 250 * time.Millisecond
	// explainedStall is the duration from which a phase logs the events of its longest stall.
	explainedStall = 2 * time.Second
)

// load writes to every partition with acks=all, one record at a time, and watches the ISRs.
type load struct {
	access  access
	admin   *kgo.Client
	stop    context.CancelFunc
	running sync.WaitGroup
	// timeline has the client's events. nodeEvents, if not nil, returns the cluster's since a time.
	timeline   timeline
	nodeEvents func(since time.Time) []event

	mu      sync.Mutex
	offsets [partitions][]int64 // of the acknowledged records, whose values count up from 0
	stall   stall               // the longest in this phase
	drops   []drop              // in this phase
	samples int                 // of the ISRs in this phase
	sampled [partitions]sample  // the last one in this phase
	failure error
}

// stall is the wait for one acknowledgement.
type stall struct {
	partition int32
	began     time.Time
	took      time.Duration
}

// sample is the last known state of a partition.
type sample struct {
	text  string
	below bool
}

// startLoad creates the topic, and returns once every partition has taken a record.
func startLoad(t *testing.T, a access) *load {
	l := &load{access: a, admin: a.client(t)}
	eventually(t, "the creation of the topic", func() error {
		_, err := kadm.NewClient(l.admin).CreateTopic(t.Context(), partitions, 3, map[string]*string{"min.insync.replicas": new(strconv.Itoa(minISR))}, topic)
		if errors.Is(err, kerr.TopicAlreadyExists) { // the response to an earlier attempt was lost
			return nil
		}
		return err
	})
	producer := a.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1),
		kgo.AlwaysRetryEOF(), // or a record fails if its broker stops during a handshake
		kgo.WithLogger(&l.timeline), kgo.WithHooks(&l.timeline))
	ctx, stop := context.WithCancel(t.Context())
	l.stop = stop
	for p := range int32(partitions) {
		l.running.Go(func() { every(ctx, func() { l.produce(t.Context(), producer, p) }) })
	}
	l.running.Go(func() { every(ctx, func() { l.sample(ctx) }) })
	l.awaitWrites(t)
	return l
}

func every(ctx context.Context, f func()) {
	for ctx.Err() == nil {
		f()
		select {
		case <-ctx.Done():
		case <-time.After(pace):
		}
	}
}

func (l *load) produce(ctx context.Context, c *kgo.Client, partition int32) {
	// Only this goroutine changes the partition's offsets.
	record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(strconv.Itoa(len(l.offsets[partition])))}
	began := time.Now()
	err := c.ProduceSync(ctx, record).FirstErr()
	took := time.Since(began)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failure = fmt.Errorf("produce to partition %d: %w", partition, err)
		return
	}
	l.offsets[partition] = append(l.offsets[partition], record.Offset)
	if took > l.stall.took {
		l.stall = stall{partition, began, took}
	}
}

func (l *load) sample(ctx context.Context) {
	_, all, err := metadata(ctx, l.admin)
	if err != nil {
		l.timeline.add("metadata: request failed", err.Error())
		return // the broker is stopping; the next request goes to another one
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.samples++
	for _, p := range all {
		last := &l.sampled[p.Partition]
		now := sample{fmt.Sprintf("has leader %d, replicas %v and ISR %v", p.Leader, p.Replicas, p.ISR), len(p.ISR) < minISR}
		if now.text != last.text {
			l.timeline.add(fmt.Sprint("metadata: partition ", p.Partition), now.text)
		}
		if now.below && !last.below {
			l.drops = append(l.drops, drop{time.Now(), p.Partition, p.Replicas, p.ISR})
		}
		*last = now
	}
}

// awaitWrites waits until every partition has acknowledged a record that was sent after the call.
func (l *load) awaitWrites(t *testing.T) {
	t.Helper()
	l.mu.Lock()
	before := l.offsets
	l.mu.Unlock()
	eventually(t, "writes to all partitions", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		must(t, l.failure)
		for p := range before {
			if len(l.offsets[p]) < len(before[p])+2 {
				return fmt.Errorf("partition %d takes no records", p)
			}
		}
		return nil
	})
}

// phase runs one step of a scenario, checks the ISRs, and logs the longest write stall. For a long
// stall, it also logs what the client and the cluster did meanwhile.
func (l *load) phase(t *testing.T, name string, g guard, step func()) {
	t.Helper()
	l.mu.Lock()
	l.stall, l.drops, l.samples, l.sampled = stall{}, nil, 0, [partitions]sample{}
	l.mu.Unlock()
	began := time.Now()
	step()
	l.awaitWrites(t)
	l.mu.Lock()
	longest, drops, samples := l.stall, l.drops, l.samples
	l.mu.Unlock()
	t.Logf("%s: took %s; %d samples of the ISRs; longest write stall %s", name, time.Since(began).Round(time.Second), samples, longest.took.Round(10*time.Millisecond))

	events := l.timeline.all()
	if l.nodeEvents != nil && (longest.took >= explainedStall || len(drops) > 0) {
		events = append(events, l.nodeEvents(began)...)
	}
	if longest.took >= explainedStall {
		t.Logf("partition %d stalled at %s; the events, in seconds since then:\n%s", longest.partition, longest.began.Format(time.TimeOnly),
			report(events, longest.began, longest.began.Add(longest.took)))
	}
	if g != unguarded {
		checkISRs(t, name, g, samples, drops, events)
	}
}

// verify stops the load, and checks that the topic has exactly the acknowledged records, in order and
// at their offsets.
func (l *load) verify(t *testing.T) {
	t.Helper()
	l.stop()
	l.running.Wait()
	must(t, l.failure)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	consumer := l.access.client(t, kgo.ConsumeTopics(topic))
	defer consumer.Close()
	total := len(slices.Concat(l.offsets[:]...))
	var next [partitions]int
	for read := 0; read < total; {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("only %d of %d acknowledged records can be read: %v", read, total, next)
		}
		for _, r := range fetches.Records() {
			i, offsets := next[r.Partition], l.offsets[r.Partition]
			if i >= len(offsets) || string(r.Value) != strconv.Itoa(i) || r.Offset != offsets[i] {
				t.Fatalf("partition %d has record %s at offset %d, want record %d of %d", r.Partition, r.Value, r.Offset, i, len(offsets))
			}
			next[r.Partition]++
			read++
		}
	}
	t.Logf("all %d acknowledged records are there", total)
}
