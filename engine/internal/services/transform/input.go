package transform

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/services/connect/kafkaclient"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/limits"
)

// partition is the progress in one partition of the input.
type partition struct {
	index, leader int32
	// offset is the next offset to process, and records counts the records before it.
	offset, records int64
	// committed is the offset in the last checkpoint, and end the last stable offset as last seen.
	committed, end int64
	// waiting means that the steps may have idle windows to close. closed is when they last did.
	waiting bool
	closed  time.Duration
}

// fetch is the series of requests to one leader. While a request runs, its goroutine owns the fields.
type fetch struct {
	leader     int32
	partitions []*partition
	buffer     []byte
	failures   int

	results  []*kmsg.FetchResponseTopicPartition // by position in partitions; an element may be nil
	err      error
	received time.Time
}

// input fetches the partitions of a topic, with one request at a time for each leader.
type input struct {
	env        *task.Env
	kafka      *kafkaclient.Client
	topic      string
	id         [16]byte
	partitions []*partition

	// fetched receives each fetch whose request has ended. It does not run again until next is called.
	fetched chan *fetch
	ctx     context.Context // of the current fetches
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// follow starts the fetches, or starts them again if the leaders or the partitions have changed. It
// reports whether it did. A new partition starts at offset 0.
func (in *input) follow(ctx context.Context, t *kafkaclient.Topic) (restarted bool) {
	same := slices.EqualFunc(in.partitions, t.Leaders, func(p *partition, l kafkaclient.Leader) bool { return p.leader == l.Broker })
	if same && in.cancel != nil {
		return false
	}
	in.stop()
	in.grow(t)
	in.ctx, in.cancel = context.WithCancel(ctx)
	for _, led := range kafkaclient.GroupBy(in.partitions, func(p *partition) int32 { return p.leader }) {
		in.next(&fetch{leader: led[0].leader, partitions: led}, 0)
	}
	return true
}

func (in *input) grow(t *kafkaclient.Topic) {
	for i, l := range t.Leaders {
		if i == len(in.partitions) {
			in.partitions = append(in.partitions, &partition{index: int32(i)})
		}
		in.partitions[i].leader = l.Broker
	}
}

func (in *input) stop() {
	if in.cancel != nil {
		in.cancel()
		in.running.Wait()
	}
}

// next sends a fetch's next request after a delay.
func (in *input) next(f *fetch, delay time.Duration) {
	f.partitions = append(f.partitions[1:], f.partitions[0]) // the first one can fill the response
	request := kafkaclient.Fetch{
		BytesMax: limits.RecordFetchBytes, PartitionBytesMax: limits.RecordFetchBytes, Wait: refreshInterval, Committed: true, Buffer: &f.buffer,
	}
	for _, p := range f.partitions {
		request.Reads = append(request.Reads, kafkaclient.Read{Partition: kafkaclient.Partition{Topic: in.topic, Index: p.index}, TopicID: in.id, LeaderEpoch: -1, Offset: p.offset})
		if p.waiting {
			request.Wait = idleInterval
		}
	}
	ctx := in.ctx
	in.env.Go(&in.running, func() {
		if !task.Sleep(ctx, delay) {
			return
		}
		f.results, f.err = in.kafka.Fetch(ctx, f.leader, request)
		f.received = in.env.Clock.Now().Wall
		select {
		case in.fetched <- f:
		case <-ctx.Done():
		}
	})
}

// lookup returns the committed offset of each partition for kafkaclient.Earliest or kafkaclient.Latest.
func (in *input) lookup(ctx context.Context, partitions []*partition, timestamp int64) ([]int64, error) {
	lookups := make([]*kafkaclient.Lookup, len(partitions))
	for i, p := range partitions {
		lookups[i] = &kafkaclient.Lookup{Partition: kafkaclient.Partition{Topic: in.topic, Index: p.index}, Broker: p.leader, Timestamp: timestamp}
	}
	in.kafka.ListOffsets(ctx, lookups, true)
	offsets := make([]int64, len(lookups))
	for i, l := range lookups {
		if offsets[i] = l.Offset; l.Err != nil {
			return nil, fmt.Errorf("list the offsets of %s-%d: %w", in.topic, l.Index, l.Err)
		}
	}
	return offsets, nil
}

// lag returns the number of offsets between the last checkpoint and the ends that were last seen.
func (in *input) lag() (n int64) {
	for _, p := range in.partitions {
		n += max(p.end-p.committed, 0)
	}
	return n
}
