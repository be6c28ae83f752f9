package kafkaapi

import (
	"context"
	"slices"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
)

// TailEvent is one line of a live tail. The first line is sent at once, and may have no records.
type TailEvent struct {
	Records    []v1.Record     `json:"records"`
	Next       string          `json:"next" doc:"The cursor from which a new tail resumes after these records."`
	JQFailures *FilterFailures `json:"jq_failures,omitempty"`
	JQWarnings *FilterWarnings `json:"jq_warnings,omitempty"`
	Incomplete string          `json:"incomplete,omitempty" doc:"Why selected records may be missing before these."`
}

type tailInput struct {
	RecordFilter
	Last     int32  `query:"last" minimum:"0" maximum:"1000" doc:"Start with up to this many of the latest records. Default: only new records."`
	After    string `query:"after" doc:"Resume from the cursor of an earlier tail; repeat its other parameters."`
	Truncate int32  `query:"truncate" minimum:"0" doc:"Cut keys, values and header values to this many bytes. Default: do not cut."`
}

func (s *shared) tailRecords(ctx context.Context, in *tailInput, out *route.Stream[TailEvent]) error {
	client, err := route.KafkaClient(ctx)
	if err != nil {
		return err
	}
	topic, err := s.open(ctx, client, &in.RecordFilter)
	if err != nil {
		return err
	}
	ranges, err := topic.Ranges(ctx, records.Selection{Partitions: in.Partitions})
	if err != nil {
		return recordsProblem(err)
	}
	predicate, err := s.predicate(ctx, &in.RecordFilter)
	if err != nil {
		return err
	}
	tail := records.Tail{Topic: topic, Readers: s.readers, AllPartitions: len(in.Partitions) == 0, Filter: in.filter(), Predicate: predicate, BytesMax: int(in.Truncate)}
	tail.Positions = endsOf(ranges)
	return follow(ctx, s, &tail, ranges, in.After, in.Last, out, func(list []records.Record) TailEvent {
		return TailEvent{recordsOf(list), topic.Cursor(tail.Positions), failuresOf(tail.Failures), (*FilterWarnings)(tail.Warnings), tail.Incomplete}
	})
}

// follow streams a tail, which resumes after the cursor if there is one. Otherwise its first event
// has up to count of the last records in the ranges.
func follow[E any](ctx context.Context, s *shared, tail *records.Tail, ranges []records.Range, cursor string, count int32,
	out *route.Stream[E], event func([]records.Record) E,
) (err error) {
	var last records.Page
	switch {
	case cursor != "":
		tail.Positions, err = tail.Topic.ParseCursor(cursor)
	case count > 0:
		q := records.Query{Ranges: ranges, Newest: true, Limit: int(count), Filter: tail.Filter, BytesMax: tail.BytesMax, Budget: records.DefaultBudget}
		last, tail.Warnings, err = s.page(ctx, tail.Topic, tail.Predicate, q)
		slices.Reverse(last.Records)
		tail.Failures, tail.Incomplete = last.Failures, tail.Topic.Incomplete()
		if last.BudgetSpent || (len(last.Rest) > 0 && len(last.Records) < int(count)) {
			tail.Incomplete = "the search for the latest records has reached the limits of one request, so some may be missing; read them in pages"
		}
	}
	if err == nil && (cursor != "" || count == 0) {
		err = tail.Predicate.Check(ctx)
	}
	if err != nil {
		return recordsProblem(err)
	}
	send := func(list []records.Record) error {
		if err := out.Send(event(list)); err != nil {
			return err
		}
		return out.Flush()
	}
	if err := send(last.Records); err != nil {
		return err
	}
	return tail.Follow(ctx, send)
}
