package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/format/selection"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/retry"
)

// This file reads spans of offsets, for --to-end, --to and --last. Package kafkaread says why the
// client's consumer cannot.

// spanFetchBytes is the size limit of a Fetch response.
const spanFetchBytes = 1 << 20

// errEnough stops a scan early.
var errEnough = errors.New("enough records")

// plan returns the span to read of each selected partition.
func (r *consumer) plan(ctx context.Context) (spans []kafkaops.Span, _ error) {
	err := r.retry(ctx, func() (err error) {
		spans, err = kafkaops.ListSpans(ctx, r.client, r.topics, r.partitions, r.from, r.committed && !r.toEnd)
		return err
	})
	if err == nil && r.startsAtOffset() {
		err = r.checkStart(ctx, spans)
	}
	if err == nil {
		spans, err = r.narrow(ctx, spans)
	}
	if err == nil && r.committed && r.toEnd {
		spans, err = r.awaitStable(ctx, spans, kafkaread.StableWait)
		err = withTransactionAdvice(err)
	}
	for i := 0; i < len(spans) && r.last > 0 && err == nil; i++ {
		spans[i].From, err = r.startOfLast(ctx, spans[i])
	}
	return spans, err
}

// startsAtOffset reports whether the user has asked for exactly the records from an offset on. For
// a group, --from only stands in for missing commits.
func (r *consumer) startsAtOffset() bool { return r.from.Kind == selection.AtOffset && r.group == "" }

// checkStart reports the offsets that the spans lack at their start. It fails if no partition has
// reached the offset, which then belongs to another log.
func (r *consumer) checkStart(ctx context.Context, spans []kafkaops.Span) error {
	for _, s := range spans {
		if r.to.Kind == selection.AtOffset {
			s.From = min(s.From, r.to.Offset)
		}
		if s.From > r.from.Offset {
			r.noteDeleted(s.TopicPartition, r.from.Offset, s.From)
		}
	}
	reached := func(s kafkaops.Span) bool { return s.To >= r.from.Offset }
	if slices.ContainsFunc(spans, reached) {
		return nil
	}
	err := r.retry(ctx, func() (err error) { // the spans may end at an open transaction
		spans, err = kafkaops.ListSpans(ctx, r.client, r.topics, r.partitions, r.from, false)
		return err
	})
	if err != nil || slices.ContainsFunc(spans, reached) {
		return err
	}
	return fmt.Errorf("offset %d is beyond the end of every selected partition; `cairn topic describe` shows their offsets", r.from.Offset)
}

// noteDeleted reports that the offsets of a partition from one up to another are missing.
func (r *consumer) noteDeleted(p kafkaops.TopicPartition, from, to int64) {
	r.deleted = true
	_, _ = fmt.Fprintf(r.errs, "cairn: offsets %d to %d of %s were deleted before they could be read\n", from, to-1, p)
}

// retry calls f until it succeeds, fails for good, or has failed for too long.
func (r *consumer) retry(ctx context.Context, f func() error) error {
	var waits kafkaops.Stall
	return retry.Until(ctx, f, func(err error, elapsed time.Duration) error {
		r.retryLog.Log(kgo.LogLevelInfo, "", "err", err)
		return r.reportStall(ctx, &waits, elapsed, true)
	})
}

// startOfLast returns the offset from which a span has r.last records. Not every offset has a
// record, so it counts records backward from the end, in windows that double in size.
func (r *consumer) startOfLast(ctx context.Context, whole kafkaops.Span) (int64, error) {
	window, found := whole, int64(0)
	window.From = whole.To
	for size := r.last; found < r.last && window.From > whole.From; size = min(size, 1<<60) * 2 {
		window.From, window.To = max(window.From-size, whole.From), window.From
		if err := r.scanSelected(ctx, window, func(*kgo.FetchPartition, *kgo.Record) error { found++; return nil }); err != nil {
			return 0, err
		}
	}
	if found <= r.last {
		return window.From, nil
	}
	start := window.From
	err := r.scanSelected(ctx, window, func(_ *kgo.FetchPartition, record *kgo.Record) error {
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
	if csv := r.printer.csv; csv != nil {
		if err := r.findColumns(ctx, spans); err != nil {
			return err
		}
		csv.start()
	}
	return r.takeSpans(ctx, spans, r.printer.write)
}

// findColumns reads the spans a first time, for the fields that --csv needs. What is wrong with a
// record is reported when it is read again.
func (r *consumer) findColumns(ctx context.Context, spans []kafkaops.Span) error {
	csv := r.printer.csv
	if csv.options.All == nil {
		return nil
	}
	r.printer.setQuiet(true)
	defer r.printer.setQuiet(false)
	err := r.takeSpans(ctx, spans, func(_ *kgo.FetchPartition, record *kgo.Record) error { return csv.addFields(record) })
	r.count = 0
	return err
}

// takeSpans calls take for the records of the spans that are in the period, up to --max.
func (r *consumer) takeSpans(ctx context.Context, spans []kafkaops.Span, yield recordFunc) error {
	for _, s := range spans {
		err := r.scan(ctx, s, func(p *kgo.FetchPartition, record *kgo.Record) error {
			if r.period != nil && !r.period.Includes(record.Timestamp.UnixMilli()) {
				return nil
			}
			if err := r.take(ctx, p, record, yield); err != nil {
				return err
			}
			if r.most > 0 && r.count == r.most {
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
func (r *consumer) scan(ctx context.Context, s kafkaops.Span, yield recordFunc) error {
	if r.stored != nil {
		return r.scanStored(ctx, s, yield)
	}
	log := r.readerOf(s)
	for s.From < s.To {
		p, next, err := r.fetch(ctx, log, s)
		if err != nil {
			return fmt.Errorf("consume %s: %w", s.TopicPartition, err)
		}
		s.From = next
		if err := yieldBefore(&p, s.To, yield); err == errEnough {
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}

// yieldBefore calls yield for the records before an offset.
func yieldBefore(p *kgo.FetchPartition, end int64, yield recordFunc) error {
	for _, record := range p.Records {
		if record.Offset >= end {
			break
		}
		if err := yield(p, record); err != nil {
			return err
		}
	}
	return nil
}

// readerOf returns a reader of a span's topic.
func (r *consumer) readerOf(s kafkaops.Span) *kafkaread.Reader {
	broker := func(id int32) kmsg.Requestor { return r.client.Broker(int(id)) }
	return &kafkaread.Reader{Topic: s.Topic, TopicID: s.TopicID, Metadata: r.client, Broker: broker, Retry: r.retry}
}

// fetch reads the first records of a span, and returns the offset at which to continue.
func (r *consumer) fetch(ctx context.Context, log *kafkaread.Reader, s kafkaops.Span) (p kgo.FetchPartition, next int64, _ error) {
	chunk, err := log.Fetch(ctx, s.Partition, s.From, s.To, spanFetchBytes, r.committed)
	if chunk.Deleted {
		r.noteDeleted(s.TopicPartition, s.From, chunk.Next)
	}
	if err != nil || len(chunk.RecordBatches) == 0 {
		return p, chunk.Next, err
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: s.Topic, Partition: s.Partition, Offset: s.From}
	if r.committed {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	return decodeFetched(options, &chunk.FetchResponseTopicPartition, kgo.DefaultDecompressor())
}

// decodeFetched returns the records of batches, and the offset at which to continue. The client can
// stop before their end, at a batch that it cannot decompress.
func decodeFetched(options kgo.ProcessFetchPartitionOpts, fetched *kmsg.FetchResponseTopicPartition, d kgo.Decompressor) (p kgo.FetchPartition, next int64, _ error) {
	p, next = kgo.ProcessFetchPartition(options, fetched, d, nil)
	switch {
	case p.Err != nil:
		return p, next, fmt.Errorf("the batch at offset %d cannot be decoded: %w", max(next, options.Offset), p.Err)
	case next <= options.Offset:
		return p, next, fmt.Errorf("the batch at offset %d cannot be decoded", options.Offset)
	}
	return p, next, nil
}
