package records

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/periodquery"
)

// unlimited is a budget that never ends.
var unlimited = Budget{Bytes: math.MaxInt64 / 2, Time: time.Hour}

// fakeLog holds the batches of each partition, and serves them as a broker does.
type fakeLog map[int32][][]byte

func (l fakeLog) read(partition int32, offset int64, bytesMax int32) []byte {
	var p kmsg.FetchResponseTopicPartition
	for _, b := range l[partition] {
		if h, _ := batch.Parse(b); h.NextOffset() <= offset {
			continue
		}
		if space := int(bytesMax) - len(p.RecordBatches); len(p.RecordBatches) > 0 && len(b) > space {
			p.RecordBatches = append(p.RecordBatches, b[:max(space, 0)]...)
			break
		}
		p.RecordBatches = append(p.RecordBatches, b...)
	}
	return p.RecordBatches
}

// add appends records with consecutive offsets as one batch.
func (l fakeLog) add(codec batch.Codec, records ...Record) {
	opts := batch.NewOptions()
	opts.BaseOffset, opts.Codec = records[0].Offset, codec
	b := batch.NewBuilder(opts)
	for _, r := range records {
		b.Append(r.Timestamp, r.Key, r.Value)
	}
	whole, err := b.Build(nil)
	if err != nil {
		panic(err)
	}
	l[records[0].Partition] = append(l[records[0].Partition], whole)
}

// readerOf returns a Reader of a topic whose leader has the given log.
func readerOf(log interface {
	read(partition int32, offset int64, bytesMax int32) []byte
}) *Reader {
	leader := kafkaread.RequestFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		if query, ok := req.(*kmsg.ListOffsetsRequest); ok {
			return periodResponse(query, log.read), nil
		}
		p := req.(*kmsg.FetchRequest).Topics[0].Partitions[0]
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{
			{Partition: p.Partition, HighWatermark: math.MaxInt64, RecordBatches: log.read(p.Partition, p.FetchOffset, p.PartitionMaxBytes)},
		}}}}, nil
	})
	return new(buffers).reader(&Topic{log: kafkaread.Reader{
		Locate: func(int32) (_, _ int32, _ error) { return 1, -1, nil }, Broker: func(int32) kmsg.Requestor { return leader }, EmptyIsGap: true,
	}})
}

// periodResponse answers a query for a period in one partition, as an index with a block for each batch does.
func periodResponse(req *kmsg.ListOffsetsRequest, read func(partition int32, offset int64, bytesMax int32) []byte) kmsg.Response {
	p := kmsg.ListOffsetsResponseTopicPartition{Partition: req.Topics[0].Partitions[0].Partition}
	req.UnknownTags.Each(func(_ uint32, query []byte) {
		period, ranges, _ := periodquery.ParseQuery(query, 1)
		r, found := ranges[0], periodquery.Collector{Max: 4}
		for scan := batch.Scan(read(p.Partition, r.Start, math.MaxInt32)); scan.Next() && scan.Header().BaseOffset < r.End; {
			h, inPeriod := scan.Header(), false
			_ = new(batch.Streamer).Walk(h, scan.Bytes(), math.MaxInt32, func(rec *batch.Record, _ int) error {
				inPeriod = inPeriod || period.Includes(rec.Timestamp(h))
				return nil
			})
			if inPeriod {
				found.Add(periodquery.Range{Start: max(h.BaseOffset, r.Start), End: min(h.NextOffset(), r.End)})
			}
		}
		p.UnknownTags.Set(periodquery.Tag, periodquery.EncodeResult(r.End, found.Ranges()))
	})
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}
}

// drawLog returns a log with gaps, as compaction leaves them, and ranges of each partition.
func drawLog(t *rapid.T, ordered bool) (log fakeLog, ranges []Range, inRange []Record) {
	log = fakeLog{}
	for p := range rapid.Int32Range(1, 4).Draw(t, "partitions") {
		var all []Record
		var offset, timestamp int64
		for range rapid.IntRange(0, 6).Draw(t, "batches") {
			offset += rapid.SampledFrom([]int64{0, 0, 1, 1 << 40}).Draw(t, "gap")
			var records []Record
			for range rapid.IntRange(1, 5).Draw(t, "records") {
				if timestamp += rapid.Int64Range(1, 5).Draw(t, "step"); !ordered {
					timestamp = rapid.Int64Range(0, 20).Draw(t, "timestamp")
				}
				padding := rapid.SampledFrom([]int{0, 0, 0, 0, 0, 9000, 400_000}).Draw(t, "padding")
				value := append([]byte(rapid.SampledFrom([]string{"hay", "Needle"}).Draw(t, "value")), make([]byte, padding)...)
				records = append(records, Record{Partition: p, Offset: offset, Timestamp: timestamp, Value: value, Size: len(value)})
				offset++
			}
			log.add(rapid.SampledFrom([]batch.Codec{batch.None, batch.Snappy}).Draw(t, "codec"), records...)
			all = append(all, records...)
		}
		r := Range{p, rapid.Int64Range(0, 3).Draw(t, "start"), max(offset-rapid.Int64Range(0, 3).Draw(t, "cut"), 0)}
		parts := []Range{r}
		for _, rec := range all { // a period leaves out offsets in the middle
			if last := &parts[len(parts)-1]; rec.Offset > last.Start && rec.Offset < last.End && rapid.IntRange(0, 7).Draw(t, "skip") == 7 {
				last.End = rec.Offset
				parts = append(parts, Range{p, rec.Offset + 1, r.End})
			}
		}
		ranges = append(ranges, parts...)
		inRange = append(inRange, slices.DeleteFunc(all, func(rec Record) bool {
			return !slices.ContainsFunc(parts, func(r Range) bool { return rec.Offset >= r.Start && rec.Offset < r.End })
		})...)
	}
	return log, ranges, inRange
}

func TestPagesReturnEachMatchOnceAndInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ordered := rapid.Bool().Draw(t, "ordered")
		log, ranges, want := drawLog(t, ordered)
		q := Query{Ranges: ranges, Newest: rapid.Bool().Draw(t, "newest"), Limit: rapid.IntRange(1, 12).Draw(t, "limit"), Budget: unlimited}
		if rapid.Bool().Draw(t, "search") {
			q.Filter.Text = "needle"
			want = slices.DeleteFunc(want, func(r Record) bool { return r.Value[0] != 'N' })
			if rapid.Bool().Draw(t, "no budget") {
				q.Budget = Budget{}
			}
		}
		next := func() (Page, error) { return readerOf(log).Page(context.Background(), q) }
		if rapid.Bool().Draw(t, "stream") {
			q.Limit = math.MaxInt
			m := newMerge(q, rapid.SampledFrom([]int{0, 1000, 20_000, limits.RecordStreamBytes}).Draw(t, "memory"))
			next = func() (Page, error) { return m.page(context.Background(), readerOf(log)) }
		}
		var got []Record
		for pages := 0; len(q.Ranges) > 0; pages++ {
			page, err := next()
			if err != nil || len(page.Records) > q.Limit || pages > 1000 {
				t.Fatalf("page %d has %d records: %v", pages, len(page.Records), err)
			}
			size := 0
			for _, r := range page.Records {
				if size >= limits.RecordPageBytes {
					t.Fatalf("page %d continues after %d bytes", pages, size)
				}
				size += r.memory()
			}
			got, q.Ranges = append(got, page.Records...), page.Rest
		}
		if q.Newest {
			slices.Reverse(got)
		}
		if ordered && !slices.IsSortedFunc(got, func(a, b Record) int { return int(a.Timestamp - b.Timestamp) }) {
			t.Fatalf("the partitions are not merged by timestamp: %v", positions(got))
		}
		slices.SortStableFunc(got, func(a, b Record) int { return int(a.Partition - b.Partition) })
		if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
			t.Fatalf("got %v, want %v", positions(got), positions(want))
		}
	})
}

// countingLog counts the fetches from a log, and calls a function before each.
type countingLog struct {
	fakeLog
	fetches int
	onFetch func()
}

func (l *countingLog) read(partition int32, offset int64, bytesMax int32) []byte {
	l.fetches++
	l.onFetch()
	return l.fakeLog.read(partition, offset, bytesMax)
}

// interleavedLog returns partitions of one batch each, whose timestamps alternate.
func interleavedLog(partitions, count, valueBytes int) (*countingLog, []Range) {
	log, ranges := &countingLog{fakeLog: fakeLog{}}, make([]Range, partitions)
	for p := range partitions {
		list := make([]Record, count)
		for i := range list {
			list[i] = Record{Partition: int32(p), Offset: int64(i), Timestamp: int64(i*partitions + p), Value: make([]byte, valueBytes)}
		}
		log.add(batch.None, list...)
		ranges[p] = Range{int32(p), 0, int64(count)}
	}
	return log, ranges
}

func TestMergeBoundsItsMemoryAndItsFetches(t *testing.T) {
	const aheadMax = 1 << 20
	for _, c := range []struct{ partitions, count, valueBytes, fetchesMax int }{
		{10, 2000, 100, 120},
		{50, 2, 100_000, 200}, // most records are dropped once
	} {
		log, ranges := interleavedLog(c.partitions, c.count, c.valueBytes)
		m, next := newMerge(Query{Ranges: ranges, Limit: math.MaxInt}, aheadMax), int64(0)
		log.onFetch = func() {
			if m.ahead > aheadMax {
				t.Fatalf("%+v: %d bytes are read ahead", c, m.ahead)
			}
		}
		for len(m.pending) > 0 {
			page, err := m.page(t.Context(), readerOf(log))
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range page.Records {
				if r.Timestamp != next {
					t.Fatalf("%+v: timestamp %d instead of %d", c, r.Timestamp, next)
				}
				next++
			}
		}
		if next != int64(c.partitions*c.count) || log.fetches > c.fetchesMax {
			t.Errorf("%+v: %d records in %d fetches", c, next, log.fetches)
		}
	}
}

// searchNewest returns the first match of a search for the newest needle, and the number of pages.
// Partition 0 has one at the given time. Partition 1 has one at time 50, and then 200 large records.
func searchNewest(t *testing.T, needleTime int64, hayTime func(offset int64) int64) (first string, pages int) {
	log := fakeLog{}
	log.add(batch.None, Record{Partition: 0, Timestamp: needleTime, Value: []byte("needle")})
	log.add(batch.None, Record{Partition: 1, Timestamp: 50, Value: []byte("needle")})
	for i := int64(1); i <= 200; i++ {
		log.add(batch.None, Record{Partition: 1, Offset: i, Timestamp: hayTime(i), Value: make([]byte, fetchBytesMin)})
	}
	q := Query{Ranges: []Range{{0, 0, 1}, {1, 0, 201}}, Newest: true, Limit: 1, Filter: Filter{Text: "needle"}, Budget: Budget{30 * fetchBytesMin, time.Hour}}
	for pages = 1; len(q.Ranges) > 0; pages++ {
		page, err := readerOf(log).Page(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		if len(page.Records) > 0 {
			return positions(page.Records)[0], pages
		}
		q.Ranges = page.Rest
	}
	return "", pages
}

func TestSearchReturnsAMatchNeitherTooEarlyNorLate(t *testing.T) {
	ordered, withoutClock := func(offset int64) int64 { return 50 + offset }, func(int64) int64 { return 0 }
	if first, _ := searchNewest(t, 40, ordered); first != "1-0@50" {
		t.Errorf("ordered: %s comes first", first)
	}
	if first, _ := searchNewest(t, 40, withoutClock); first != "1-0@50" {
		t.Errorf("beside wrong timestamps: %s comes first", first)
	}
	if first, pages := searchNewest(t, 249, ordered); first != "0-0@249" || pages != 1 {
		t.Errorf("a recent match: %s comes first, on page %d", first, pages)
	}
}

func positions(records []Record) (list []string) {
	for _, r := range records {
		list = append(list, fmt.Sprintf("%d-%d@%d", r.Partition, r.Offset, r.Timestamp))
	}
	return list
}

// endlessLog is a partition in which one batch repeats for ever.
type endlessLog struct {
	batch   []byte
	count   int64
	onFetch func()
}

func newEndlessLog(codec batch.Codec, count int, value []byte) *endlessLog {
	records := make([]Record, count)
	for i := range records {
		records[i].Value = value
	}
	log := fakeLog{}
	log.add(codec, records...)
	return &endlessLog{batch: log[0][0], count: int64(count), onFetch: func() {}}
}

func (l *endlessLog) read(_ int32, offset int64, _ int32) []byte {
	l.onFetch()
	b := slices.Clone(l.batch)
	batch.Stamp(b, offset/l.count*l.count, 0)
	return b
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestSearchOfHighlyCompressedBatchesNeedsLittleMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("decompresses hundreds of megabytes")
	}
	for _, codec := range []batch.Codec{batch.Gzip, batch.LZ4, batch.Zstd} {
		log := newEndlessLog(codec, 24, bytes.Repeat([]byte("x"), 1<<20))
		for _, newest := range []bool{false, true} {
			liveHeap() // empties the encoders' pools
			before, peak := liveHeap(), int64(0)
			var start, end runtime.MemStats
			log.onFetch = func() { peak = max(peak, liveHeap()-before) }
			runtime.ReadMemStats(&start)
			page, err := readerOf(log).Page(t.Context(), Query{
				Ranges: []Range{{0, 0, 5 << 10}}, Newest: newest, Limit: 1, Filter: Filter{Text: "y", MatchCase: true}, Budget: Budget{30 << 20, time.Hour},
			})
			runtime.ReadMemStats(&end)
			if err != nil || len(page.Records) > 0 || page.ScannedBytes < 30<<20 || page.ScannedBytes > 64<<20 || Count(page.Rest) >= 5<<10 {
				t.Fatalf("%v: %d records, %d bytes scanned, %d offsets left: %v", codec, len(page.Records), page.ScannedBytes, Count(page.Rest), err)
			}
			t.Logf("%v, newest=%v: %d bytes live, %d allocated", codec, newest, peak, end.TotalAlloc-start.TotalAlloc)
			if peak > 16<<20 {
				t.Errorf("%v: the search holds %d bytes", codec, peak)
			}
		}
	}
}

func TestSearchEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	log := newEndlessLog(batch.None, 10, []byte("x"))
	log.onFetch = cancel
	_, err := readerOf(log).Page(ctx, Query{Ranges: []Range{{0, 0, 1 << 60}}, Limit: 1, Filter: Filter{Text: "y"}, Budget: unlimited})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}

func TestUnreadableRecordsAreReportedAndHideNothing(t *testing.T) {
	log := fakeLog{}
	log.add(batch.Zstd, Record{Offset: 0, Value: make([]byte, limits.RecordBytesMax+1)}, Record{Offset: 1, Value: []byte("found")})
	log.add(batch.Gzip, Record{Offset: 2, Value: []byte("lost")}, Record{Offset: 3, Value: []byte("lost")})
	log.add(batch.None, Record{Offset: 4, Value: []byte("found")})
	log[0][1][batch.HeaderSize] ^= 0xff
	batch.StampMaxTimestamp(log[0][1], 0) // repairs the CRC
	page, err := readerOf(log).Page(t.Context(), Query{Ranges: []Range{{0, 0, 5}}, Limit: 10, Filter: Filter{Text: "found"}, Budget: unlimited})
	r := page.Records
	if err != nil || len(r) != 4 || !strings.Contains(r[0].Unreadable, "decompresses to") || string(r[1].Value) != "found" ||
		!strings.Contains(r[2].Unreadable, "offsets 2 to 3") || string(r[3].Value) != "found" {
		t.Fatalf("%+v: %v", r, err)
	}
}

func TestFilter(t *testing.T) {
	r := &Record{Key: []byte("Sensor-7"), Value: []byte("\xffGRÖSSE"), Headers: []Header{{"Unit", []byte("°C")}}}
	for _, c := range []struct {
		f    Filter
		want bool
	}{
		{Filter{Text: "grösse"}, true}, {Filter{Text: "grösse", MatchCase: true}, false}, {Filter{Text: "sensor"}, true}, {Filter{Text: "unit"}, true},
		{Filter{Text: "°c"}, true}, {Filter{Text: "\xff"}, true}, {Filter{Text: "\ufffd"}, false}, {Filter{Key: []byte("Sensor-7")}, true},
		{Filter{Key: []byte("Sensor")}, false}, {Filter{Key: []byte("Sensor-7"), Text: "absent"}, false},
	} {
		if got := c.f.Match(r); got != c.want {
			t.Errorf("%+v: got %v", c.f, got)
		}
	}
	for before := foldBytes - 10; before <= foldBytes; before++ {
		if f := (Filter{Text: "größe"}); !f.Match(&Record{Value: []byte(strings.Repeat("x", before) + "GRÖßE")}) {
			t.Errorf("no match after %d bytes", before)
		}
	}
}

func TestTruncationKeepsTextValid(t *testing.T) {
	c := (&Record{Key: []byte{}, Value: []byte("a€b")}).clone(3)
	if string(c.Value) != "a" || !c.Truncated || c.Key == nil {
		t.Fatalf("%+v", c)
	}
}

func TestCursors(t *testing.T) {
	topic := &Topic{log: kafkaread.Reader{TopicID: [16]byte{1}, Leaders: make([]int32, 300)}}
	rapid.Check(t, func(t *rapid.T) {
		var ranges []Range
		for _, p := range slices.Sorted(slices.Values(rapid.SliceOfDistinct(rapid.Int32Range(0, 299), rapid.ID).Draw(t, "partitions"))) {
			start := rapid.Int64Range(0, 1<<61).Draw(t, "start")
			ranges = append(ranges, Range{p, start, start + rapid.Int64Range(0, 1<<61).Draw(t, "length")})
		}
		cursor := topic.Cursor(ranges)
		if got, err := topic.ParseCursor(cursor); err != nil || !slices.Equal(got, ranges) {
			t.Fatalf("got %v: %v", got, err)
		}
		if _, err := (&Topic{log: kafkaread.Reader{Leaders: topic.log.Leaders}}).ParseCursor(cursor); err != ErrCursor {
			t.Fatalf("another topic's cursor: %v", err)
		}
		// Anyone can compute the checksum.
		forged, _ := topic.ParseCursor(topic.seal(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")))
		for i, r := range forged {
			if topic.check(r.Partition) != nil || r.Start < 0 || r.End < r.Start || i > 0 && r.Partition <= forged[i-1].Partition {
				t.Fatalf("accepted %v", forged)
			}
		}
	})
}
