package sink

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/services/connect/task"
	"cairn/engine/limits"
)

const (
	readCommitted = 1
	idleFetchWait = time.Minute
)

// fetch is a request to one leader. Its goroutine sets response and err, and then hands it back.
type fetch struct {
	leader     int32
	partitions []*partition
	offsets    []int64
	cancel     context.CancelFunc

	response *kmsg.FetchResponse
	err      error
}

// isCurrent reports whether the fetch asks for exactly these partitions, at their positions.
func (f *fetch) isCurrent(partitions []*partition) bool {
	return slices.Equal(f.partitions, partitions) &&
		slices.EqualFunc(partitions, f.offsets, func(p *partition, offset int64) bool { return p.Offset == offset })
}

// startFetches makes sure that each leader has a fetch for its partitions, and that no other runs.
func (r *reader) startFetches(ctx context.Context) {
	led := r.byLeader()
	for leader, f := range r.fetches {
		if !f.isCurrent(led[leader]) {
			f.cancel()
			delete(r.fetches, leader)
		}
	}
	for leader, partitions := range led {
		if r.fetches[leader] == nil {
			r.startFetch(ctx, leader, partitions, 0)
		}
	}
}

// byLeader groups the readable partitions. One with a planned batch waits until that is repeated.
func (r *reader) byLeader() map[int32][]*partition {
	led := map[int32][]*partition{}
	for _, p := range r.readable() {
		if p.Planned == 0 {
			led[p.leader] = append(led[p.leader], p)
		}
	}
	return led
}

func (r *reader) startFetch(ctx context.Context, leader int32, partitions []*partition, delay time.Duration) {
	if len(partitions) == 0 {
		return
	}
	f := &fetch{leader: leader, partitions: partitions}
	for _, p := range partitions {
		f.offsets = append(f.offsets, p.Offset)
	}
	first := rand.N(len(partitions)) // the first partition can fill the response, and none may starve
	request := fetchRequest(slices.Concat(partitions[first:], partitions[:first]), idleFetchWait)
	ctx, f.cancel = context.WithCancel(ctx)
	r.fetches[leader] = f
	r.env.Go(&r.group, func() {
		if !task.Sleep(ctx, delay) {
			return
		}
		f.response, f.err = request.RequestWith(ctx, r.catalog.client.Broker(int(leader)))
		select {
		case r.completed <- f:
		case <-ctx.Done():
		}
	})
}

func fetchRequest(partitions []*partition, wait time.Duration) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(wait.Milliseconds()), 1, limits.RecordFetchBytes
	request.IsolationLevel = readCommitted
	for i, p := range partitions {
		if i == 0 || p.topic != partitions[i-1].topic {
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: p.topic.name, TopicID: p.topic.id()})
		}
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.index, p.Offset, limits.RecordFetchBytes
		last := &request.Topics[len(request.Topics)-1]
		last.Partitions = append(last.Partitions, wanted)
	}
	return request
}

// accept gives each partition its part of a response. It returns the first error.
func (r *reader) accept(ctx context.Context, partitions []*partition, response *kmsg.FetchResponse) error {
	type key struct {
		topic [16]byte
		index int32
	}
	asked := make(map[key]*partition, len(partitions))
	for _, p := range partitions {
		asked[key{p.topic.id(), p.index}] = p
	}
	failure := kerr.ErrorForCode(response.ErrorCode)
	for _, t := range response.Topics {
		for i := range t.Partitions {
			part := &t.Partitions[i]
			p, err := asked[key{t.TopicID, part.Partition}], kerr.ErrorForCode(part.ErrorCode)
			switch {
			case p == nil:
				continue
			case errors.Is(err, kerr.OffsetOutOfRange):
				err = r.recoverPosition(ctx, p)
			case err == nil && len(part.RecordBatches) > 0:
				p.fetched = part
			}
			if err != nil && failure == nil {
				failure = fmt.Errorf("read %s-%d: %w", p.topic.name, p.index, err)
			}
		}
	}
	return failure
}

// recoverPosition handles a position that is outside the log.
func (r *reader) recoverPosition(ctx context.Context, p *partition) error {
	from := p.position()
	if err := r.resume(ctx, p, from); err != nil || p.Offset > from.Offset {
		return err
	}
	end, err := r.catalog.end(ctx, p)
	if err != nil || end >= p.Offset {
		return errors.Join(err, kerr.OffsetOutOfRange)
	}
	// An unclean election has truncated the log, or an operator has set such an offset. New records
	// may have replaced any of the old ones, so only the log's start is safe.
	r.env.Log.Warn("the position is past the end of the partition; reading it from its start", "topic", p.topic.name, "partition", p.index, "offset", p.Offset)
	from.Offset, from.Records, from.Planned = unknown, 0, 0
	return r.resume(ctx, p, from)
}
