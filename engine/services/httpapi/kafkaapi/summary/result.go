package summary

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/format/recordfmt"
	"cairn/engine/format/summaryfmt"
	"cairn/engine/format/timefield"
	"cairn/engine/servicekit/records"
)

var (
	timeColumns   = []string{"start", "end"}
	figureColumns = []string{"count", "min", "max", "mean", "sum", "first", "last"}
)

const fieldColumn = "field"

// Result is a complete summary. It is valid until its Builder is closed.
type Result struct {
	Columns []summaryfmt.SummaryColumn
	Report  summaryfmt.SummaryReport

	b *Builder
}

// Finish returns the result, or a *NoValuesError. The failures are those of the jq filter. No
// record can be added afterwards.
func (b *Builder) Finish(filterFailures records.Failures) (*Result, error) {
	b.skipped[filterFailed] = filterFailures
	report := b.report()
	if b.looksMistaken() {
		return nil, &NoValuesError{report.Notes}
	}
	ranks, fields := b.groups.ranks(), uint32(len(b.fields))
	b.table.sort(func(series uint32) uint32 { return ranks[series/fields]*fields + series%fields })
	return &Result{Columns: b.query.columns(), Report: report, b: b}, nil
}

func (q *Query) columns() (columns []summaryfmt.SummaryColumn) {
	add := func(kind string, names ...string) {
		for _, name := range names {
			columns = append(columns, summaryfmt.SummaryColumn{Name: name, Type: kind})
		}
	}
	if q.Grid != nil {
		add(summaryfmt.Time, timeColumns...)
	}
	for i := range q.By {
		add(summaryfmt.Text, q.columnName(&q.By[i]))
	}
	add(summaryfmt.Text, fieldColumn)
	add(summaryfmt.Number, figureColumns...)
	return columns
}

// columnName returns the name of a header or field, with its prefix if another column could have
// that name.
func (q *Query) columnName(g *Grouping) string {
	taken := slices.Concat(timeColumns, figureColumns, []string{fieldColumn})
	for i := range q.By {
		if other := &q.By[i]; other != g {
			taken = append(taken, other.name, other.String())
		}
	}
	if slices.Contains(taken, g.name) {
		return g.String()
	}
	return g.name
}

// rows yields the cells of each row, ordered by interval, group and field. A nil cell is null. The
// cells are valid until the next row.
func (r *Result) rows() iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		b := r.b
		cells := make([][]byte, len(r.Columns))
		var interval timefield.Interval
		for _, entry := range b.table.index {
			row, rest := b.table.at(entry), cells
			if grid := b.query.Grid; grid != nil {
				if !interval.Contains(row.start) {
					interval = grid.At(row.start)
					cells[0], cells[1] = b.appendTime(cells[0][:0], interval.Start), b.appendTime(cells[1][:0], interval.End)
				}
				rest = cells[len(timeColumns):]
			}
			b.fill(rest, row)
			if !yield(cells) {
				return
			}
		}
	}
}

// appendTime appends a time in RFC 3339, with milliseconds only if there are any.
func (b *Builder) appendTime(dst []byte, millis int64) []byte {
	return append(dst, strings.Replace(recordfmt.FormatTime(millis, b.query.Zone), ".000", "", 1)...)
}

// fill sets the cells of a row that follow its times. It reuses their memory.
func (b *Builder) fill(cells [][]byte, r *row) {
	fields := uint32(len(b.fields))
	for id := b.groups.ids[r.series/fields]; id != ""; cells = cells[1:] {
		value, present, rest := cutValue(id)
		cells[0], id = textCell(cells[0], value, present), rest
	}
	cells[0] = textCell(cells[0], b.fields[r.series%fields].Name, true)
	w := b.table.figures(r)
	cells[1] = strconv.AppendInt(cells[1][:0], w.count, 10)
	for i, n := range [...]number{w.kept[lowest], w.kept[highest], w.mean(), w.sum, w.kept[first], w.kept[last]} {
		cells[2+i] = n.appendTo(cells[2+i][:0])
	}
}

func textCell(buffer []byte, text string, present bool) []byte {
	switch {
	case !present:
		return nil
	case buffer == nil:
		buffer = []byte{}
	}
	return append(buffer[:0], text...)
}
