package records

import (
	"context"
	"fmt"
	"io"
	"math"

	"cairn/engine/format/recordfmt"
)

// Exporter writes records to a file.
type Exporter interface {
	Write(*Record) error
	Flush() error
}

// Export selects the records of a file.
type Export struct {
	Topic     *Topic
	Ranges    []Range
	Filter    Filter
	Predicate Predicate // may be nil
	// SkipUnreadable counts unreadable records, instead of failing with an *UnreadableError.
	SkipUnreadable bool
}

// Omitted counts what an export has left out, although it may match.
type Omitted struct {
	// Unreadable counts a batch that cannot be decoded once.
	Unreadable Failures
	// Undecided are the records on which the Predicate has failed.
	Undecided Failures
	// Undecoded are written, but with the stored bytes of a key or value that names a schema.
	Undecoded Failures
	// Conversion is that of the Predicate's Warnings.
	Conversion string
}

// Run writes the matching records, one partition after another. It waits for the Exporter in the middle
// of a batch, so it has a Reader of its own instead of one from Readers.
func (x *Export) Run(ctx context.Context, e Exporter) (omitted Omitted, err error) {
	rd := new(buffers).reader(x.Topic)
	write := func(rec *Record, match bool) error {
		switch {
		case !match:
			return nil
		case rec.Unreadable == "":
			omitted.Undecoded.add(rec, rec.Decoded.failure())
			return e.Write(rec)
		case !x.SkipUnreadable:
			return &UnreadableError{*rec}
		}
		omitted.Unreadable.add(rec, rec.Unreadable)
		return nil
	}
	for _, r := range x.Ranges {
		if x.Predicate == nil {
			err = rd.scanMatching(ctx, &r, &x.Filter, write)
		} else {
			err = x.scanInPages(ctx, rd, r, &omitted, write)
		}
		if err != nil {
			return omitted, err
		}
	}
	if err := x.Topic.CheckComplete(); err != nil {
		return omitted, err
	}
	return omitted, e.Flush()
}

// scanInPages visits the matching records of a range. The Predicate does not run during a visit.
func (x *Export) scanInPages(ctx context.Context, rd *Reader, r Range, omitted *Omitted, visit matchVisitor) error {
	for page := (Page{Rest: []Range{r}}); len(page.Rest) > 0; {
		warnings, err := x.Predicate(ctx, func(test Test) (err error) {
			rd.test = test
			page, err = rd.Page(ctx, Query{Ranges: page.Rest, Limit: math.MaxInt, Filter: x.Filter, Budget: DefaultBudget}) // its bytes limit a page
			return err
		})
		for i := 0; err == nil && i < len(page.Records); i++ {
			err = visit(&page.Records[i], true)
		}
		if err != nil {
			return err
		}
		omitted.Undecided.merge(page.Failures)
		if warnings != nil && warnings.Conversion != "" {
			omitted.Conversion = warnings.Conversion
		}
	}
	return nil
}

// CheckReadable returns an *UnreadableError if a record lacks its contents, or if its schema cannot
// decode them.
func CheckReadable(r *Record) error {
	why := r.Unreadable
	if why == "" && r.Decoded != nil && r.Decoded.Value != nil {
		why = r.Decoded.Value.Error
	}
	if why == "" {
		return nil
	}
	return &UnreadableError{Record{Partition: r.Partition, Offset: r.Offset, Unreadable: why}}
}

// UnreadableError reports a record that a result would have to leave out.
type UnreadableError struct{ Record Record }

func (e *UnreadableError) Error() string {
	return fmt.Sprintf("cannot read offset %d of partition %d: %s", e.Record.Offset, e.Record.Partition, e.Record.Unreadable)
}

type jsonLines struct {
	w     io.Writer
	topic string
	line  []byte
}

// NewJSONLines returns an Exporter that writes the JSON format of package recordfmt.
func NewJSONLines(w io.Writer, topic string) Exporter { return &jsonLines{w: w, topic: topic} }

func (e *jsonLines) Write(r *Record) error {
	line := r.exported()
	line.Topic = e.topic
	line.Key, line.Value = r.stored()
	e.line = recordfmt.Append(e.line[:0], line)
	_, err := e.w.Write(e.line)
	return err
}

func (*jsonLines) Flush() error { return nil }

func (r *Record) exported() recordfmt.Record {
	e := recordfmt.Record{Partition: &r.Partition, Offset: &r.Offset, Timestamp: &r.Timestamp, Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		e.Headers = append(e.Headers, recordfmt.Header(h))
	}
	return e
}

type csvRows struct{ *recordfmt.CSV }

// NewCSV returns an Exporter that writes the CSV format of package recordfmt.
func NewCSV(w io.Writer, o recordfmt.CSVOptions) Exporter { return csvRows{recordfmt.NewCSV(w, o)} }

func (e csvRows) Write(r *Record) error {
	unlisted, err := e.CSV.Write(r.exported())
	if len(unlisted) > 0 { // the schema registry may have been unavailable during the first pass
		return fmt.Errorf("offset %d of partition %d has the field %.80q, which the search for columns did not find; repeat the export",
			r.Offset, r.Partition, unlisted[0])
	}
	return err
}

type fieldFinder struct{ fields *recordfmt.FieldSet }

// FindFields returns an Exporter that only adds the fields of the values to a set.
func FindFields(fields *recordfmt.FieldSet) Exporter { return fieldFinder{fields} }

func (e fieldFinder) Write(r *Record) error { return e.fields.Add(r.Value) }
func (fieldFinder) Flush() error            { return nil }
