package records

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/format/selection"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/servicekit/storedtopic"
)

// This file reads the spans from a backup instead of a cluster.

// checkBackupFlags refuses the flags that need a cluster.
func checkBackupFlags(c *cobra.Command) error {
	if !c.Flags().Changed(cli.BackupFlag) {
		return nil
	}
	if flag := cli.FirstSet(c, "group", "share", "follow", "idle", schemasFromFlag); flag != "" {
		return cli.Usage("--%s cannot be combined with --%s", flag, cli.BackupFlag)
	}
	return nil
}

// runOnBackup is like run.
func (r *consumer) runOnBackup(c *cobra.Command, backup cli.Backup) error {
	ctx, cancel := signal.NotifyContext(c.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	c.SetContext(ctx)                          // for the download of the schemas
	if from, isTime := r.from.Time(); isTime { // without a log to follow, a position has no use
		r.period, r.from = &kafkaread.Period{From: from, To: math.MaxInt64}, selection.Position{Kind: selection.AtStart}
	}
	r.stored = map[string]storedtopic.Topic{}
	var spans []kafkaops.Span
	for _, topic := range r.topics {
		more, err := r.planStored(ctx, backup, topic)
		if err != nil {
			return r.finish(ctx, err)
		}
		spans = append(spans, more...)
	}
	reached := func(s kafkaops.Span) bool { return r.stored[s.Topic].Ranges()[s.Partition].End >= r.from.Offset }
	if r.startsAtOffset() && r.period == nil && !slices.ContainsFunc(spans, reached) { // a period may leave out later runs
		return fmt.Errorf("offset %d is beyond the end of every selected partition in the backup", r.from.Offset)
	}
	return r.finish(ctx, r.printSpans(ctx, spans))
}

// planStored is like plan for one topic. It fails if the backup lacks records of the spans.
func (r *consumer) planStored(ctx context.Context, backup cli.Backup, topic string) (spans []kafkaops.Span, _ error) {
	period := kafkaread.Period{From: math.MinInt64, To: math.MaxInt64}
	if r.period != nil {
		period = *r.period
	}
	stored, ranges, err := storedtopic.Open(ctx, backup, topic, r.partitions, period)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(checkStoredPosition(stored, "from", r.from), checkStoredPosition(stored, "to", r.to)); err != nil {
		return nil, err
	}
	r.stored[topic] = stored
	for i, whole := range ranges {
		s := kafkaops.Span{TopicPartition: kafkaops.TopicPartition{Topic: topic, Partition: whole.Partition}, From: whole.Start, To: whole.End}
		if r.to.Kind == selection.AtOffset {
			s.To = min(s.To, r.to.Offset)
		}
		switch {
		case r.from.Kind == selection.AtOffset:
			s.From = r.from.Offset
		case r.from.Kind == selection.AtEnd:
			s.From = s.To
		case r.last > 0:
			if s.From, err = r.startOfLast(ctx, s); err != nil {
				return nil, err
			}
		}
		spans, ranges[i].Start, ranges[i].End = append(spans, s), s.From, s.To
	}
	return spans, stored.Check(ranges)
}

// checkStoredPosition is like kafkaops.CheckPosition.
func checkStoredPosition(stored storedtopic.Topic, flag string, p selection.Position) error {
	spelling := p.AsTime(time.Now())
	if spelling == "" || slices.ContainsFunc(stored.Ranges(), func(r storedtopic.Range) bool { return r.End >= p.Offset }) {
		return nil
	}
	return cli.AmbiguousPosition(flag, p, spelling)
}

// scanStored is like scan.
func (r *consumer) scanStored(ctx context.Context, s kafkaops.Span, yield recordFunc) error {
	stored, decompressor := r.stored[s.Topic], kgo.DefaultDecompressor()
	whole := stored.Ranges()[s.Partition]
	err := stored.Read(ctx, storedtopic.Range{Partition: s.Partition, Start: s.From, End: s.To}, func(batches []byte, offsets storedtopic.Range) error {
		for scan := batch.Scan(batches); scan.Next(); { // one at a time, because they grow when they are decompressed
			h := scan.Header()
			if h.NextOffset() <= offsets.Start || h.BaseOffset >= offsets.End {
				continue
			}
			fetched := kmsg.FetchResponseTopicPartition{
				Partition: s.Partition, LogStartOffset: whole.Start, LastStableOffset: whole.End, HighWatermark: whole.End, RecordBatches: scan.Bytes(),
			}
			p, _, err := decodeFetched(kgo.ProcessFetchPartitionOpts{Topic: s.Topic, Partition: s.Partition, Offset: max(offsets.Start, h.BaseOffset)}, &fetched, decompressor)
			if err != nil {
				return fmt.Errorf("consume %s: %w", s.TopicPartition, err)
			}
			if err := yieldBefore(&p, offsets.End, yield); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	if err == errEnough {
		return nil
	}
	return err
}
