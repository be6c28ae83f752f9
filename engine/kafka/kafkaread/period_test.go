package kafkaread

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/periodquery"
)

// Each partition has a leader of its own. Leader 0 has no index. Leader 1 examines 100 offsets for each
// request, finds the first ten, and fails once. Leader 2 finds nothing, and leader 3 never advances.
func narrowingReader() *Reader {
	requests := 0
	leader := func(id int32) kmsg.Requestor {
		return RequestFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
			var r Range
			req.(*kmsg.ListOffsetsRequest).UnknownTags.Each(func(_ uint32, query []byte) {
				_, ranges, _ := periodquery.ParseQuery(query, 1)
				r = ranges[0]
			})
			p := kmsg.ListOffsetsResponseTopicPartition{Partition: id, Offset: 1000}
			switch id {
			case 1:
				if requests++; requests == 3 {
					p.ErrorCode = kerr.NotLeaderForPartition.Code
				}
				p.UnknownTags.Set(periodquery.Tag, periodquery.EncodeResult(r.Start+100, []Range{{Start: r.Start, End: r.Start + 10}}))
			case 2:
				p.UnknownTags.Set(periodquery.Tag, periodquery.EncodeResult(r.End, nil))
			case 3:
				p.UnknownTags.Set(periodquery.Tag, periodquery.EncodeResult(r.Start, nil))
			}
			return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}, nil
		})
	}
	twice := func(_ context.Context, attempt func() error) error {
		if attempt() == nil {
			return nil
		}
		return attempt()
	}
	return &Reader{Topic: "t", Broker: leader, Retry: twice, Locate: func(p int32) (_, _ int32, _ error) { return p, -1, nil }}
}

func TestNarrowKeepsWhatNoLeaderHasRuledOut(t *testing.T) {
	of := func(partition int32, start, end int64) Range {
		return Range{Partition: partition, Start: start, End: end}
	}
	ranges, period := []Range{of(0, 0, 300), of(1, 0, 300), of(2, 0, 300), of(3, 0, 300)}, Period{From: 1, To: 2}
	got, err := narrowingReader().Narrow(t.Context(), ranges, period)
	if want := []Range{ranges[0], of(1, 0, 10), of(1, 100, 110), of(1, 200, 210), ranges[3]}; err != nil || !slices.Equal(got, want) {
		t.Errorf("Narrow returns %v (%v), want %v", got, err, want)
	}
	got, indexed, err := narrowingReader().NarrowQuickly(t.Context(), ranges[1:3], period)
	if want := []Range{of(1, 0, 10), of(1, 100, 300)}; err != nil || indexed || !slices.Equal(got, want) {
		t.Errorf("NarrowQuickly returns %v and %v (%v), want %v", got, indexed, err, want)
	}
	if got, indexed, err = narrowingReader().NarrowQuickly(t.Context(), ranges[2:3], period); err != nil || !indexed || len(got) > 0 {
		t.Errorf("NarrowQuickly returns %v and %v (%v) for a partition without the period", got, indexed, err)
	}
}
