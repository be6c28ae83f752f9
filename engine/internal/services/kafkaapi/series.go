package kafkaapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/internal/servicekit/api"
	"cairn/engine/internal/servicekit/records"
)

// moreFieldsMax is how many fields a series can have beside its first.
const moreFieldsMax = 9

// Series is one or more numeric fields over time.
type Series struct {
	FieldSeries
	MoreFields     []FieldSeries   `json:"more_fields,omitempty" doc:"In the order of the parameter."`
	Sampled        bool            `json:"sampled" doc:"There were too many records to read all, so the points summarize evenly spread samples. Narrow the range or set exact_ms for exact figures."`
	ScannedRecords api.Int64       `json:"scanned_records"`
	JQFailures     *FilterFailures `json:"jq_failures,omitempty"`
}

// FieldSeries is the part of a series that is about one field.
type FieldSeries struct {
	Points         []SeriesPoint `json:"points" doc:"Ordered by time. Intervals without values have no point."`
	IntervalMs     api.Int64     `json:"interval_ms" doc:"The length of the interval that each point summarizes."`
	SkippedRecords api.Int64     `json:"skipped_records" doc:"The selected records in which the field is missing, or is not a number."`
	Lines          []SeriesLine  `json:"lines,omitempty" doc:"The lines of the lowest keys, in the order of their bytes. A key above 256 bytes gets none."`
	OmittedValues  api.Int64     `json:"omitted_values,omitempty" doc:"The number of values whose key has no line, if lines were requested."`
	OmittedKeys    []api.Bytes   `json:"omitted_keys,omitempty" doc:"The lowest 100 keys that have no line."`
}

// SeriesLine is the part of a series that has one key.
type SeriesLine struct {
	Key        *api.Bytes    `json:"key,omitempty" doc:"Absent for the records without a key."`
	Points     []SeriesPoint `json:"points"`
	IntervalMs api.Int64     `json:"interval_ms"`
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
	ScanTime
	Field      string `query:"field" maxLength:"1000" doc:"Keys and array indexes separated by dots, such as sensors.0.temperature. Default: the value itself is the number."`
	MoreFields string `query:"more_fields" maxLength:"4000" doc:"Up to 9 further fields, separated by commas. A backslash escapes a comma in a key. The fields share at most 10,000 points."`
	ExactMs    int32  `query:"exact_ms" minimum:"0" maximum:"10000" doc:"First try for up to this long to read every record, and sample only if that fails."`
	Points     int32  `query:"points" default:"1000" minimum:"2" maximum:"5000" doc:"The maximum number of points."`
	Lines      int32  `query:"lines" minimum:"0" maximum:"20" doc:"Also return a line for each of up to this many keys. The lines share at most 10,000 points."`
}

func (s *shared) readSeries(ctx context.Context, client *kgo.Client, in *seriesInput) (Series, error) {
	field, err := records.ParseField(in.Field)
	if err != nil {
		return Series{}, api.Invalid("field is %q; %v", in.Field, err)
	}
	more, err := records.ParseFields(in.MoreFields)
	if err != nil {
		return Series{}, api.Invalid("more_fields is %q; %v", in.MoreFields, err)
	}
	if len(more) > moreFieldsMax {
		return Series{}, api.Invalid("more_fields has %d fields, and at most %d are allowed", len(more), moreFieldsMax)
	}
	selection, err := in.selection(in.Partitions, s.clock.Now().Wall)
	if err != nil {
		return Series{}, err
	}
	topic, err := s.open(ctx, client, &in.RecordFilter)
	if err != nil {
		return Series{}, err
	}
	predicate, err := s.predicate(ctx, &in.RecordFilter)
	if err != nil {
		return Series{}, err
	}
	q := records.SeriesQuery{Fields: append([]records.Field{field}, more...), Filter: in.filter(), Points: int(in.Points), Lines: int(in.Lines), Budget: in.budget()}
	q.Filter.Where = selection.IncludesTime
	if q.Ranges, _, err = s.selectRanges(ctx, topic, selection); err != nil {
		return Series{}, recordsProblem(err)
	}
	series, err := s.scanSeries(ctx, topic, predicate, q, time.Duration(in.ExactMs)*time.Millisecond)
	if err != nil {
		return Series{}, recordsProblem(err)
	}
	fields := api.Convert(series.Fields, func(f records.FieldSeries) FieldSeries {
		out := FieldSeries{Points: pointsOf(f.Points), IntervalMs: api.Int64(f.IntervalMillis), SkippedRecords: api.Int64(f.SkippedRecords)}
		if q.Lines > 0 {
			out.addLines(&f)
		}
		return out
	})
	return Series{fields[0], fields[1:], series.Sampled, api.Int64(series.ScannedRecords), failuresOf(series.Failures)}, nil
}

// scanSeries reads every record if that takes at most exactTime, and else what the query's budget allows.
func (s *shared) scanSeries(ctx context.Context, topic *records.Topic, p records.Predicate, q records.SeriesQuery, exactTime time.Duration) (series records.Series, err error) {
	use := func(f func(*records.Reader) error) error {
		_, err := s.readers.Search(ctx, topic, p, f)
		return err
	}
	if exactTime > 0 {
		if exact, ok, err := records.ExactSeries(ctx, q, exactTime, use); ok || err != nil {
			return exact, err
		}
	}
	err = use(func(rd *records.Reader) (err error) {
		series, err = rd.Series(ctx, q)
		return err
	})
	return series, err
}

func (s *FieldSeries) addLines(series *records.FieldSeries) {
	s.OmittedValues = valueCount(series.Points)
	for _, l := range series.Lines {
		s.Lines = append(s.Lines, SeriesLine{bytesOf(l.Key), pointsOf(l.Points), api.Int64(l.IntervalMillis)})
		s.OmittedValues -= valueCount(l.Points)
	}
	for _, key := range series.OmittedKeys { // the null key is the lowest, so it is not among them
		s.OmittedKeys = append(s.OmittedKeys, *bytesOf(key))
	}
}

func pointsOf(points []records.Point) []SeriesPoint {
	return api.Convert(points, func(p records.Point) SeriesPoint {
		return SeriesPoint{api.Int64(p.Timestamp), api.Int64(p.Count), p.Min, p.Mean, p.Max}
	})
}

func valueCount(points []records.Point) (n api.Int64) {
	for _, p := range points {
		n += api.Int64(p.Count)
	}
	return n
}
