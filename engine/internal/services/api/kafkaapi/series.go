package kafkaapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/records"
)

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
	ScanTime
	Field  string `query:"field" maxLength:"1000" doc:"Keys and array indexes separated by dots, such as sensors.0.temperature. Default: the value itself is the number."`
	Points int32  `query:"points" default:"1000" minimum:"2" maximum:"5000" doc:"The maximum number of points."`
}

func (s *shared) readSeries(ctx context.Context, client *kgo.Client, in *seriesInput) (Series, error) {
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
			Ranges: ranges, Field: field, Filter: in.filter(), FromTime: selection.FromTime, ToTime: selection.ToTime, Points: int(in.Points), Budget: in.budget(),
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
