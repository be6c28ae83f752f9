package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file reads spans of offsets, for --to-end and --last. It sends its own Fetch requests. The
// client's consumer does not reveal its position, so it cannot tell that a partition has ended if
// the last offsets are transaction markers, aborted records, or gaps that compaction has left.

// retryPause is the time between two attempts to read an unavailable partition.
const retryPause = 250 * time.Millisecond

const (
	// spanFetchBytes is the size limit of a Fetch response.
	spanFetchBytes = 1 << 20
)

// errEnough stops a scan early.
var errEnough = errors.New("enough records")

// errNoProgress means that a Fetch response was empty before the end of the span. This happens
// under a quota, and while a new leader's high watermark is behind.
var errNoProgress = errors.New("the leader returned no records")

// plan returns the span to read of each selected partition.
func (r *consumer) plan(ctx context.Context) (spans []span, _ error) {
	err := r.retry(ctx, func() (err error) {
		spans, err = listSpans(ctx, r.client, r.topics, r.partitions, r.from, r.committed)
		return err
	})
	for i := 0; i < len(spans) && r.last > 0 && err == nil; i++ {
		spans[i].from, err = r.startOfLast(ctx, spans[i])
	}
	return spans, err
}

// retry calls f until it succeeds, fails for good, or has failed for too long.
func (r *consumer) retry(ctx context.Context, f func() error) error {
	start, waits := time.Now(), stall{}
	for {
		err := f()
		transient := kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || errors.As(err, new(net.Error)) ||
			errors.Is(err, errNoProgress) || errors.Is(err, kerr.BrokerNotAvailable)
		if err == nil || !transient || ctx.Err() != nil {
			return err
		}
		r.retryLog.Log(kgo.LogLevelInfo, "", "err", err)
		if err := r.reportStall(ctx, &waits, time.Since(start), true); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(retryPause):
		}
	}
}

// startOfLast returns the offset from which a span has r.last records. Not every offset has a
// record, so it counts records backward from the end, in windows that double in size.
func (r *consumer) startOfLast(ctx context.Context, whole span) (int64, error) {
	window, found := whole, int64(0)
	window.from = whole.to
	for size := r.last; found < r.last && window.from > whole.from; size = min(size, 1<<60) * 2 {
		window.from, window.to = max(window.from-size, whole.from), window.from
		if err := r.scan(ctx, window, func(*kgo.FetchPartition, *kgo.Record) error { found++; return nil }); err != nil {
			return 0, err
		}
	}
	if found <= r.last {
		return window.from, nil
	}
	start := window.from
	err := r.scan(ctx, window, func(_ *kgo.FetchPartition, record *kgo.Record) error {
		start = record.Offset + 1
		if found--; found == r.last {
			return errEnough
		}
		return nil
	})
	return start, err
}

// assign makes the client's consumer read from the start of each span, without an end.
func (r *consumer) assign(ctx context.Context, spans []span) {
	offsets, numbers := map[string]map[int32]kgo.Offset{}, map[string][]int32{}
	for _, s := range spans {
		if offsets[s.topic] == nil {
			offsets[s.topic] = map[int32]kgo.Offset{}
		}
		offsets[s.topic][s.partition] = kgo.NewOffset().At(s.from)
		numbers[s.topic] = append(numbers[s.topic], s.partition)
	}
	r.fetchTracker.assign(ctx, r.client, numbers)
	r.client.AddConsumePartitions(offsets)
}

// printSpans prints one partition after the other.
func (r *consumer) printSpans(ctx context.Context, spans []span) error {
	for _, s := range spans {
		err := r.scan(ctx, s, func(p *kgo.FetchPartition, record *kgo.Record) error {
			if err := r.printer.print(p, record); err != nil {
				return err
			}
			if r.count++; r.count == r.most {
				return errEnough
			}
			return nil
		})
		if err != nil || r.most > 0 && r.count == r.most {
			return err
		}
	}
	return nil
}

// groupAtEnd reports whether the group has read the span of every partition that is assigned to
// this member. The rest of a span may have no records, which only a Fetch request can show. That
// request is sent if the last poll was empty, or if the member has passed the end of another span.
func (r *consumer) groupAtEnd(ctx context.Context, emptyPoll bool) (bool, error) {
	assigned, ok := r.fetchTracker.assignment()
	if !ok {
		return false, nil
	}
	committed, probe := r.client.CommittedOffsets(), emptyPoll
	var unfinished []span
	for _, p := range assigned {
		rest := r.spans[p] // the zero value for a partition that was added later
		if o, ok := committed[p.topic][p.partition]; ok && o.Offset >= 0 {
			rest.from = o.Offset
		}
		if probe = probe || rest.from > rest.to; rest.from < rest.to {
			unfinished = append(unfinished, rest)
		}
	}
	if !probe {
		return len(unfinished) == 0, nil
	}
	for _, rest := range unfinished {
		empty := true
		err := r.scan(ctx, rest, func(*kgo.FetchPartition, *kgo.Record) error { empty = false; return errEnough })
		if err != nil || !empty {
			return false, err
		}
	}
	return true, nil
}

// scan calls yield for each record of a span. It stops without an error if yield returns errEnough.
func (r *consumer) scan(ctx context.Context, s span, yield func(*kgo.FetchPartition, *kgo.Record) error) error {
	var topic kadm.TopicDetail
	for s.from < s.to {
		var p kgo.FetchPartition
		err := r.retry(ctx, func() (err error) {
			if topic.Topic == "" {
				if topic, err = r.describeTopic(ctx, s.topic); err != nil {
					return err
				}
			}
			if p, s.from, err = r.fetch(ctx, topic, s); err != nil {
				topic = kadm.TopicDetail{} // the leader may have changed
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("consume %s: %w", s.topicPartition, err)
		}
		for _, record := range p.Records {
			if record.Offset >= s.to {
				break
			}
			if err := yield(&p, record); err == errEnough {
				return nil
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *consumer) describeTopic(ctx context.Context, name string) (kadm.TopicDetail, error) {
	topics, err := kadm.NewClient(r.client).ListTopicsWithInternal(ctx, name)
	if err == nil {
		_, err = selectPartitions(topics[name], nil)
	}
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	return topics[name], nil
}

// fetch reads the first records of a span from the partition's leader. It returns the offset at
// which to continue, which after an error is the start of the span.
func (r *consumer) fetch(ctx context.Context, topic kadm.TopicDetail, s span) (_ kgo.FetchPartition, next int64, _ error) {
	leader, ok := topic.Partitions[s.partition]
	if !ok || leader.Leader < 0 {
		return kgo.FetchPartition{}, s.from, kerr.LeaderNotAvailable
	}
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = s.partition, s.from, spanFetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	options := kgo.ProcessFetchPartitionOpts{Topic: s.topic, Partition: s.partition, Offset: s.from}
	if r.committed {
		request.IsolationLevel, options.IsolationLevel = 1, kgo.ReadCommitted()
	}
	response, err := request.RequestWith(ctx, r.client.Broker(int(leader.Leader)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return kgo.FetchPartition{}, s.from, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 { // a quota has throttled the client
		return kgo.FetchPartition{}, s.from, errNoProgress
	}
	raw := &response.Topics[0].Partitions[0]
	p, next := kgo.ProcessFetchPartition(options, raw, kgo.DefaultDecompressor(), nil)
	switch {
	case errors.Is(p.Err, kerr.OffsetOutOfRange):
		next, err = r.skipDeleted(ctx, s)
		return kgo.FetchPartition{}, next, err
	case p.Err != nil:
		return p, s.from, p.Err
	case next <= s.from:
		return p, s.from, errNoProgress
	}
	return p, next, nil
}

// skipDeleted returns the partition's start offset, if records of the span were deleted meanwhile.
func (r *consumer) skipDeleted(ctx context.Context, s span) (int64, error) {
	now, err := listSpans(ctx, r.client, []string{s.topic}, []int32{s.partition}, position{kind: atStart}, r.committed)
	if err != nil {
		return s.from, err
	} else if now[0].from <= s.from {
		return s.from, kerr.OffsetOutOfRange
	}
	_, _ = fmt.Fprintf(r.errs, "cairn: offsets %d to %d of %s were deleted before they could be read\n", s.from, min(now[0].from, s.to)-1, s.topicPartition)
	return now[0].from, nil
}
