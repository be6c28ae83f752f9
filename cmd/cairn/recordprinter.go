package main

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// recordPrinter prints consumed records through a buffer.
type recordPrinter struct {
	out       printer
	buffer    *bufio.Writer
	keys      bool
	formatter *kgo.RecordFormatter // nil without --format
	formatted []byte
}

// newRecordPrinter returns a printer for the flags --format and --keys.
func newRecordPrinter(out printer, layout string, keys bool) (*recordPrinter, error) {
	p := &recordPrinter{out: out, buffer: bufio.NewWriterSize(out.w, 64<<10), keys: keys}
	p.out.w = p.buffer
	switch {
	case layout == "":
	case layout == "json":
		p.out.json = true
	case !strings.Contains(layout, "%"):
		return nil, usage(`--format %q, want json, or a layout such as '%%k=%%v\n'`, layout)
	default:
		var err error
		if p.formatter, err = kgo.NewRecordFormatter(layout); err != nil {
			return nil, usage("--format: %w; `cairn consume --help` lists the common fields", err)
		}
	}
	return p, nil
}

func (p *recordPrinter) print(partition *kgo.FetchPartition, r *kgo.Record) error {
	switch {
	case p.formatter != nil:
		p.formatted = p.formatter.AppendPartitionRecord(p.formatted[:0], partition, r)
		_, err := p.buffer.Write(p.out.payload(p.formatted))
		return err
	case p.out.json:
		o := recordFields(r)
		o["topic"], o["partition"], o["offset"], o["timestamp"] = r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli()
		return p.out.object(o)
	}
	return printText(p.out, r, p.keys)
}

func (p *recordPrinter) flush() error { return p.buffer.Flush() }

// recordFields returns a record's key, value and headers for printer.object. Package recordfile
// reads this form back.
func recordFields(r *kgo.Record) map[string]any {
	o := map[string]any{"key": r.Key, "value": r.Value}
	if len(r.Headers) > 0 {
		headers := make([]map[string]any, len(r.Headers))
		for i, h := range r.Headers {
			headers[i] = map[string]any{"key": h.Key, "value": h.Value}
		}
		o["headers"] = headers
	}
	return o
}

// printText prints a record's value as a line, optionally after its key and a tab.
func printText(out printer, r *kgo.Record, withKey bool) (err error) {
	if withKey {
		_, err = fmt.Fprintf(out.w, "%s\t%s\n", out.payload(r.Key), out.payload(r.Value))
	} else {
		_, err = fmt.Fprintf(out.w, "%s\n", out.payload(r.Value))
	}
	return err
}
