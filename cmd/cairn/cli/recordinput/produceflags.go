package recordinput

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/recordfile"
	"cairn/engine/format/charset"
	"cairn/engine/format/timefield"
)

// RecordFlags are the flags of produce that say how the input becomes records.
type RecordFlags struct {
	File, format, encoding string
	key, keyField          string
	separator              string
	headerTexts            []string
	Tombstone, Repartition bool
	Partition              int32
	delimiter, decimal     string
	csv                    recordfile.CSVOptions
	times                  recordfile.TimeOptions
	allowExpired           bool
	// Encode applies the schemas to a record. The row is nil without a time flag.
	Encode func(*kgo.Record, *timefield.Row) error

	// The fields below are set by parse.
	HasKey  bool
	headers []kgo.RecordHeader
	Options recordfile.Options
	// schemaTimes applies --time-format and --time-zone to records without --time-field.
	schemaTimes *timefield.Row
}

// AddRecordFlags adds the flags that describe the input records.
func AddRecordFlags(c *cobra.Command) *RecordFlags {
	r, f := &RecordFlags{}, c.Flags()
	f.StringVarP(&r.key, "key", "k", "", "key of every record")
	f.StringVar(&r.separator, "key-separator", "", `string that separates the key from the value in each line; \t stands for a tab (default: records have no key)`)
	f.StringVar(&r.keyField, "key-field", "", "CSV column or top-level JSON field whose value becomes the record's key")
	f.StringArrayVar(&r.times.Fields, "time-field", nil, "CSV column or top-level JSON field whose value becomes the record's timestamp; repeat it for separate date and time columns")
	f.StringVar(&r.times.Format, "time-format", "", "format of --time-field, and of the dates and times of --schema: dmy, mdy or ymd for the order of a date, s, ms, us or ns for a Unix time, excel, or a strftime pattern such as '%d.%m.%Y %H:%M' (default: detected)")
	f.String("time-zone", "", "zone of times that have no offset: a name such as Europe/Berlin, an offset such as +01:00, or local (default: the offset in the column's name, or UTC if that is this machine's zone)")
	f.BoolVar(&r.allowExpired, "allow-expired", false, "give a new topic the default retention, even if --time-field has times that are older than that")
	f.StringArrayVarP(&r.headerTexts, "header", "H", nil, "header to add to every record, as name=value or name:value; a name alone has a null value (repeatable)")
	f.BoolVarP(&r.Tombstone, "tombstone", "Z", false, "produce a null value for --key, or for each key given as an argument or a line; with --key-separator, only empty values become null")
	f.Int32VarP(&r.Partition, "partition", "p", -1, "partition to write all records to; with -1, the producer chooses the partitions")
	f.BoolVar(&r.Repartition, "repartition", false, "ignore the partitions of exported records, and let the producer choose the partitions by key")
	f.StringVar(&r.File, "file", "", "file to read the records from, or - for standard input; the whole file is checked before any record is produced")
	f.StringVar(&r.format, "input-format", string(recordfile.Auto), "format of the input: lines, jsonl, json, csv, records (the output of consume --json or --csv), or auto, which detects the format of --file")
	f.StringVar(&r.encoding, "encoding", "", "character encoding of a --file without a byte order mark, such as windows-1252, shift_jis or utf-16le, or binary to keep the bytes of each line (default: utf-8)")
	f.StringVar(&r.delimiter, "csv-delimiter", "", "character that separates the cells, or tab (default: detected)")
	f.StringVar(&r.decimal, "csv-decimal", "", "decimal separator of numbers: point or comma (default: detected)")
	f.IntVar(&r.csv.HeaderLine, "csv-header-line", 0, "number of the line that has the column names (default: detected)")
	f.IntVar(&r.csv.DataLine, "csv-data-line", 0, "number of the first line with data, to skip rows of units below the column names (default: detected)")
	f.IntVar(&r.csv.FooterLines, "csv-footer-lines", 0, "number of lines to skip at the end of the file, such as statistics below the table; blank lines do not count")
	f.StringArrayVar(&r.csv.Missing, "csv-missing", nil, "mark for a missing value, such as ERR or -9999, whose cells become null; COLUMN=MARK applies to one column (repeatable)")
	f.StringArrayVar(&r.csv.Numbers, "csv-number", nil, "treat this number as a real value, although it looks like a mark for a missing value, such as -9999; COLUMN=NUMBER applies to one column (repeatable)")
	f.BoolVar(&r.csv.ShortRows, "csv-short-rows", false, "accept rows that omit their last cells, which become null")
	f.StringSliceVar(&r.csv.Columns, "csv-columns", nil, "comma-separated column names, for a file without a header row")
	f.StringArrayVar(&r.csv.Text, "csv-text", nil, "column whose cells stay strings even if they look like numbers, or * for all columns (repeatable)")
	f.BoolVar(&r.csv.KeepTotals, "csv-keep-totals", false, "produce the last row even if it seems to hold totals")
	return r
}

// Parse validates the flags, given the VALUE arguments.
func (r *RecordFlags) Parse(c *cobra.Command, values []string) error {
	r.HasKey = c.Flags().Changed("key")
	if err := cli.Exclusive(c, []string{"key", "key-separator", "key-field"}, []string{"partition", "repartition"}); err != nil {
		return err
	}
	for _, text := range r.headerTexts {
		h := kgo.RecordHeader{Key: text}
		if i := strings.IndexAny(text, "=:"); i >= 0 {
			h = kgo.RecordHeader{Key: text[:i], Value: []byte(text[i+1:])}
		}
		if h.Key == "" {
			return cli.Usage("--header %q, want name=value", text)
		}
		r.headers = append(r.headers, h)
	}
	if err := r.parseFileOptions(); err != nil {
		return err
	}
	if err := r.parseTimeOptions(c); err != nil {
		return err
	}
	format := r.Options.Format
	switch {
	case c.Flags().Changed("file") && r.File == "":
		return cli.Usage("--file is empty, want the name of a file, or - for standard input")
	case r.Tombstone && r.HasKey && (len(values) > 0 || r.File != "" || format != recordfile.Auto):
		return cli.Usage("--key with --tombstone produces one record without a value: omit the values, --file and --input-format")
	case len(values) > 0 && (r.File != "" || format != recordfile.Auto):
		return cli.Usage("VALUE arguments cannot be combined with --file or --input-format")
	case r.File != "":
		return nil
	case format == recordfile.CSV:
		return cli.Usage("--input-format csv requires --file; use --file - for standard input")
	case r.keyField != "" && !r.StreamsJSON():
		return cli.Usage("--key-field requires --file or --input-format jsonl")
	case r.HasTimeField() && !r.StreamsJSON():
		return cli.Usage("--time-field requires --file or --input-format jsonl")
	}
	for _, name := range LayoutFlags() {
		if c.Flags().Changed(name) {
			return cli.Usage("--%s requires --file; use --file - for standard input", name)
		}
	}
	return r.checkFormat(format)
}

func (r *RecordFlags) parseFileOptions() error {
	r.Options = recordfile.Options{Format: recordfile.Format(strings.ToLower(r.format)), KeyField: r.keyField, CSV: r.csv}
	if !slices.Contains(recordfile.Formats, r.Options.Format) {
		return cli.Usage("--input-format %q, want lines, jsonl, json, csv, records or auto", r.format)
	}
	if r.encoding != "" {
		named, err := charset.Lookup(r.encoding)
		if err != nil {
			return cli.Usage("--encoding: %w", err)
		}
		r.Options.Encoding = named.Name
	}
	var ok bool
	if r.Options.CSV.Decimal, ok = map[string]rune{"": 0, "point": '.', ".": '.', "comma": ',', ",": ','}[r.decimal]; !ok {
		return cli.Usage("--csv-decimal %q, want point or comma", r.decimal)
	}
	switch delimiter, size := utf8.DecodeRuneInString(r.delimiter); {
	case r.delimiter == "":
	case r.delimiter == "tab" || r.delimiter == `\t`:
		r.Options.CSV.Delimiter = '\t'
	case size == len(r.delimiter) && recordfile.ValidDelimiter(delimiter):
		r.Options.CSV.Delimiter = delimiter
	default:
		return cli.Usage("--csv-delimiter %q, want tab, or one character that is not a quote or a line break", r.delimiter)
	}
	if r.csv.HeaderLine < 0 {
		return cli.Usage("--csv-header-line %d, want 1 or more", r.csv.HeaderLine)
	}
	if r.csv.DataLine < 0 {
		return cli.Usage("--csv-data-line %d, want 1 or more", r.csv.DataLine)
	}
	if r.csv.FooterLines < 0 || r.csv.FooterLines > recordfile.FooterLinesMax {
		return cli.Usage("--csv-footer-lines %d, want 0 to %d", r.csv.FooterLines, recordfile.FooterLinesMax)
	}
	return nil
}

func (r *RecordFlags) parseTimeOptions(c *cobra.Command) (err error) {
	given := cli.FirstSet(c, "time-format", "time-zone")
	switch {
	case r.HasTimeField():
	case given != "" && cli.FirstSet(c, "schema", "key-schema") == "":
		return cli.Usage("--%s requires --time-field or --schema", given)
	case c.Flags().Changed("allow-expired"):
		return cli.Usage("--allow-expired requires --time-field")
	}
	r.Options.Time = r.times
	// A file may come from any clock, so only UTC on both sides is a safe guess.
	r.Options.Time.RequireZone = cli.LocalZone() != time.UTC
	if c.Flags().Changed("time-zone") {
		if r.Options.Time.Zone, err = cli.TimeZone(c); err != nil {
			return err
		}
	}
	parser, err := timefield.New(timefield.Options{Format: r.times.Format, Zone: r.Options.Time.Zone, Prefix: "--time-"})
	if err != nil {
		return cli.Usage("--time-format %w", err)
	}
	if given != "" {
		r.schemaTimes = &timefield.Row{Parser: parser}
	}
	return nil
}

// HasTimeField reports whether the records get their timestamps from a field.
func (r *RecordFlags) HasTimeField() bool { return r.times.Fields != nil }

// StreamsJSON reports whether the requested format is a kind of JSON.
func (r *RecordFlags) StreamsJSON() bool {
	return slices.Contains([]recordfile.Format{recordfile.JSONLines, recordfile.JSON, recordfile.Export}, r.Options.Format)
}

// checkFormat rejects the flags that do not apply to the input's format.
func (r *RecordFlags) checkFormat(format recordfile.Format) error {
	lines := format == recordfile.Lines || format == recordfile.Auto
	switch {
	case r.separator != "" && !lines:
		return cli.Usage("--key-separator applies to lines, but the input format is %s: use --key-field or --input-format lines", format)
	case r.Tombstone && !lines && r.keyField == "":
		return cli.Usage("--tombstone needs keys, but the input format is %s: use --key-field or --input-format lines", format)
	}
	return nil
}

// Record applies the flags to a record of the input. A negative partition lets the producer choose.
func (r *RecordFlags) Record(in recordfile.Record) *kgo.Record {
	out := &kgo.Record{Key: in.Key, Value: in.Value, Partition: r.Partition}
	switch {
	case r.HasKey:
		out.Key = []byte(r.key)
	case r.separator != "":
		if key, value, ok := cutKey(in.Value, r.separator); ok {
			out.Key, out.Value = key, value
		}
	case r.Tombstone && r.keyField == "":
		out.Key = in.Value
	}
	if r.Tombstone && (r.separator == "" || len(out.Value) == 0) {
		out.Value = nil
	}
	for _, h := range in.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader(h))
	}
	out.Headers = append(out.Headers, r.headers...)
	if in.Partition != nil && r.Partition < 0 && !r.Repartition {
		out.Partition = *in.Partition
	}
	if in.Timestamp != nil {
		out.Timestamp = time.UnixMilli(*in.Timestamp)
	}
	return out
}

// cutKey splits a line at the first separator. The separator \t matches a tab as well as those two
// characters, because shells do not convert it.
func cutKey(line []byte, separator string) (key, value []byte, found bool) {
	key, value, found = bytes.Cut(line, []byte(separator))
	if separator == `\t` && bytes.IndexByte(key, '\t') >= 0 {
		return bytes.Cut(line, []byte("\t"))
	}
	return key, value, found
}

// Encoded is like Record, and also applies Encode.
func (r *RecordFlags) Encoded(in recordfile.Record) (*kgo.Record, error) {
	out := r.Record(in)
	err := r.Encode(out, cmp.Or(in.Times, r.schemaTimes))
	if err != nil && in.Line > 0 {
		err = &recordfile.Error{Line: in.Line, Cause: err.Error()}
	}
	return out, err
}

// Encoding returns a function that passes the result of Encoded to yield.
func (r *RecordFlags) Encoding(yield func(*kgo.Record) error) func(recordfile.Record) error {
	return func(in recordfile.Record) error {
		record, err := r.Encoded(in)
		if err != nil {
			return err
		}
		return yield(record)
	}
}

// LayoutFlags returns the names of the flags that describe a file's layout. A command that reads
// files needs all of them, because a refusal may advise any.
func LayoutFlags() []string {
	return []string{
		"encoding", "csv-delimiter", "csv-decimal", "csv-header-line", "csv-data-line", "csv-columns", "csv-text", "csv-keep-totals",
		"csv-footer-lines", "csv-missing", "csv-number", "csv-short-rows",
	}
}
