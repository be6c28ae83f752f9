package kafkaapi

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"cairn/engine/internal/servicekit/records"
)

// period is the timestamps that a request with to_time selects. It applies to each record, because
// timestamps need not grow within a partition. A nil period selects every record: from_time alone is a
// position, as for a Kafka consumer.
type period struct{ from, to int64 }

// selectRanges returns the offsets and the period of a selection.
func (s *shared) selectRanges(ctx context.Context, topic *records.Topic, selection records.Selection) (ranges []records.Range, p *period, err error) {
	if selection.ToTime == nil {
		ranges, err = topic.Ranges(ctx, selection)
		return ranges, nil, err
	}
	if p = (&period{from: -1, to: *selection.ToTime}); selection.FromTime != nil { // a record without a timestamp has -1
		p.from = *selection.FromTime
	}
	err = s.readers.Use(ctx, topic, func(rd *records.Reader) (err error) {
		ranges, err = rd.RangesOfTimes(ctx, topic, selection)
		return err
	})
	return ranges, p, err
}

// narrow returns a filter that also requires the period.
func (p *period) narrow(f records.Filter) records.Filter {
	if p != nil {
		f.Where = records.Selection{FromTime: &p.from, ToTime: &p.to}.IncludesTime
	}
	return f
}

// cursor returns the topic's cursor, after "FROM.TO." if there is a period. Its checksum comes last, and
// so detects a cursor that was cut short.
func (p *period) cursor(topic *records.Topic, rest []records.Range) string {
	if p == nil {
		return topic.Cursor(rest)
	}
	return fmt.Sprintf("%d.%d.%s", p.from, p.to, topic.Cursor(rest))
}

// parsePageCursor decodes the result of period.cursor, or returns records.ErrCursor.
func parsePageCursor(topic *records.Topic, cursor string) ([]records.Range, *period, error) {
	var p *period
	if parts := strings.SplitN(cursor, ".", 3); len(parts) == 3 {
		from, fromErr := strconv.ParseInt(parts[0], 10, 64)
		to, toErr := strconv.ParseInt(parts[1], 10, 64)
		if fromErr != nil || toErr != nil {
			return nil, nil, records.ErrCursor
		}
		p, cursor = &period{from, to}, parts[2]
	}
	ranges, err := topic.ParseCursor(cursor)
	return ranges, p, err
}
