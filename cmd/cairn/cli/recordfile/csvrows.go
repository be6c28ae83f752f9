package recordfile

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// rowBytesMax is the maximum size of a CSV row. It is below TextBytesMax because the parser needs
// about 40 bytes of memory for each cell, even for an empty one.
const rowBytesMax = 2 << 20

// row is a CSV row in which at least one cell is not empty.
type row struct {
	line  int
	cells []string
	// afterBlank is true if a blank line, or a row of empty cells, precedes the row.
	afterBlank bool
}

// width returns the number of cells up to the last one that is not empty.
func (r row) width() int {
	n := len(r.cells)
	for n > 0 && r.cells[n-1] == "" {
		n--
	}
	return n
}

// filled returns the number of cells that are not empty.
func (r row) filled() (n int) {
	for _, cell := range r.cells {
		if cell != "" {
			n++
		}
	}
	return n
}

// dialect says how to split text into rows.
type dialect struct {
	delimiter rune
	firstLine int // the lines before this one are skipped without being parsed
	endLine   int // unless it is 0, the table ends before this line
	// strict refuses a quote within an unquoted cell, which is a sign of a wrong delimiter.
	strict bool
}

// rows calls yield for every row that is not blank. It removes the white space around cells, unless
// that white space is within quotes.
func (d dialect) rows(text io.Reader, yield func(row) error) error {
	buffered := bufio.NewReaderSize(text, 64<<10)
	for line := 1; line < d.firstLine; {
		switch _, err := buffered.ReadSlice('\n'); err {
		case nil:
			line++
		case bufio.ErrBufferFull:
		case io.EOF:
			return nil
		default:
			return err
		}
	}
	w := &window{r: buffered, line: d.firstLine, bytesMax: rowBytesMax}
	parser := csv.NewReader(w)
	parser.Comma, parser.FieldsPerRecord, parser.LazyQuotes = d.delimiter, -1, !d.strict
	parser.TrimLeadingSpace = !unicode.IsSpace(d.delimiter) // it would also trim such delimiters
	for blank := false; ; {
		cells, err := parser.Read()
		emptyLines := w.skip("\r\n")
		r := row{line: w.lineAt(emptyLines), cells: cells, afterBlank: blank || emptyLines > 0}
		if err == io.EOF || (d.endLine > 0 && r.line >= d.endLine) {
			return nil
		} else if err != nil {
			return d.explain(err, w)
		}
		if !d.trim(cells, parser, w) {
			return d.explain(&csv.ParseError{Err: csv.ErrQuote}, w)
		}
		w.consume(parser.InputOffset())
		if blank = r.width() == 0; blank {
			continue
		}
		if err := yield(r); err != nil {
			return err
		}
	}
}

// trim removes the white space around the unquoted cells of the row that the parser has just read.
// It returns false for a malformed quoted cell, in which LazyQuotes would swallow the next rows.
func (d dialect) trim(cells []string, parser *csv.Reader, w *window) bool {
	text, textLine := w.pending, w.line
	for i, cell := range cells {
		trimmed := strings.TrimSpace(cell)
		if len(trimmed) == len(cell) && i < len(cells)-1 && !strings.Contains(cell, `"`) {
			continue
		}
		line, column := parser.FieldPos(i)
		for ; textLine < line+d.firstLine-1; textLine++ {
			_, text, _ = bytes.Cut(text, []byte("\n"))
		}
		if column > len(text) || text[column-1] != '"' {
			cells[i] = trimmed
		} else if !d.closes(text[column:]) {
			return false
		}
	}
	return true
}

// closes reports whether the first single quote in the text of a quoted cell ends that cell.
func (d dialect) closes(text []byte) bool {
	for {
		_, rest, found := bytes.Cut(text, []byte(`"`))
		if next, _ := utf8.DecodeRune(rest); next != '"' {
			rest = bytes.TrimPrefix(rest, []byte("\r"))
			return found && (next == d.delimiter || len(rest) == 0 || rest[0] == '\n')
		}
		text = rest[1:]
	}
}

func (d dialect) explain(err error, w *window) error {
	start := w.lineAt(w.skip("\r\n"))
	syntax, ok := errors.AsType[*csv.ParseError](err)
	switch {
	case errors.Is(err, errTooLong):
		return errorAt(start, "the row is longer than the limit of %d MiB; is a closing quote missing?", w.bytesMax>>20)
	case !ok:
		return err
	case errors.Is(err, csv.ErrBareQuote):
		return errorAt(syntax.Line+d.firstLine-1, "an unquoted cell contains a quote; enclose the cell in quotes, and double each quote within it")
	}
	return errorAt(start, "a quoted cell is not closed, or text follows its closing quote; double each quote within a cell")
}
