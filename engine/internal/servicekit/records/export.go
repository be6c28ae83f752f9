package records

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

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
		case rec.Unreadable != "":
			return &UnreadableError{*rec}
		case match:
			return e.Write(rec)
		}
		return nil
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

// NewJSONLines returns an Exporter that writes the format of package recordfmt.
func NewJSONLines(w io.Writer, topic string) Exporter { return jsonLines{w, topic} }

func (e jsonLines) Write(r *Record) error {
	key, value := r.stored()
	_, err := e.w.Write(recordfmt.Marshal(recordfmt.Record{
		Topic: e.topic, Partition: &r.Partition, Offset: &r.Offset, Timestamp: &r.Timestamp, Key: key, Value: value, Headers: exportedHeaders(r),
	}))
	return err
}

func exportedHeaders(r *Record) (list []recordfmt.Header) {
	for _, h := range r.Headers {
		list = append(list, recordfmt.Header(h))
	}
	return list
}

func (jsonLines) Flush() error { return nil }

type csvRows struct {
	w      *csv.Writer
	fields []Field
}

// NewCSV returns an Exporter for spreadsheets. It writes a row for each record, with an extra column
// for each of the fields of JSON values. The file starts with a byte order mark, without which Excel
// does not read UTF-8.
func NewCSV(w io.Writer, fields []Field) Exporter {
	buffer := bufio.NewWriter(w) // it keeps an error for the next write; the csv.Writer adopts it
	_, _ = buffer.WriteString("\ufeff")
	e := csvRows{csv.NewWriter(buffer), fields}
	titles := []string{"partition", "offset", "time", "key", "value", "headers"}
	for _, f := range fields {
		titles = append(titles, cell([]byte(f.name)))
	}
	_ = e.w.Write(titles)
	return e
}

func (e csvRows) Write(r *Record) error {
	var headers []byte
	if len(r.Headers) > 0 {
		headers = recordfmt.MarshalHeaders(exportedHeaders(r))
	}
	row := []string{
		strconv.Itoa(int(r.Partition)), strconv.FormatInt(r.Offset, 10), time.UnixMilli(r.Timestamp).UTC().Format("2006-01-02T15:04:05.000Z"),
		cell(r.Key), cell(r.Value), cell(headers),
	}
	for _, f := range e.fields {
		row = append(row, cell([]byte(f.text(r.Value))))
	}
	return e.w.Write(row)
}

func (e csvRows) Flush() error {
	e.w.Flush()
	return e.w.Error()
}

// cell returns bytes as the text of a cell that a spreadsheet cannot take for a formula.
//
//   - Bytes that are not text become "base64:" and their base64 encoding.
//   - An apostrophe is put before a leading =, +, - or @, unless the cell is a number.
//   - It is also put before those characters after a semicolon, a tab or a line break. In many
//     locales a spreadsheet splits lines at semicolons, and then ignores the quotes of the cell.
func cell(b []byte) string {
	text := string(b)
	if !utf8.Valid(b) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' }) {
		return "base64:" + base64.StdEncoding.EncodeToString(b)
	}
	if isNumber(text) {
		return text
	}
	var out strings.Builder
	starts := true // a spreadsheet could start a cell here
	for i, r := range text {
		switch {
		case starts && strings.ContainsRune("=+-@＝＋－＠", r):
			end := i + 1
			for end < len(text) && strings.IndexByte("0123456789.", text[end]) >= 0 {
				end++
			}
			if number := i > 0 && isNumber(text[i:end]) && (end == len(text) || strings.IndexByte(";\t\r\n", text[end]) >= 0); !number {
				out.WriteByte('\'')
			}
			starts = false
		case r == ';' || r == '\t' || r == '\n' || r == '\r':
			starts = true
		case r != '"' && !unicode.IsSpace(r) && r != '\ufeff':
			starts = false
		}
		out.WriteRune(r)
	}
	return out.String()
}

// isNumber reports whether text is a decimal number, such as -1.5e3.
func isNumber(text string) bool {
	if strings.Trim(text, "0123456789.eE+-") != "" {
		return false
	}
	_, err := strconv.ParseFloat(text, 64)
	return err == nil
}
