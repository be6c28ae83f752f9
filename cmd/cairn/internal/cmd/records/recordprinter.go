package records

import (
	"bufio"
	"bytes"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api/recordfmt"
)

// recordPrinter prints consumed records through a buffer.
type recordPrinter struct {
	out       cli.Printer
	buffer    *bufio.Writer
	keys      bool
	formatter *kgo.RecordFormatter // nil without --format
	formatted []byte
	decoder   *recordDecoder // nil without --decode
}

// newRecordPrinter returns a printer for the flags --format and --keys.
func newRecordPrinter(out cli.Printer, layout string, keys bool) (*recordPrinter, error) {
	p := &recordPrinter{out: out, buffer: bufio.NewWriterSize(out.W, 64<<10), keys: keys}
	p.out.W = p.buffer
	switch {
	case layout == "":
	case layout == "json":
		p.out.JSON = true
	case !strings.Contains(layout, "%"):
		return nil, cli.Usage(`--format %q, want json, or a layout such as '%%k=%%v\n'`, layout)
	default:
		var err error
		if p.formatter, err = kgo.NewRecordFormatter(layout); err != nil {
			return nil, cli.Usage("--format: %w; `cairn consume --help` lists the common fields", err)
		}
	}
	return p, nil
}

func (p *recordPrinter) print(partition *kgo.FetchPartition, r *kgo.Record) (err error) {
	if p.decoder != nil {
		if r, err = p.decoder.decode(r); err != nil {
			return err
		}
	}
	switch {
	case p.formatter != nil:
		p.formatted = p.formatter.AppendPartitionRecord(p.formatted[:0], partition, r)
		_, err := p.buffer.Write(p.out.Payload(p.formatted))
		return err
	case p.out.JSON:
		return printExported(p.out, r, recordfmt.Record{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, Timestamp: new(r.Timestamp.UnixMilli())})
	}
	return printText(p.out, r, p.keys)
}

func (p *recordPrinter) flush() error { return p.buffer.Flush() }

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
	line.Key, line.Value = r.Key, r.Value
	for _, h := range r.Headers {
		line.Headers = append(line.Headers, recordfmt.Header(h))
	}
	_, err := out.W.Write(recordfmt.Marshal(line))
	return err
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
