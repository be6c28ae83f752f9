package recordfile

import (
	"cmp"
	"fmt"
	"slices"
)

// Rows without a time above or below a run of times are usually an instrument's details or
// statistics, in any language. They can also be data, such as a delivery whose date is "TBD". So
// they cause a warning, and only the clear cases of csvfooter.go are refused.

// timeColumnsMax is how many of the first columns are searched for times.
const timeColumnsMax = 8

// timeRun describes where one column has dates or times.
type timeRun struct {
	above, times, below int     // numbers of rows
	firstLine           int     // of the times
	label               example // the first text above the times
	belowLine           int
	irregular           bool // the column has no run, or several
}

func (t *timeRun) observe(line int, cell string) {
	if t.irregular {
		return
	}
	isTime := t.times > 0 && cell != "" && isDigits(cell[:1]) // spares most rows the expressions
	isTime = isTime || instant().MatchString(cell) || (timeLike().MatchString(cell) && dateOnly().MatchString(cell))
	switch {
	case isTime:
		t.times, t.firstLine, t.irregular = t.times+1, cmp.Or(t.firstLine, line), t.below > 0
	case t.times > 0:
		t.below, t.belowLine = t.below+1, cmp.Or(t.belowLine, line)
		t.irregular = t.below > FooterLinesMax
	default:
		t.above++
		t.irregular = t.above > locateRows
		if cell != "" && !isPlaceholder(cell) {
			t.label.keepFirst(line, cell)
		}
	}
}

// timeRuns has a timeRun for each of the first columns.
type timeRuns [timeColumnsMax]timeRun

func (runs *timeRuns) observe(r row) {
	for i := range min(len(r.cells), len(runs)) {
		runs[i].observe(r.line, r.cells[i])
	}
}

// warnings describes the rows around the longest run, unless the options say that they are data.
func (runs *timeRuns) warnings(o CSVOptions) (notes []string) {
	run := slices.MaxFunc(runs[:], func(a, b timeRun) int { return cmp.Compare(a.times, b.times) })
	if run.irregular || run.times < 2 {
		return nil
	}
	if run.label.line > 0 && o.DataLine == 0 {
		notes = append(notes, fmt.Sprintf("warning: line %d has %s where the rows from line %d on have a time; "+
			"if the lines above those are not data, use --csv-data-line %[3]d, and --csv-columns if no row names the columns",
			run.label.line, run.label.text, run.firstLine))
	}
	if run.below > 0 && !o.KeepTotals {
		notes = append(notes, fmt.Sprintf("warning: the rows from line %d on have no time, unlike those above; "+
			"if they are statistics or remarks, skip them with --csv-footer-lines %d", run.belowLine, run.below+o.FooterLines))
	}
	return notes
}
