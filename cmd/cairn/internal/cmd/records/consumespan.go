package records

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

	"cairn/cmd/cairn/internal/kafkaops"
)

// This file reads spans of offsets, for --to-end and --last. It sends its own Fetch requests. The
// client's consumer does not reveal its position, so it cannot tell that a partition has ended if
// the last offsets are transaction markers, aborted records, or gaps that compaction has left.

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
func (r *consumer) plan(ctx context.Context) (spans []kafkaops.Span, _ error) {
	err := r.retry(ctx, func() (err error) {
		spans, err = kafkaops.ListSpans(ctx, r.client, r.topics, r.partitions, r.from, r.committed)
		return err
	})
	for i := 0; i < len(spans) && r.last > 0 && err == nil; i++ {
		spans[i].From, err = r.startOfLast(ctx, spans[i])
	}
	return spans, err
}

// retry calls f until it succeeds, fails for good, or has failed for too long.
func (r *consumer) retry(ctx context.Context, f func() error) error {
	start, waits := time.Now(), kafkaops.Stall{}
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
		case <-time.After(kafkaops.RetryPause):
		}
	}
}

// startOfLast returns the offset from which a span has r.last records. Not every offset has a
// record, so it counts records backward from the end, in windows that double in size.
func (r *consumer) startOfLast(ctx context.Context, whole kafkaops.Span) (int64, error) {
	window, found := whole, int64(0)
	window.From = whole.To
	for size := r.last; found < r.last && window.From > whole.From; size = min(size, 1<<60) * 2 {
		window.From, window.To = max(window.From-size, whole.From), window.From
		if err := r.scan(ctx, window, func(*kgo.FetchPartition, *kgo.Record) error { found++; return nil }); err != nil {
			return 0, err
		}
	}
	if found <= r.last {
		return window.From, nil
	}
	start := window.From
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
func (r *consumer) assign(ctx context.Context, spans []kafkaops.Span) {
	offsets, numbers := map[string]map[int32]kgo.Offset{}, map[string][]int32{}
	for _, s := range spans {
		if offsets[s.Topic] == nil {
			offsets[s.Topic] = map[int32]kgo.Offset{}
		}
		offsets[s.Topic][s.Partition] = kgo.NewOffset().At(s.From)
		numbers[s.Topic] = append(numbers[s.Topic], s.Partition)
	}
	r.fetchTracker.assign(ctx, r.client, numbers)
	r.client.AddConsumePartitions(offsets)
}

// printSpans prints one partition after the other.
func (r *consumer) printSpans(ctx context.Context, spans []kafkaops.Span) error {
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
	var unfinished []kafkaops.Span
	for _, p := range assigned {
		rest := r.spans[p] // the zero value for a partition that was added later
		if o, ok := committed[p.Topic][p.Partition]; ok && o.Offset >= 0 {
			rest.From = o.Offset
		}
		if probe = probe || rest.From > rest.To; rest.From < rest.To {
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
func (r *consumer) scan(ctx context.Context, s kafkaops.Span, yield func(*kgo.FetchPartition, *kgo.Record) error) error {
	var topic kadm.TopicDetail
	for s.From < s.To {
		var p kgo.FetchPartition
		err := r.retry(ctx, func() (err error) {
			if topic.Topic == "" {
				if topic, err = r.describeTopic(ctx, s.Topic); err != nil {
					return err
				}
			}
			if p, s.From, err = r.fetch(ctx, topic, s); err != nil {
				topic = kadm.TopicDetail{} // the leader may have changed
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("consume %s: %w", s.TopicPartition, err)
		}
		for _, record := range p.Records {
			if record.Offset >= s.To {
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
		_, err = kafkaops.SelectPartitions(topics[name], nil)
	}
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	return topics[name], nil
}

// fetch reads the first records of a span from the partition's leader. It returns the offset at
// which to continue, which after an error is the start of the span.
func (r *consumer) fetch(ctx context.Context, topic kadm.TopicDetail, s kafkaops.Span) (_ kgo.FetchPartition, next int64, _ error) {
	leader, ok := topic.Partitions[s.Partition]
	if !ok || leader.Leader < 0 {
		return kgo.FetchPartition{}, s.From, kerr.LeaderNotAvailable
	}
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = s.Partition, s.From, spanFetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	options := kgo.ProcessFetchPartitionOpts{Topic: s.Topic, Partition: s.Partition, Offset: s.From}
	if r.committed {
		request.IsolationLevel, options.IsolationLevel = 1, kgo.ReadCommitted()
	}
	response, err := request.RequestWith(ctx, r.client.Broker(int(leader.Leader)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return kgo.FetchPartition{}, s.From, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 { // a quota has throttled the client
		return kgo.FetchPartition{}, s.From, errNoProgress
	}
	raw := &response.Topics[0].Partitions[0]
	p, next := kgo.ProcessFetchPartition(options, raw, kgo.DefaultDecompressor(), nil)
	switch {
	case errors.Is(p.Err, kerr.OffsetOutOfRange):
		next, err = r.skipDeleted(ctx, s)
		return kgo.FetchPartition{}, next, err
	case p.Err != nil:
		return p, s.From, p.Err
	case next <= s.From:
		return p, s.From, errNoProgress
	}
	return p, next, nil
}

// skipDeleted returns the partition's start offset, if records of the span were deleted meanwhile.
func (r *consumer) skipDeleted(ctx context.Context, s kafkaops.Span) (int64, error) {
	now, err := kafkaops.ListSpans(ctx, r.client, []string{s.Topic}, []int32{s.Partition}, kafkaops.Position{Kind: kafkaops.AtStart}, r.committed)
	if err != nil {
		return s.From, err
	} else if now[0].From <= s.From {
		return s.From, kerr.OffsetOutOfRange
	}
	_, _ = fmt.Fprintf(r.errs, "cairn: offsets %d to %d of %s were deleted before they could be read\n", s.From, min(now[0].From, s.To)-1, s.TopicPartition)
	return now[0].From, nil
}
