package records

import (
	"context"
	"fmt"
	"io"
	"math"

	"cairn/engine/api/recordfmt"
)

// Exporter writes records to a file.
type Exporter interface {
	Write(*Record) error
	Flush() error
}

// Export writes the matching records of the ranges, one partition after another. p may be nil. It waits
// for the Exporter in the middle of a batch, so it has a Reader of its own instead of one from Readers.
func (t *Topic) Export(ctx context.Context, ranges []Range, filter Filter, p Predicate, e Exporter) error {
	rd := new(buffers).reader(t)
	write := func(rec *Record, match bool) error {
		switch {
		case !match:
			return nil
		case rec.Unreadable != "":
			return &UnreadableError{*rec}
		}
		return e.Write(rec)
	}
	for _, r := range ranges {
		var err error
		if p == nil {
			err = rd.scanMatching(ctx, &r, &filter, write)
		} else {
			err = rd.scanInPages(ctx, r, filter, p, write)
		}
		if err != nil {
			return err
		}
	}
	if err := t.CheckComplete(); err != nil {
		return err
	}
	return e.Flush()
}

// scanInPages visits the matching records of a range. The Predicate does not run during a visit.
func (rd *Reader) scanInPages(ctx context.Context, r Range, filter Filter, p Predicate, visit matchVisitor) error {
	for page := (Page{Rest: []Range{r}}); len(page.Rest) > 0; {
		_, err := p(ctx, func(test Test) (err error) {
			rd.test = test
			page, err = rd.Page(ctx, Query{Ranges: page.Rest, Limit: math.MaxInt, Filter: filter, Budget: DefaultBudget}) // its bytes limit a page
			return err
		})
		for i := 0; err == nil && i < len(page.Records); i++ {
			err = visit(&page.Records[i], true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// UnreadableError reports a record that an export would have to leave out.
type UnreadableError struct{ Record Record }

func (e *UnreadableError) Error() string {
	return fmt.Sprintf("cannot export offset %d of partition %d: %s", e.Record.Offset, e.Record.Partition, e.Record.Unreadable)
}

type jsonLines struct {
	w     io.Writer
	topic string
}

// NewJSONLines returns an Exporter that writes the JSON format of package recordfmt.
func NewJSONLines(w io.Writer, topic string) Exporter { return jsonLines{w, topic} }

func (e jsonLines) Write(r *Record) error {
	line := r.exported()
	line.Topic = e.topic
	line.Key, line.Value = r.stored()
	_, err := e.w.Write(recordfmt.Marshal(line))
	return err
}

func (jsonLines) Flush() error { return nil }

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
