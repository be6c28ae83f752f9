package summarize

import (
	"bufio"
	"errors"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/summaryfmt"
	"cairn/platform/plaintext"
	"cairn/platform/terminal"
)

// output collects a summary's stream. It prints nothing before the end, because the first rows of a
// result would look like a complete one.
type output struct {
	progress progress
	columns  []summaryfmt.SummaryColumn
	widths   []int
	// pieces are parts of a file. For a table, they are lines of escaped cells with tabs between
	// them, which take a tenth of the memory that a tabwriter would.
	pieces []string
	report *summaryfmt.SummaryReport
}

func newOutput(c *cobra.Command) *output {
	return &output{progress: progress{command: c, began: time.Now()}}
}

func (o *output) add(e *summaryfmt.SummaryEvent) error {
	switch {
	case e.Progress != nil:
		o.progress.update(e.Progress)
	case e.Columns != nil:
		o.columns = e.Columns
	case e.Rows != nil:
		return o.addRows(e.Rows)
	case e.Report != nil:
		o.report = e.Report
	default:
		o.pieces = append(o.pieces, e.Text)
	}
	return nil
}

func (o *output) addRows(rows [][]*string) error {
	if o.widths == nil {
		o.widths = make([]int, len(o.columns))
		headings := make([]*string, len(o.columns))
		for i, column := range o.columns {
			headings[i] = new(strings.ToUpper(column.Name))
		}
		rows = slices.Insert(rows, 0, headings)
	}
	var piece strings.Builder
	for _, row := range rows {
		if len(row) != len(o.widths) {
			return errors.New("the node has sent a row that does not match the columns")
		}
		for i, cell := range row {
			text := tableCell(cell)
			o.widths[i] = max(o.widths[i], utf8.RuneCountInString(text))
			if i > 0 {
				piece.WriteByte('\t')
			}
			piece.WriteString(text)
		}
		piece.WriteByte('\n')
	}
	o.pieces = append(o.pieces, strings.Clone(piece.String())) // without the spare capacity
	return nil
}

func tableCell(cell *string) string {
	switch {
	case cell == nil:
		return "(none)"
	case *cell == "":
		return `""`
	}
	return plaintext.EscapeName(*cell)
}

// print prints the complete result, and then its notes.
func (o *output) print(c *cobra.Command) error {
	printer := cli.NewPrinter(c)
	w := bufio.NewWriter(printer.W) // it keeps an error for Flush
	o.dropNeedlessMark()
	for _, piece := range o.pieces {
		if o.widths != nil {
			o.align(w, piece)
		} else {
			_, _ = w.Write(printer.Payload([]byte(piece)))
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, note := range o.report.Notes {
		cli.Note(c, "%s", note)
	}
	return nil
}

// dropNeedlessMark removes the byte order mark from CSV that is all ASCII. Excel does not need it
// then, and scripts would take it for a part of the first heading.
func (o *output) dropNeedlessMark() {
	if len(o.pieces) == 0 {
		return
	}
	isUnicode := func(text string) bool { return utf8.RuneCountInString(text) < len(text) }
	if first := strings.TrimPrefix(o.pieces[0], "\ufeff"); !isUnicode(first) && !slices.ContainsFunc(o.pieces[1:], isUnicode) {
		o.pieces[0] = first
	}
}

// alignedMax is the width beyond which one long key does not widen its column in all rows.
const alignedMax = 60

// align writes lines of a table, with numbers aligned to the right.
func (o *output) align(w *bufio.Writer, lines string) {
	for line := range strings.Lines(lines) {
		for i, cell := range strings.Split(strings.TrimSuffix(line, "\n"), "\t") {
			padding := strings.Repeat(" ", max(min(o.widths[i], alignedMax)-utf8.RuneCountInString(cell), 0))
			if i > 0 {
				_, _ = w.WriteString("  ")
			}
			if o.columns[i].Type == summaryfmt.Number {
				cell, padding = padding, cell
			}
			_, _ = w.WriteString(cell)
			_, _ = w.WriteString(padding)
		}
		_ = w.WriteByte('\n')
	}
}

// quietTime is how long a summary runs before it shows progress anywhere but on a terminal.
const quietTime = 5 * time.Second

// progress starts a meter only for a summary that takes a while.
type progress struct {
	command *cobra.Command
	began   time.Time
	meter   interface {
		Update(bytes int64, done float64)
		Finish(error)
	}
}

func (p *progress) update(state *summaryfmt.SummaryProgress) {
	if p.meter == nil {
		file, ok := p.command.ErrOrStderr().(*os.File)
		watched := ok && terminal.Is(file) && state.Done > 0
		if !watched && time.Since(p.began) < quietTime {
			return
		}
		p.meter = cli.NewProgressMeterAt(p.command, "summarizing", int64(state.Bytes), state.Done)
	}
	p.meter.Update(int64(state.Bytes), state.Done)
}

func (p *progress) finish(err error) {
	if p.meter != nil {
		p.meter.Finish(err)
	}
}
