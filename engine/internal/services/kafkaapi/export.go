package kafkaapi

import (
	"context"
	"errors"
	"net/http"

	"cairn/engine/api/recordfmt"
	"cairn/engine/api/timefield"
	"cairn/engine/internal/servicekit/api"
	"cairn/engine/internal/servicekit/records"
)

const csvType = "text/csv"

type exportInput struct {
	RecordFilter
	RecordBounds
	Format     string   `query:"format" enum:"jsonl,csv" default:"jsonl" doc:"csv is for spreadsheets. Both formats are lossless, and cairn produce --file imports them."`
	Fields     []string `query:"fields" maxItems:"100" doc:"Fields of JSON values that get CSV columns of their own, separated by commas, such as temperature,position.x. A backslash escapes a comma or a dot in a name."`
	AllFields  bool     `query:"all_fields" doc:"Give every field of the JSON values a CSV column. This reads the records twice, and fails with status 422 at more than 2,000 fields."`
	HeaderOnly bool     `query:"header_only" doc:"Return only the header row of the CSV file."`
	TimeZone   string   `query:"time_zone" maxLength:"100" doc:"The zone of the CSV column time: a name such as Europe/Vienna, or an offset such as +01:00. Default: UTC."`
	Decimal    string   `query:"decimal" enum:"point,comma" default:"point" doc:"With comma, the CSV columns of fields have decimal commas, and semicolons separate the cells."`
}

// csvOptions validates the parameters for CSV. The caller fills the set of all fields.
func (in *exportInput) csvOptions() (o recordfmt.CSVOptions, err error) {
	o.DecimalComma = in.Decimal == "comma"
	switch {
	case in.Format != "csv" && len(in.Fields) > 0:
		return o, api.Invalid("fields needs format=csv")
	case in.Format != "csv" && (in.AllFields || in.HeaderOnly || in.TimeZone != "" || o.DecimalComma):
		return o, api.Invalid("all_fields, header_only, time_zone and decimal need format=csv")
	case in.AllFields && len(in.Fields) > 0:
		return o, api.Invalid("all_fields cannot be combined with fields")
	case in.AllFields:
		o.All = &recordfmt.FieldSet{}
	}
	for _, name := range in.Fields {
		field, err := recordfmt.ParseField(name)
		if err != nil {
			return o, api.Invalid("fields has %q; %v", name, err)
		}
		o.Fields = append(o.Fields, field)
	}
	if in.TimeZone != "" {
		if o.Zone, err = timefield.LoadZone(in.TimeZone); err != nil {
			return o, api.Invalid("time_zone %v", err)
		}
	}
	return o, nil
}

func (s *shared) exportRecords(ctx context.Context, in *exportInput, out *api.Download) error {
	options, err := in.csvOptions()
	if err != nil {
		return err
	}
	selection, err := in.selection(in.Partitions, s.clock.Now().Wall)
	if err != nil {
		return err
	}
	client, err := api.KafkaClient(ctx)
	if err != nil {
		return err
	}
	topic, err := s.open(ctx, client, &in.RecordFilter)
	if err != nil {
		return err
	}
	ranges, times, err := s.selectRanges(ctx, topic, selection)
	if err != nil {
		return recordsProblem(err)
	}
	predicate, err := s.predicate(ctx, &in.RecordFilter)
	if err != nil {
		return err
	}
	filter := times.narrow(in.filter())
	if options.All != nil {
		err := topic.Export(ctx, ranges, filter, predicate, records.FindFields(options.All))
		if errors.Is(err, recordfmt.ErrTooManyFields) {
			return api.Errorf(http.StatusUnprocessableEntity, "too_many_fields", "%v; name the fields that you need, select fewer records, or export JSON Lines", err)
		} else if err != nil {
			return recordsProblem(err)
		}
	}
	if in.HeaderOnly {
		ranges = nil
	}
	// The download starts with its first byte, so that an early failure still gets an error response.
	w := &lazyDownload{Download: out, contentType: api.LinesType, name: topic.Name + ".jsonl"}
	exporter := records.NewJSONLines(w, topic.Name)
	if in.Format == "csv" {
		w.contentType, w.name, exporter = csvType+"; charset=utf-8", topic.Name+".csv", records.NewCSV(w, options)
	}
	if err := topic.Export(ctx, ranges, filter, predicate, exporter); err != nil {
		return recordsProblem(err)
	}
	w.start()
	return nil
}

// lazyDownload starts a download at the first write.
type lazyDownload struct {
	*api.Download
	contentType, name string
	started           bool
}

func (d *lazyDownload) start() {
	if !d.started {
		d.started = true
		d.Start(d.contentType, d.name)
	}
}

func (d *lazyDownload) Write(b []byte) (int, error) {
	d.start()
	return d.Download.Write(b)
}
