package records

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaread"
)

func TestAScanReportsOffsetsThatWereDeletedMeanwhile(t *testing.T) {
	rd := readerOf(numberedLog(6000, 500, func(offset int64) int64 { return offset }))
	leader, start := rd.topic.log.Broker(1), int64(0)
	rd.topic.log.Broker = func(int32) kmsg.Requestor {
		return kafkaread.RequestFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
			resp, err := leader.Request(ctx, req)
			p := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			if p.LogStartOffset = start; req.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset < start {
				p.ErrorCode = kerr.OffsetOutOfRange.Code
			}
			return resp, err
		})
	}
	var read int64
	err := rd.Scan(t.Context(), &Range{0, 0, 6000}, func(*Record) error { read, start = read+1, 5500; return nil })
	var deleted *DeletedError
	if err != nil || !errors.As(rd.topic.CheckComplete(), &deleted) || deleted.First.End != 5500 || read+Count([]Range{deleted.First}) != 6000 {
		t.Fatalf("read %d records (%v), and reported %v", read, err, deleted)
	}
	if err := rd.Scan(t.Context(), &Range{0, 5500, 6000}, func(*Record) error { return nil }); err != nil || rd.topic.Incomplete() != "" {
		t.Errorf("a scan from the log's start is incomplete (%v)", err)
	}
}

func TestAPeriodExcludesUnreadableRecordsOnlyByTheirOwnTimestamps(t *testing.T) {
	f := Filter{Period: &kafkaread.Period{From: 10, To: 20}}
	for _, c := range []struct {
		record Record
		want   bool
	}{
		{Record{Timestamp: 15, Size: 1 << 30, Unreadable: "too large"}, true},
		{Record{Timestamp: 20, Size: 1 << 30, Unreadable: "too large"}, false},
		{Record{Timestamp: 20, Unreadable: "the batch cannot be decoded"}, true},
	} {
		if f.Match(&c.record) != c.want {
			t.Errorf("%+v: want %v", c.record, c.want)
		}
	}
}
