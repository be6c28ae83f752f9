package recordfile

import (
	"bufio"
	"bytes"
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

// tableEnd finds rows at the end of a table that fit its columns, but are not data.
type tableEnd struct {
	last      row
	timed     bool // a row has begun with a date or a time
	labelLine int  // of the first later row that begins with other text, or 0
	irregular bool // such a row was not at the end
}

func (e *tableEnd) observe(r row) {
	e.last = r
	switch first := r.cells[0]; {
	case !e.timed && !e.irregular:
		e.timed = timeLike().MatchString(first)
		e.irregular = !e.timed && hasData(r)
	case first == "" || e.irregular:
	case first[0] >= '0' && first[0] <= '9':
		e.irregular = e.labelLine > 0
	case e.labelLine == 0 && !isPlaceholder(first):
		e.labelLine = r.line
	}
}

// totalsLine returns the line from which the rows have labels such as "Maximum" instead of times, or
// of a last row that is labelled as totals. It returns 0 if there is none.
func (e *tableEnd) totalsLine() int {
	switch {
	case e.labelLine > 0 && !e.irregular:
		return e.labelLine
	case e.last.width() > 0 && isTotals(e.last):
		return e.last.line
	}
	return 0
}
