package records

import (
	"context"
	"fmt"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/format/recordfmt"
	"cairn/engine/format/selection"

	"github.com/twmb/franz-go/pkg/kgo"
)

// recordFunc gets a record and its partition.
type recordFunc func(*kgo.FetchPartition, *kgo.Record) error

// selected applies --key and --where. It returns the decoded record, and the same as the input of jq.
// Both are nil if the record is left out.
func (r *consumer) selected(ctx context.Context, stored *kgo.Record) (record, input *kgo.Record, err error) {
	if record, err = r.printer.decode(stored); err != nil {
		return nil, nil, err
	}
	input = record
	if d := r.printer.decoder; d != nil && d.keyIsJSON {
		input = new(*record)
		input.Key = recordfmt.Unquote(input.Key)
	}
	if !r.key.Match(input.Key) && !r.key.Match(record.Key) {
		return nil, nil, nil
	}
	if where := r.printer.where; where != nil {
		results, err := where.run(ctx, input)
		if len(results) == 0 {
			return nil, nil, err
		}
		where.converts = where.converts || string(results[0]) == selection.Converted
	}
	return record, input, nil
}

// scanSelected is like scan, for the records that --key and --where select.
func (r *consumer) scanSelected(ctx context.Context, s kafkaops.Span, yield recordFunc) error {
	if !r.key.IsSet() && r.printer.where == nil {
		return r.scan(ctx, s, yield)
	}
	r.printer.setQuiet(true) // a record is reported when it is read again
	defer r.printer.setQuiet(false)
	return r.scan(ctx, s, func(p *kgo.FetchPartition, stored *kgo.Record) error {
		record, _, err := r.selected(ctx, stored)
		if record == nil {
			return err
		}
		return yield(p, record)
	})
}

// take calls yield for a selected record, or for each result of --jq. The record counts toward --max
// unless it has no result.
func (r *consumer) take(ctx context.Context, p *kgo.FetchPartition, stored *kgo.Record, yield recordFunc) error {
	record, input, err := r.selected(ctx, stored)
	if record == nil {
		return err
	}
	r.noteOlder(record)
	if r.printer.jq == nil {
		r.count++
		return yield(p, record)
	}
	values, err := r.printer.jq.run(ctx, input)
	if len(values) > 0 {
		r.count++
	}
	for i := 0; i < len(values) && err == nil; i++ {
		result := *record
		result.Value = values[i]
		err = yield(p, &result)
	}
	return err
}

// noteOlder says once that --from alone is a position, if that gives other records than a period.
func (r *consumer) noteOlder(record *kgo.Record) {
	if from, isTime := r.from.Time(); isTime && !r.notedOlder && r.group == "" && record.Timestamp.UnixMilli() < from {
		r.notedOlder = true
		_, _ = fmt.Fprintln(r.errs, "cairn: --from alone is a position, so older records that arrived later are printed too; add --to TIME for exactly a period")
	}
}
