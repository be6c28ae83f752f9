package kafkaapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/format/recordfmt"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
)

const csvType = "text/csv"

type exportInput struct {
	RecordFilter
	RecordBounds
	Format     string   `query:"format" enum:"jsonl,csv" default:"jsonl" doc:"csv is for spreadsheets. Both formats are lossless, and cairn produce --file imports them."`
	Fields     []string `query:"fields" maxItems:"100" doc:"Fields of JSON values that get CSV columns of their own, separated by commas, such as temperature,position.x. A backslash escapes a comma or a dot in a name."`
	AllFields  bool     `query:"all_fields" doc:"Give every field of the JSON values a CSV column. This reads the records twice, and fails with status 422 at more than 2,000 fields."`
	HeaderOnly bool     `query:"header_only" doc:"Return only the header row of the CSV file."`
	Decimal    string   `query:"decimal" enum:"point,comma" default:"point" doc:"With comma, the CSV columns of fields have decimal commas, and semicolons separate the cells."`

	UnreadableRecords
	SkipFailed bool `query:"skip_failed" doc:"Leave out the records on which the jq filter fails, instead of failing with filter_failed. A Warning header or trailer counts them."`
	Strict     bool `query:"strict" doc:"Fail instead of sending a warning about a record, such as a CSV row that its schema cannot decode."`
}

// csvOptions validates the parameters for CSV. The caller fills the set of all fields.
func (in *exportInput) csvOptions() (o recordfmt.CSVOptions, err error) {
	o.DecimalComma = in.Decimal == "comma"
	switch {
	case in.Format != "csv" && len(in.Fields) > 0:
		return o, route.Invalid("fields needs format=csv")
	case in.Format != "csv" && (in.AllFields || in.HeaderOnly || o.DecimalComma):
		return o, route.Invalid("all_fields, header_only and decimal need format=csv")
	case in.AllFields && len(in.Fields) > 0:
		return o, route.Invalid("all_fields cannot be combined with fields")
	case in.AllFields:
		o.All = &recordfmt.FieldSet{}
	}
	for _, name := range in.Fields {
		field, err := recordfmt.ParseField(name)
		if err != nil {
			return o, route.Invalid("fields has %q; %v", name, err)
		}
		o.Fields = append(o.Fields, field)
	}
	if in.TimeZone != "" {
		o.Zone, err = parseZone(in.TimeZone)
	}
	return o, err
}

func (s *shared) exportRecords(ctx context.Context, in *exportInput, out *route.Download) error {
	options, err := in.csvOptions()
	if err != nil {
		return err
	}
	selection, err := in.parse(ctx, in.Partitions, s.clock.Now().Wall)
	if err != nil {
		return err
	}
	client, err := route.KafkaClient(ctx)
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
	export := records.Export{Topic: topic, Ranges: ranges, Filter: times.narrow(in.filter()), Predicate: predicate, SkipUnreadable: in.SkipUnreadable}
	if !in.SkipFailed {
		export.Filter.Needs = func(*records.Record) bool { return true }
	}
	err = in.write(ctx, &export, options, out)
	if errors.As(err, new(*records.UndecidedError)) {
		err = fmt.Errorf("%w; add skip_failed=true to export only the other records", err)
	}
	return recordsProblem(err)
}

// write sends the file, with a warning for each kind of record that it lacks.
func (in *exportInput) write(ctx context.Context, export *records.Export, options recordfmt.CSVOptions, out *route.Download) error {
	var sent []string
	report := func(notes ...string) error {
		notes = slices.DeleteFunc(notes, func(note string) bool { return slices.Contains(sent, note) })
		if in.Strict && len(notes) > 0 {
			return route.Errorf(http.StatusConflict, "values_skipped", "the export would be incomplete: %s", strings.Join(notes, "; "))
		}
		warn(ctx, notes)
		sent = append(sent, notes...)
		return nil
	}
	run := func(e records.Exporter) error {
		omitted, err := export.Run(ctx, e)
		switch {
		case errors.Is(err, recordfmt.ErrTooManyFields):
			return route.Errorf(http.StatusUnprocessableEntity, "too_many_fields", "%v; name the fields that you need, select fewer records, or export JSON Lines", err)
		case err != nil:
			return err
		}
		if note := omitted.Conversion; note != "" && !slices.Contains(sent, note) { // it omits nothing, so strict allows it
			warn(ctx, []string{note})
			sent = append(sent, note)
		}
		return report(in.omissionNotes(omitted)...)
	}
	if options.All != nil {
		if err := run(records.FindFields(options.All)); err != nil {
			return err
		}
	}
	if in.HeaderOnly {
		export.Ranges = nil
	}
	name := export.Topic.Name
	w := &heldDownload{out: out, contentType: route.LinesType, name: name + ".jsonl", since: time.Now()}
	exporter := records.NewJSONLines(w, name)
	if in.Format == "csv" {
		w.contentType, w.name, exporter = csvType+"; charset=utf-8", name+".csv", records.NewCSV(w, options)
	}
	err := run(exporter)
	if err != nil && !w.started {
		return err
	}
	return cmp.Or(err, w.send())
}

func (in *exportInput) omissionNotes(o records.Omitted) (notes []string) {
	add := func(f records.Failures, what, why string) {
		if f.Count > 0 {
			notes = append(notes, fmt.Sprintf("skipped %s: %s (%soffset %d of partition %d: %.300s)",
				what, why, plural.Choose(f.Count, "at ", "first at "), f.Offset, f.Partition, f.Reason))
		}
	}
	add(o.Undecided, plural.Count(o.Undecided.Count, "record"), "the jq filter fails")
	add(o.Unreadable, fmt.Sprint(o.Unreadable.Count, plural.Choose(o.Unreadable.Count, " record or batch", " records or batches")), "the node cannot read the contents")
	if in.Format == "csv" { // JSON Lines have the stored bytes in any case
		add(o.Undecoded, "the fields of "+plural.Count(o.Undecoded.Count, "record"), "the key or value cannot be decoded")
	}
	return notes
}

const (
	// A download is held back until it has heldBytesMax, or gets more bytes after heldTimeMax.
	heldBytesMax = 256 << 10
	heldTimeMax  = 5 * time.Second
	// From then on it is sent in pieces of this size, because net/http makes a system call for every 4 KiB.
	sentBytesMax = 64 << 10
)

// heldDownload holds back the beginning of a download. Until then, a failure still gets an error
// response, and a warning is still a header.
type heldDownload struct {
	out               *route.Download
	contentType, name string
	since             time.Time // of the request, or of the last piece
	held              []byte
	started           bool
}

// send sends what is held, and starts the download if necessary.
func (d *heldDownload) send() error {
	if !d.started {
		d.out.Start(d.contentType, d.name)
	}
	_, err := d.out.Write(d.held)
	d.started, d.held, d.since = true, d.held[:0], time.Now()
	return err
}

// Write implements io.Writer.
func (d *heldDownload) Write(b []byte) (int, error) {
	bytesMax := heldBytesMax
	if d.started {
		bytesMax = sentBytesMax
	}
	if len(d.held)+len(b) <= bytesMax && time.Since(d.since) < heldTimeMax {
		d.held = append(d.held, b...)
		return len(b), nil
	}
	if err := d.send(); err != nil {
		return 0, err
	}
	if _, err := d.out.Write(b); err != nil {
		return 0, err
	}
	return len(b), d.out.Flush() // a response needs chunked encoding to have trailers
}
