package recordfile

import (
	"encoding/csv"
	"io"
	"slices"
	"strings"

	"golang.org/x/text/transform"

	"cairn/engine/format/recordfmt"
)

// isExport reports whether the first JSON value has all the fields that an export always has.
func isExport(t text) bool {
	if !startOfJSON().Match(t.head) {
		return false
	}
	found := false
	_ = eachJSONValue(t.reader(nil), func(r Record) error { // File.Each reports any error
		found = recordfmt.Detect(r.Value)
		return io.EOF
	})
	return found
}

func eachExported(r io.Reader, yield func(Record) error) error {
	return eachJSONValue(r, func(text Record) error {
		e, err := recordfmt.Unmarshal(text.Value)
		if err != nil {
			return errorAt(text.Line, "invalid exported record: %v; to produce the JSON itself as the value, use --input-format json", err)
		}
		return yield(recordOf(text.Line, e))
	})
}

func recordOf(line int, e recordfmt.Record) Record {
	record := Record{Line: line, Partition: e.Partition, Timestamp: e.Timestamp, Key: e.Key, Value: e.Value}
	for _, h := range e.Headers {
		record.Headers = append(record.Headers, Header(h))
	}
	return record
}

// recordColumns are the first columns of an export.
var recordColumns = []string{"partition", "offset", "time", "key", "value", "headers"}

// timeColumn is the index of the column time in an export.
const timeColumn = 2

// resemblesExport reports whether a table has the columns of an export, in any order and case.
func (t *table) resemblesExport() bool {
	return !slices.ContainsFunc(recordColumns, func(name string) bool {
		return !slices.ContainsFunc(t.columns, func(c column) bool { return strings.EqualFold(c.name, name) })
	})
}

// eachExportedRow reads an export in CSV. Unlike the cells of other tables, its cells keep their
// white space and their carriage returns.
func (f *File) eachExportedRow(progress func(int64), yield func(Record) error) error {
	t, delimiter := f.text, f.exportDelimiter
	var fields []fieldColumn
	in := transform.NewReader(&quotedCRHider{r: t.decoded(progress)}, lineEnds{loneCR: t.loneCR})
	w := &window{r: in, line: 1, bytesMax: TextBytesMax}
	parser := csv.NewReader(w)
	parser.Comma, parser.FieldsPerRecord = delimiter, -1
	quotesAll := t.head[0] == '"' // a program has saved the file again, so quotes do not mean an empty text
	for columns := 0; ; {
		cells, err := parser.Read()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return dialect{firstLine: 1}.explain(err, w)
		}
		r := row{line: w.lineAt(w.skip("\r\n")), cells: cells}
		w.consume(parser.InputOffset())
		switch isHeader := strings.TrimPrefix(cells[0], "\ufeff") == "partition"; {
		case isHeader: // concatenated files repeat it
			if columns = len(cells); f.detected {
				fields = fieldColumns(cells)
			}
			continue
		case strings.TrimSpace(strings.Join(cells, "")) == "":
			continue
		case len(cells) != columns || len(cells) <= timeColumn:
			return errorAt(r.line, "the number of cells is %d, but the number of columns is %d; is the row cut off?", len(cells), columns)
		}
		cells[timeColumn] = strings.Replace(cells[timeColumn], " ", "T", 1) // as pandas saves a time
		e, err := recordfmt.UnmarshalRow(exportedCells(cells, parser, !quotesAll), delimiter)
		if err != nil {
			return errorAt(r.line, "invalid exported record: %v; to produce the rows as JSON objects, use --input-format csv", err)
		}
		if err := checkUnedited(r, fields, e.Value); err != nil {
			return err
		}
		if err := yield(recordOf(r.line, e)); err != nil {
			return err
		}
	}
}

// exportedCells returns the bytes of the row that the parser has just read. An empty cell is nil,
// unless its quotes count.
func exportedCells(cells []string, parser *csv.Reader, quotesCount bool) [][]byte {
	exact := make([][]byte, len(cells))
	for i, cell := range cells {
		if cell != "" {
			exact[i] = []byte(strings.ReplaceAll(cell, hiddenCR, "\r"))
		} else if quotesCount && i+1 < len(cells) {
			_, start := parser.FieldPos(i)
			if _, next := parser.FieldPos(i + 1); next-start > len(`""`) {
				exact[i] = []byte{}
			}
		}
	}
	return exact
}

// hiddenCR never occurs in UTF-8.
const hiddenCR = "\xff"

// quotedCRHider replaces the carriage returns within quotes, which encoding/csv would drop before a
// line feed.
type quotedCRHider struct {
	r      io.Reader
	quoted bool
}

func (h *quotedCRHider) Read(b []byte) (int, error) {
	n, err := h.r.Read(b)
	for i, c := range b[:n] {
		if c == '"' {
			h.quoted = !h.quoted
		} else if c == '\r' && h.quoted {
			b[i] = hiddenCR[0]
		}
	}
	return n, err
}
