package records

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/recordfmt"
)

// unlistedShown is how many fields without a column are named.
const unlistedShown = 20

// csvPrinter implements --csv. Unless start is called first, the header row has the fields of the
// records that are written before the first flush.
type csvPrinter struct {
	c       *cobra.Command
	enabled bool
	fields  []string
	decimal string

	out      cli.Printer
	options  recordfmt.CSVOptions
	csv      *recordfmt.CSV // nil before start
	rows     bytes.Buffer   // the output of csv, before it is escaped for a terminal
	waiting  []*kgo.Record  // written before start
	written  bool
	unlisted []string
}

func addCSVFlags(c *cobra.Command) *csvPrinter {
	p, f := &csvPrinter{c: c}, c.Flags()
	f.BoolVar(&p.enabled, "csv", false, "print CSV for spreadsheets, with a column for each field of the JSON values; with --to, --to-end or --last, this reads the records twice")
	f.StringArrayVar(&p.fields, "fields", nil, `with --csv, the only fields that get columns, such as temperature,position.x; write a comma or a dot in a name as \, or \.`)
	cli.AliasFlag(c, "field", "fields")
	f.StringVar(&p.decimal, "csv-decimal", "point", "with --csv, the decimal separator of the fields: point, or comma, which also puts semicolons between the cells")
	return p
}

// open validates the flags. It returns nil without --csv.
func (p *csvPrinter) open(out cli.Printer, topics []string, zone *time.Location) (*csvPrinter, error) {
	if format, _ := p.c.Flags().GetString("format"); !p.enabled && format != "csv" {
		if flag := cli.FirstSet(p.c, "fields", "csv-decimal"); flag != "" {
			return nil, cli.Usage("--%s needs --csv", flag)
		}
		return nil, nil
	} else if format != "csv" && format != "" {
		return nil, cli.Usage("--csv cannot be combined with --format")
	}
	comma, known := map[string]bool{"point": false, ".": false, "comma": true, ",": true}[p.decimal]
	switch flag := cli.FirstSet(p.c, "json", "keys", "share"); {
	case flag != "":
		return nil, cli.Usage("--csv cannot be combined with --%s", flag)
	case len(topics) > 1:
		return nil, cli.Usage("--csv takes one topic, because it has no column for the topic")
	case !known:
		return nil, cli.Usage("--csv-decimal %q, want point or comma", p.decimal)
	}
	p.out, p.options = out, recordfmt.CSVOptions{Zone: zone, DecimalComma: comma}
	if p.fields == nil {
		p.options.All = &recordfmt.FieldSet{}
	}
	for _, list := range p.fields {
		fields, err := recordfmt.ParseFields(list)
		if err != nil {
			return nil, cli.Usage("--fields %q: %w", list, err)
		}
		p.options.Fields = append(p.options.Fields, slices.DeleteFunc(fields, func(f recordfmt.Field) bool { return f.Name == "" })...)
	}
	return p, nil
}

func (p *csvPrinter) addFields(r *kgo.Record) error {
	if err := p.options.All.Add(r.Value); err != nil {
		return fmt.Errorf("%w; choose the fields with --fields or --jq, or use --json", err)
	}
	return nil
}

// start fixes the columns.
func (p *csvPrinter) start() { p.csv = recordfmt.NewCSV(&p.rows, p.options) }

func (p *csvPrinter) write(r *kgo.Record) error {
	if p.csv == nil && p.options.All != nil {
		err := p.addFields(r)
		if p.waiting = append(p.waiting, r); err != nil {
			p.waiting = nil
		}
		return err
	} else if p.csv == nil {
		p.start()
	}
	unlisted, _ := p.csv.Write(withContents(positionOf(r), r)) // a bytes.Buffer has no errors
	p.written = true
	for _, name := range unlisted {
		p.warnUnlisted(name, r)
	}
	return p.copyRows()
}

func (p *csvPrinter) warnUnlisted(name string, r *kgo.Record) {
	if len(p.unlisted) > unlistedShown || slices.Contains(p.unlisted, name) {
		return
	}
	p.unlisted = append(p.unlisted, name)
	if len(p.unlisted) > unlistedShown {
		cli.Note(p.c, "warning: further fields have no column either")
		return
	}
	cli.Note(p.c, "warning: the field %.80q first appears at offset %d of %s-%d, after the header row, so only the column value has it; "+
		"name the columns with --fields, or use --to-end without --group", name, r.Offset, r.Topic, r.Partition)
}

func (p *csvPrinter) copyRows() error {
	_ = p.csv.Flush()
	_, err := p.out.W.Write(p.out.Payload(p.rows.Bytes()))
	p.rows.Reset()
	return err
}

// flush writes the records that wait for the header row. It may be called on nil.
func (p *csvPrinter) flush() error {
	if p == nil || p.waiting == nil {
		return nil
	}
	waiting := p.waiting
	p.waiting = nil
	p.start()
	for _, r := range waiting {
		if err := p.write(r); err != nil {
			return err
		}
	}
	return nil
}

// finish writes the header row even if there was no record, and warns about fields that are probably
// misspelled. It may be called on nil.
func (p *csvPrinter) finish() error {
	if err := p.flush(); p == nil || err != nil {
		return err
	}
	if p.csv == nil {
		p.start()
	}
	if p.written {
		for _, name := range p.csv.Absent() {
			cli.Note(p.c, "warning: --fields: no record has the field %q", name)
		}
	}
	return p.copyRows()
}
