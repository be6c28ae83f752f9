package kafkaapi

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/records"
)

// Record is a record of a topic.
type Record struct {
	Partition   int32          `json:"partition"`
	Offset      api.Int64      `json:"offset"`
	TimestampMs api.Int64      `json:"timestamp_ms"`
	Key         *api.Bytes     `json:"key,omitempty" doc:"Absent for a null key."`
	Value       *api.Bytes     `json:"value,omitempty" doc:"Absent for a tombstone. JSON is not parsed, so its numbers keep every digit."`
	Headers     []RecordHeader `json:"headers,omitempty"`
	SizeBytes   int32          `json:"size_bytes" doc:"The size of the key, the value and the headers, before truncation."`
	Truncated   bool           `json:"truncated,omitempty" doc:"The parameter truncate has cut the key, the value or a header short."`
	Unreadable  string         `json:"unreadable,omitempty" doc:"Why the key, the value and the headers are missing, if the record cannot be read."`
}

// RecordHeader is a header of a record.
type RecordHeader struct {
	Key   api.Bytes  `json:"key"`
	Value *api.Bytes `json:"value,omitempty" doc:"Absent for a null value."`
}

func recordsOf(list []records.Record) []Record {
	out := make([]Record, len(list))
	for i, r := range list {
		out[i] = Record{
			Partition: r.Partition, Offset: api.Int64(r.Offset), TimestampMs: api.Int64(r.Timestamp), Key: api.NewBytes(r.Key), Value: api.NewBytes(r.Value),
			SizeBytes: int32(r.Size), Truncated: r.Truncated, Unreadable: r.Unreadable,
		}
		for _, h := range r.Headers {
			out[i].Headers = append(out[i].Headers, RecordHeader{*api.NewBytes(append([]byte{}, h.Key...)), api.NewBytes(h.Value)})
		}
	}
	return out
}

// RecordFilter holds the parameters that select records by partition and contents.
type RecordFilter struct {
	TopicPath
	Partitions []int32 `query:"partition" doc:"Partitions, separated by commas. Default: all."`
	Search     string  `query:"search" maxLength:"1000" doc:"Only records with this text in their key, value or headers."`
	MatchCase  bool    `query:"match_case" doc:"Distinguish upper and lower case in the search."`
	Key        string  `query:"key" doc:"Only records with exactly this key."`
	Isolation  string  `query:"isolation" enum:"read_uncommitted,read_committed" default:"read_uncommitted" doc:"read_committed skips aborted transactions, and stops at open ones."`
}

func (f *RecordFilter) filter() records.Filter {
	filter := records.Filter{Text: f.Search, MatchCase: f.MatchCase}
	if f.Key != "" {
		filter.Key = []byte(f.Key)
	}
	return filter
}

// open opens the topic, and checks that the caller may read it. Without the check, a caller who may
// only describe the topic would be refused no earlier than its first record arrives.
func (f *RecordFilter) open(ctx context.Context, client *kgo.Client) (*records.Topic, error) {
	topic, err := openTopic(ctx, client, f.Topic)
	if err != nil {
		return nil, err
	}
	topic.Committed = f.Isolation == "read_committed"
	return topic, topic.CheckRead()
}

// RecordBounds holds the parameters that select records by offset and time.
type RecordBounds struct {
	FromOffset *int64 `query:"from_offset" minimum:"0" doc:"The first offset to read, in each selected partition."`
	ToOffset   *int64 `query:"to_offset" minimum:"0" doc:"The offset before which to stop. Default: the end."`
	FromTime   string `query:"from_time" doc:"The time at which to start: milliseconds since the epoch, RFC 3339, or a duration before now such as -15m."`
	ToTime     string `query:"to_time" doc:"The time before which to stop, in the same forms."`
}

func (b *RecordBounds) selection(partitions []int32) (s records.Selection, err error) {
	s = records.Selection{Partitions: partitions, FromOffset: b.FromOffset, ToOffset: b.ToOffset}
	now := time.Now()
	if s.FromTime, err = parseTime("from_time", b.FromTime, now); err == nil {
		s.ToTime, err = parseTime("to_time", b.ToTime, now)
	}
	return s, err
}

// parseTime parses a parameter into milliseconds since the epoch. It returns nil for empty text.
func parseTime(name, text string, now time.Time) (*int64, error) {
	if text == "" {
		return nil, nil
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= 0 {
		return &ms, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago < 0 {
		return new(max(now.Add(ago).UnixMilli(), 0)), nil
	}
	if len(text) > len(time.DateOnly) {
		// Accept a space for the T, and the space that an unescaped + in a URL becomes.
		date, clock := text[:len(time.DateOnly)], text[len(time.DateOnly)+1:]
		if t, err := time.Parse(time.RFC3339, date+"T"+strings.ReplaceAll(clock, " ", "+")); err == nil {
			return new(max(t.UnixMilli(), 0)), nil
		}
	}
	return nil, api.Invalid("%s is %q; want milliseconds since the epoch, a time with a zone such as 2026-01-31T12:00:00Z, or a duration before now such as -15m", name, text)
}

// openRanges opens the topic, and returns the selected offsets.
func openRanges(ctx context.Context, client *kgo.Client, f *RecordFilter, s records.Selection) (*records.Topic, []records.Range, error) {
	topic, err := f.open(ctx, client)
	if err != nil {
		return nil, nil, err
	}
	ranges, err := topic.Ranges(ctx, s)
	return topic, ranges, recordsProblem(err)
}

func openTopic(ctx context.Context, client *kgo.Client, name string) (*records.Topic, error) {
	topic, err := records.Open(ctx, client, name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, &brokerError{"topic " + name + " does not exist", err}
	}
	return topic, err
}

// recordsProblem gives the errors of package records their status codes.
func recordsProblem(err error) error {
	switch {
	case errors.As(err, new(*records.PartitionError)):
		return &brokerError{err.Error(), kerr.UnknownTopicOrPartition}
	case errors.As(err, new(*records.UnreadableError)):
		return api.Errorf(http.StatusConflict, "unreadable_record", "%v", err)
	case errors.Is(err, records.ErrCursor):
		return api.Invalid("%v", err)
	}
	return err
}

// RecordPage is a page of records.
type RecordPage struct {
	Items          []Record  `json:"items" doc:"In offset order within each partition. Partitions are merged by timestamp."`
	Next           string    `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page. A page of a search can be empty and still have a next one."`
	Remaining      api.Int64 `json:"remaining" doc:"The number of offsets that later pages cover."`
	ScannedRecords api.Int64 `json:"scanned_records" doc:"The records read for this page, whether they matched or not."`
	ScannedBytes   api.Int64 `json:"scanned_bytes"`
}

type readInput struct {
	RecordFilter
	RecordBounds
	Order    string `query:"order" enum:"oldest,newest" default:"oldest" doc:"Which records come first. With newest, the first page holds the last records."`
	Limit    int32  `query:"limit" default:"100" minimum:"1" maximum:"1000" doc:"The maximum number of records. A page also ends at about 1 MiB."`
	After    string `query:"after" doc:"The cursor of the previous page. It replaces partitions, offsets and times; repeat the other parameters."`
	Truncate int32  `query:"truncate" minimum:"0" doc:"Cut keys, values and header values to this many bytes. Default: do not cut."`
}

func (s *service) readRecords(ctx context.Context, client *kgo.Client, in *readInput) (RecordPage, error) {
	selection, err := in.selection(in.Partitions)
	if err != nil {
		return RecordPage{}, err
	}
	topic, err := in.open(ctx, client)
	if err != nil {
		return RecordPage{}, err
	}
	q := records.Query{Newest: in.Order == "newest", Limit: int(in.Limit), Filter: in.filter(), BytesMax: int(in.Truncate), Budget: records.DefaultBudget}
	if in.After != "" {
		q.Ranges, err = topic.ParseCursor(in.After)
	} else {
		q.Ranges, err = topic.Ranges(ctx, selection)
	}
	if err != nil {
		return RecordPage{}, recordsProblem(err)
	}
	var page records.Page
	err = s.readers.Use(ctx, topic, func(rd *records.Reader) (err error) {
		page, err = rd.Page(ctx, q)
		return err
	})
	out := RecordPage{
		Items: recordsOf(page.Records), Remaining: api.Int64(records.Count(page.Rest)),
		ScannedRecords: api.Int64(page.ScannedRecords), ScannedBytes: api.Int64(page.ScannedBytes),
	}
	if len(page.Rest) > 0 {
		out.Next = topic.Cursor(page.Rest)
	}
	return out, err
}

// Series is a numeric field over time.
type Series struct {
	Points         []SeriesPoint `json:"points" doc:"Ordered by time. Intervals without values have no point."`
	IntervalMs     api.Int64     `json:"interval_ms" doc:"The length of the interval that each point summarizes."`
	Sampled        bool          `json:"sampled" doc:"There were too many records to read all, so the points summarize evenly spread samples. Narrow the range for exact figures."`
	ScannedRecords api.Int64     `json:"scanned_records"`
	SkippedRecords api.Int64     `json:"skipped_records" doc:"The selected records in which the field is missing, or is not a number."`
}

// SeriesPoint summarizes the values in one interval.
type SeriesPoint struct {
	TimestampMs api.Int64 `json:"timestamp_ms" doc:"The time of the interval's first value."`
	Count       api.Int64 `json:"count"`
	Min         float64   `json:"min"`
	Mean        float64   `json:"mean"`
	Max         float64   `json:"max"`
}

type seriesInput struct {
	RecordFilter
	RecordBounds
	Field  string `query:"field" maxLength:"1000" doc:"Keys and array indexes separated by dots, such as sensors.0.temperature. Default: the value itself is the number."`
	Points int32  `query:"points" default:"1000" minimum:"2" maximum:"5000" doc:"The maximum number of points."`
}

func (s *service) readSeries(ctx context.Context, client *kgo.Client, in *seriesInput) (Series, error) {
	field, err := records.ParseField(in.Field)
	if err != nil {
		return Series{}, api.Invalid("field is %q; %v", in.Field, err)
	}
	selection, err := in.selection(in.Partitions)
	if err != nil {
		return Series{}, err
	}
	topic, ranges, err := openRanges(ctx, client, &in.RecordFilter, selection)
	if err != nil {
		return Series{}, err
	}
	var series records.Series
	err = s.readers.Use(ctx, topic, func(rd *records.Reader) (err error) {
		series, err = rd.Series(ctx, records.SeriesQuery{
			Ranges: ranges, Field: field, Filter: in.filter(), FromTime: selection.FromTime, ToTime: selection.ToTime, Points: int(in.Points), Budget: records.DefaultBudget,
		})
		return err
	})
	out := Series{
		Points: make([]SeriesPoint, len(series.Points)), IntervalMs: api.Int64(series.IntervalMillis), Sampled: series.Sampled,
		ScannedRecords: api.Int64(series.ScannedRecords), SkippedRecords: api.Int64(series.SkippedRecords),
	}
	for i, p := range series.Points {
		out.Points[i] = SeriesPoint{api.Int64(p.Timestamp), api.Int64(p.Count), p.Min, p.Mean, p.Max}
	}
	return out, err
}
