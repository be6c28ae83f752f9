package recordfile

import (
	"fmt"
	"slices"
	"strings"

	"cairn/platform/lazy"
)

// unitRowsMax is how many rows of units are recognized below the header row.
const unitRowsMax = 3

// campbellStart matches the first line of the text formats of Campbell Scientific's data loggers.
// That line identifies the logger. Line 2 names the columns. In TOA5, line 3 has their units, and
// line 4 their processing, such as Avg.
var campbellStart = lazy.Regexp(`^"?(TOA5|TOACI1)"?[,;\t]`)

const campbellHeaderLine, campbellUnitRows = 2, 2

// isCampbell reports whether the file is in such a format, and the options leave its layout alone.
func isCampbell(head []byte, o CSVOptions) bool {
	return campbellStart().Match(head) && (o.HeaderLine == campbellHeaderLine || o.HeaderLine == 0 && o.Columns == nil)
}

// clearFailedReadings empties the cells in which a Campbell logger reports that it has no number.
func (t *table) clearFailedReadings(r row) (cleared int) {
	for i := range t.columns {
		if cell := r.cells[i]; (cell == "NAN" || cell == "INF" || cell == "-INF") && !t.columns[i].forceText && !t.columns[i].float {
			r.cells[i] = ""
			cleared++
		}
	}
	return cleared
}

// leadingRow is a row without numbers directly below the header row. Only the rest of the table can
// show whether it is data.
type leadingRow struct {
	row
	count int // concatenated files repeat the row
}

func hasData(r row) bool { return slices.ContainsFunc(r.cells, dataLike().MatchString) }

// settleLeading skips the leading rows that certainly hold units, and counts the others as data. It
// returns an error if just one is left, and may hold units. The columns have observed all later rows, of
// which next is the first.
func (t *table) settleLeading(leading []leadingRow, next row, o CSVOptions) error {
	for i, r := range leading {
		below := next
		if i+1 < len(leading) {
			below = leading[i+1].row
		}
		if i == len(t.units) && below.line > 0 {
			bracketed := o.HeaderLine == 0 && allBracketed(r.row) && !allBracketed(below)
			if bracketed || t.namesUnits(r.row) {
				t.units = append(t.units, r.row)
				continue
			}
			if cells := t.aboveNumbers(r.row); len(t.columns) > 1 && cells != nil && i == len(leading)-1 && r.count == 1 {
				t.unclearLine = r.line
				return errorAt(r.line, "the row seems to hold units or a second header, not data; skip it with --csv-data-line %d; "+
					"if it is data, correct %s, make it null with --csv-missing, or keep its column as text with --csv-text", below.line, excerpt(cells[0]))
			}
		}
		for range r.count {
			t.observe(r.row, o.Decimal)
		}
	}
	return nil
}

// aboveNumbers returns the row's text in the columns that otherwise have only numbers.
func (t *table) aboveNumbers(r row) (cells []string) {
	for i := range t.columns {
		if cell := r.cells[i]; t.columns[i].onlyNumbers() && cell != "" && !isPlaceholder(cell) && !errorMark().MatchString(cell) && t.columns[i].markOf(cell) == nil {
			cells = append(cells, cell)
		}
	}
	return cells
}

// unit matches common units, the spelling of a time, and the processing that a data logger applies.
var unit = lazy.Regexp(`^(?:\[.*\]|\(.*\)|.*[°℃℉º%‰µμΩ²³^].*|\pL{1,6}\d?(?:/\pL{1,6}\d?)+|` +
	`[kMGhdcmun]?(?:m[23]?|g|s|A|V|VA|W|Wh|Ah|J|N|Nm|Pa|Hz|bar|[lL]|S|mol|Ohm)|[CFKht]|dB[A-Za-z]?|pH|` +
	`(?i:deg(?:rees?)?[ _]?[CFK]?|celsius|fahrenheit|kelvin|volts?|amps?|percent|pp[mbt]|psi[ag]?|rpm|lux|lx|ntu|psu|mmhg|inhg|ft|in|mph|sec|seconds|min|` +
	`counts?|ts|rn|utc|avg|smp|max|tot|std|tm[nx]|[dmy]{2,4}[-./][dm]{2,3}[-./][dy]{2,4}.*|hh:mm.*))$`)

// namesUnits reports whether most cells of a row are units, and one of them is above numbers. A data
// row such as "kiln,offline" also has text above numbers, and must not be skipped.
func (t *table) namesUnits(r row) bool {
	units, others := 0, 0
	for _, cell := range r.cells {
		switch {
		case isDashes(cell) || isPlaceholder(cell):
		case unit().MatchString(cell):
			units++
		default:
			others++
		}
	}
	return units > others && slices.ContainsFunc(t.aboveNumbers(r), unit().MatchString)
}

// unitNotes says which rows below the header row are skipped.
func (t *table) unitNotes() (notes []string) {
	if t.campbell {
		notes = append(notes, "skipping line 1, which identifies a Campbell Scientific logger")
	}
	for _, r := range t.units {
		notes = append(notes, fmt.Sprintf("skipping line %d, which describes the columns: %s", r.line, excerpt(strings.Join(r.cells, string(t.dialect.delimiter)))))
	}
	if t.failedReadings > 0 {
		notes = append(notes, fmt.Sprintf("NAN and INF become null (cells: %d)", t.failedReadings))
	}
	return notes
}
