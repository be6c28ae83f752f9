package recordfile

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"slices"

	"cairn/platform/lazy"
)

const (
	// FooterLinesMax is the maximum of CSVOptions.FooterLines.
	FooterLinesMax = 1000
	// lineStartBytes is how much of a line lastLines keeps.
	lineStartBytes = 16 << 10
)

// textLine is the start of a line.
type textLine struct {
	number int
	text   []byte
}

// lastLines returns up to count of the last lines that are not blank. A line of delimiters is blank.
func lastLines(t text, count int) ([]textLine, error) {
	if count == 0 {
		return nil, nil
	}
	r, ring, n := bufio.NewReaderSize(t.reader(nil), lineStartBytes), make([]textLine, count), 0
	for number, continued := 1, false; ; {
		text, more, err := r.ReadLine()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		if !continued && len(bytes.Trim(text, " \t,;|")) > 0 {
			ring[n%count] = textLine{number, append(ring[n%count].text[:0], text...)}
			n++
		}
		if continued = more; !more {
			number++
		}
	}
	if n <= count {
		return ring[:n], nil
	}
	return slices.Concat(ring[n%count:], ring[:n%count]), nil
}

// timeLike matches the start of a date or of a time of day.
var timeLike = lazy.Regexp(`^(\d{1,4}[-./](\d\d?|\pL{3})[-./]\d{2}|\d\d?:\d\d)`)

// instant matches a whole time of day, or a date with one. Unlike timeLike, it matches no address,
// version or part number.
var instant = lazy.Regexp(`^(?:\S.{4,20}[ T_])?\d\d?:\d\d(?::\d\d(?:[.,:]\d+)?)? ?(?i:[ap]m|z|utc|[-+]\d\d:?\d\d)?$`)

// statistic matches the labels of figures below a table.
var statistic = lazy.Regexp(`(?i)^(?:min|max|m[aáií][nx]im\pL+|avg|average|mean|median|mittel\pL*|durchschnitt|moyenne|count|std|st\.? ?dev|standard ?(?:dev|abw)\pL+)(?:$|[ .:(])`)

// tableEnd finds rows at the end of a table that fit its columns, but are not data.
type tableEnd struct {
	last      row
	column    int  // that of the times
	timed     bool // the first row of data has a date or a time
	instants  bool // it begins with a time of day, so any label is out of place
	labelLine int  // of the first later row that has other text in that column, or 0
	figures   bool // one of the labels names a statistic
	irregular bool // such a row was not at the end
}

func (e *tableEnd) observe(r row) {
	e.last = r
	switch cell := r.cells[e.column]; {
	case !e.timed && !e.irregular:
		i := slices.IndexFunc(r.cells, func(cell string) bool { return timeLike().MatchString(cell) || instant().MatchString(cell) })
		e.column, e.timed, e.instants = max(i, 0), i >= 0, instant().MatchString(r.cells[0])
		e.irregular = !e.timed && hasData(r)
	case cell == "" || e.irregular:
	case isDigits(cell[:1]) || instant().MatchString(cell):
		e.irregular = e.labelLine > 0
	case !isPlaceholder(cell):
		e.labelLine = cmp.Or(e.labelLine, r.line)
		e.figures = e.figures || statistic().MatchString(cell) || totalsLabel().MatchString(cell)
	}
}

// totalsLine returns the line from which the rows have labels such as "Maximum" instead of times, or
// of a last row that is labelled as totals. It returns 0 if there is none.
func (e *tableEnd) totalsLine() int {
	switch {
	case e.labelLine > 0 && !e.irregular && (e.instants || e.figures):
		return e.labelLine
	case e.last.width() > 0 && isTotals(e.last):
		return e.last.line
	}
	return 0
}
