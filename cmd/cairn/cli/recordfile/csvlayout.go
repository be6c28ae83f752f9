package recordfile

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"cairn/platform/lazy"
)

const (
	// sampleRows is how many rows are used to detect the delimiter and the header row.
	sampleRows = 200
	// preambleRowsMax is how many rows above the header row are skipped without --csv-header-line.
	preambleRowsMax = 20
)

// delimiters are the delimiters that are detected, in the order of preference. Commas come late
// because they also appear in numbers and in text.
var delimiters = []rune{'\t', ';', ',', '|'}

// sepLine matches a first line that tells Excel the delimiter.
var sepLine = lazy.Regexp(`^"?(?i:sep)=([^"\r\n\x00\x{fffd}])"?[,;\t ]*(\n|$)`)

// ValidDelimiter reports whether r can separate the cells of a row.
func ValidDelimiter(r rune) bool {
	return utf8.ValidRune(r) && !strings.ContainsRune("\x00\"\r\n\ufffd", r)
}

// detectDialect finds the delimiter and the first line of the table. The second result is the
// number of rows above the table, such as a title.
func detectDialect(head []byte, o CSVOptions, endLine int) (d dialect, skipped int) {
	d = dialect{delimiter: o.Delimiter, firstLine: max(o.HeaderLine, 1), endLine: endLine}
	if o.Columns != nil && o.HeaderLine == 0 {
		d.firstLine = max(o.DataLine, 1)
	}
	if m := sepLine().FindSubmatch(head); m != nil {
		if d.firstLine = max(d.firstLine, 2); d.delimiter == 0 {
			d.delimiter, _ = utf8.DecodeRune(m[1])
		}
	}
	if d.delimiter == 0 {
		d.delimiter = detectDelimiter(head, d)
	}
	if rows := d.sample(head, sampleRows); len(rows) > 0 && o.HeaderLine == 0 && o.Columns == nil {
		skipped = findHeader(rows)
		d.firstLine = rows[skipped].line
	}
	return d, skipped
}

// sample returns the first rows. It splits a line with a stray quote, such as a title, at every
// delimiter.
func (d dialect) sample(head []byte, count int) (rows []row) {
	d.strict = true
	for len(rows) < count {
		err := d.rows(bytes.NewReader(head), func(r row) error {
			if rows = append(rows, r); len(rows) == count {
				return io.EOF
			}
			return nil
		})
		invalid, ok := errors.AsType[*Error](err)
		if !ok {
			break
		}
		line := bytes.SplitN(head, []byte("\n"), invalid.Line+1)[invalid.Line-1]
		rows = append(rows, row{line: invalid.Line, cells: strings.Split(string(line), string(d.delimiter))})
		d.firstLine = invalid.Line + 1
	}
	return rows
}

// detectDelimiter returns the delimiter that splits the rows most evenly: it leaves the fewest rows
// with an unusual number of cells, or with only one cell.
func detectDelimiter(head []byte, d dialect) rune {
	best, fewest := ',', sampleRows
	for _, d.delimiter = range delimiters {
		rows, rowsByCells, usual := d.sample(head, sampleRows), map[int]int{}, 0
		for _, r := range rows {
			if rowsByCells[len(r.cells)]++; len(r.cells) > 1 {
				usual = max(usual, rowsByCells[len(r.cells)])
			}
		}
		if unusual := len(rows) - usual; usual > 0 && unusual < fewest {
			best, fewest = d.delimiter, unusual
		}
	}
	return best
}

// findHeader returns the index of the header row. It skips two kinds of rows above a table:
//
//   - Titles, which fill only one cell.
//   - Details of the export, which are narrower than the header row and end with a blank row.
func findHeader(rows []row) int {
	preamble := rows[:min(len(rows), preambleRowsMax+1)]
	header := slices.IndexFunc(preamble, func(r row) bool { return r.filled() > 1 })
	if header < 0 {
		return 0
	}
	widest := 0
	for i, r := range preamble {
		if i > header && r.afterBlank && r.filled() > widest {
			header = i
			break
		}
		widest = max(widest, r.width())
	}
	// In a table with one column, a stray delimiter must not turn the rows above it into titles.
	below := rows[header+1:]
	single := 0
	for _, r := range below {
		if len(r.cells) == 1 {
			single++
		}
	}
	if 2*single >= len(below) && !rows[header].afterBlank {
		return 0
	}
	return header
}

// dataLike matches numbers, dates and times.
var dataLike = lazy.Regexp(`^[-+]?\d[-+\d.,:/ TZ]*$`)

// checkHeader returns an error if a detected header row seems to hold values.
func checkHeader(r row) error {
	if i := slices.IndexFunc(r.cells, dataLike().MatchString); i >= 0 {
		return errorAt(r.line, "expected column names, but found the value %s; if the file has no header row, name the columns with --csv-columns; "+
			"otherwise give the header row's line with --csv-header-line, or the delimiter with --csv-delimiter", excerpt(r.cells[i]))
	}
	return nil
}

// headerMayBeData reports whether a detected header row would also be valid as data. Only a name
// above a column of numbers rules that out.
func (t *table) headerMayBeData() bool {
	if t.header.line == 0 || t.campbell {
		return false
	}
	for i := range t.columns {
		c, cell := &t.columns[i], strings.TrimSpace(t.header.cells[i])
		if c.kind == numberKind && cell != "" && !isPlaceholder(cell) && c.markOf(cell) == nil {
			return false
		}
	}
	return true
}

// totalsLabel matches the label of a row of totals.
var totalsLabel = lazy.Regexp(`(?i)^((grand |sub)?totals?|sum|summe|gesamt(summe|ergebnis)?|totale|totaal|suma|summa|razem|итого|合计|合計):?$`)

// isTotals reports whether the first cell that is not empty labels the row as totals.
func isTotals(r row) bool {
	return totalsLabel().MatchString(r.cells[slices.IndexFunc(r.cells, func(cell string) bool { return cell != "" })])
}

func isDashes(cell string) bool { return strings.Trim(cell, "-–—") == "" }

// isRuler reports whether a row has only dashes. Database tools underline the header row in this way,
// and data loggers mark columns without a unit. A single dash is a missing value.
func isRuler(r row) bool {
	return !slices.ContainsFunc(r.cells, func(cell string) bool { return !isDashes(cell) }) && (r.filled() > 1 || strings.Contains(r.cells[0], "--"))
}

// allBracketed reports whether a row has at least two cells such as [°C] or (s), and otherwise only
// dashes.
func allBracketed(r row) bool {
	bracketed := 0
	for _, cell := range r.cells {
		if isDashes(cell) {
			continue
		}
		if ends := cell[:1] + cell[len(cell)-1:]; ends != "[]" && ends != "()" {
			return false
		}
		bracketed++
	}
	return bracketed > 1
}
