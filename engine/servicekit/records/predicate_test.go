package records

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/kafka/batch"
)

// numberedLog returns a partition whose values are their offsets.
func numberedLog(count, batchSize int64, timestampOf func(offset int64) int64) fakeLog {
	log := fakeLog{}
	for base := int64(0); base < count; base += batchSize {
		var list []Record
		for offset := base; offset < min(base+batchSize, count); offset++ {
			list = append(list, Record{Offset: offset, Timestamp: timestampOf(offset), Value: strconv.AppendInt(nil, offset, 10)})
		}
		log.add(batch.None, list...)
	}
	return log
}

func TestPagesWithATestEqualThoseWithALocalCondition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		count, divisor := rapid.Int64Range(1, 3*testRecordsMax).Draw(t, "count"), rapid.Int64Range(1, 400).Draw(t, "divisor")
		log := numberedLog(count, rapid.Int64Range(20, 600).Draw(t, "batch size"), func(offset int64) int64 { return offset })
		holds := func(r *Record) bool { return r.Offset%divisor == 0 }
		q := Query{
			Ranges: []Range{{0, 0, count}}, Newest: rapid.Bool().Draw(t, "newest"), Limit: rapid.IntRange(30, 300).Draw(t, "limit"),
			Filter: Filter{Text: rapid.SampledFrom([]string{"", "1"}).Draw(t, "text")}, Budget: unlimited,
		}
		rd := readerOf(log)
		rd.test = func(list []Record) (verdicts []Verdict, _ error) {
			for i := range list {
				verdicts = append(verdicts, Verdict{Match: holds(&list[i])})
			}
			return verdicts, nil
		}
		for len(q.Ranges) > 0 {
			local := q
			local.Filter.Where = holds
			want, _ := readerOf(log).Page(context.Background(), local)
			got, err := rd.Page(context.Background(), q)
			same := slices.EqualFunc(got.Records, want.Records, func(a, b Record) bool { return a.Offset == b.Offset && string(a.Value) == string(b.Value) })
			if err != nil || !same || !slices.Equal(got.Rest, want.Rest) || got.ScannedRecords != want.ScannedRecords {
				t.Fatalf("got %+v (%v), want %+v", got, err, want)
			}
			q.Ranges = got.Rest
		}
	})
}

func TestExportVisitsRecordsOnlyWhileThePredicateRests(t *testing.T) {
	const count = 20_000 // several pages
	running, starts, next := false, 0, int64(0)
	all := func(_ context.Context, f func(Test) error) (*Warnings, error) {
		running, starts = true, starts+1
		defer func() { running = false }()
		return nil, f(func(list []Record) ([]Verdict, error) { return slices.Repeat([]Verdict{{Match: true}}, len(list)), nil })
	}
	rd := readerOf(numberedLog(count, 500, func(int64) int64 { return 0 }))
	err := (&Export{Predicate: all}).scanInPages(t.Context(), rd, Range{0, 0, count}, new(Omitted), func(r *Record, _ bool) error {
		if running || r.Offset != next {
			t.Fatalf("offset %d instead of %d, running=%v", r.Offset, next, running)
		}
		next++
		return nil
	})
	if err != nil || next != count || starts < 2 {
		t.Fatalf("%d records in %d pages: %v", next, starts, err)
	}
}
