package records

import (
	"bufio"
	"bytes"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/recordfmt"
)

// recordPrinter prints consumed records through a buffer.
type recordPrinter struct {
	out       cli.Printer
	buffer    *bufio.Writer
	keys      bool
	formatter *kgo.RecordFormatter // nil without --format
	formatted []byte
	decoder   *recordDecoder // nil without --decode
	jq        *jqFilter      // nil without --jq
	where     *jqFilter      // nil without --where
	csv       *csvPrinter    // nil without --csv
}

// newRecordPrinter returns a printer for the flags --format and --keys.
func newRecordPrinter(out cli.Printer, layout string, keys bool) (*recordPrinter, error) {
	p := &recordPrinter{out: out, buffer: bufio.NewWriterSize(out.W, 64<<10), keys: keys}
	p.out.W = p.buffer
	switch {
	case layout == "", layout == "csv":
	case layout == "json":
		p.out.JSON = true
	case !strings.Contains(layout, "%"):
		return nil, cli.Usage(`--format %q, want json, csv, or a layout such as '%%k=%%v\n'`, layout)
	default:
		var err error
		if p.formatter, err = kgo.NewRecordFormatter(layout); err != nil {
			return nil, cli.Usage("--format: %w; `cairn consume --help` lists the common fields", err)
		}
	}
	return p, nil
}

// print decodes and writes a record.
func (p *recordPrinter) print(partition *kgo.FetchPartition, r *kgo.Record) (err error) {
	if r, err = p.decode(r); err != nil {
		return err
	}
	return p.write(partition, r)
}

func (p *recordPrinter) decode(r *kgo.Record) (*kgo.Record, error) {
	if p.decoder == nil {
		return r, nil
	}
	return p.decoder.decode(r)
}

// setQuiet says whether to keep silent about records that cannot be decoded, or on which --jq fails.
func (p *recordPrinter) setQuiet(quiet bool) {
	if p.decoder != nil {
		p.decoder.quiet = quiet
	}
	if p.where != nil {
		p.where.quiet = quiet
	}
	if p.jq != nil {
		p.jq.quiet = quiet
	}
}

func (p *recordPrinter) write(partition *kgo.FetchPartition, r *kgo.Record) error {
	switch {
	case p.csv != nil:
		return p.csv.write(r)
	case p.formatter != nil:
		p.formatted = p.formatter.AppendPartitionRecord(p.formatted[:0], partition, r)
		_, err := p.buffer.Write(p.out.Payload(p.formatted))
		return err
	case p.out.JSON:
		_, err := p.buffer.Write(recordfmt.Append(p.buffer.AvailableBuffer(), withContents(positionOf(r), r)))
		return err
	}
	return printText(p.out, r, p.keys)
}

func (p *recordPrinter) flush() error {
	if err := p.csv.flush(); err != nil {
		return err
	}
	return p.buffer.Flush()
}

// render returns a record as the input of a program: a value alone has no newline. It redirects the
// printer, which must not print afterwards.
func (p *recordPrinter) render(r *kgo.Record) ([]byte, error) {
	var text bytes.Buffer
	p.buffer.Reset(&text)
	p.out.Terminal = false
	valueOnly := p.formatter == nil && !p.out.JSON && !p.keys
	if p.decoder != nil { // the program expects JSON
		p.decoder.needKey, p.decoder.needValue = !valueOnly, true
	}
	if err := p.print(&kgo.FetchPartition{Partition: r.Partition}, r); err != nil {
		return nil, err
	}
	err := p.buffer.Flush()
	if valueOnly {
		return bytes.TrimSuffix(text.Bytes(), []byte("\n")), err
	}
	return text.Bytes(), err
}

// printExported adds a record's key, value and headers to a line of the export format, and prints it.
func printExported(out cli.Printer, r *kgo.Record, line recordfmt.Record) error {
	_, err := out.W.Write(recordfmt.Marshal(withContents(line, r)))
	return err
}

// positionOf returns the topic, the partition, the offset and the timestamp of a record.
func positionOf(r *kgo.Record) recordfmt.Record {
	return recordfmt.Record{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, Timestamp: new(r.Timestamp.UnixMilli())}
}

func withContents(line recordfmt.Record, r *kgo.Record) recordfmt.Record {
	line.Key, line.Value = r.Key, r.Value
	for _, h := range r.Headers {
		line.Headers = append(line.Headers, recordfmt.Header(h))
	}
	return line
}

// printText prints a record's value as a line, optionally after its key and a tab.
func printText(out cli.Printer, r *kgo.Record, withKey bool) (err error) {
	if withKey {
		_, err = fmt.Fprintf(out.W, "%s\t%s\n", out.Payload(r.Key), out.Payload(r.Value))
	} else {
		_, err = fmt.Fprintf(out.W, "%s\n", out.Payload(r.Value))
	}
	return err
}
