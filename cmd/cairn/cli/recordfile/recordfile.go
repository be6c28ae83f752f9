// Package recordfile turns files into Kafka records: lines, JSON Lines, JSON arrays, CSV, and the
// lossless exports that `cairn consume --json` and `--csv` write.
//
// It reads files as spreadsheets and editors save them. If a file is invalid or ambiguous, it
// returns an Error with the line and the cause. The messages name the flags of `cairn produce`.
//
// The package is pure: it reads only the reader that it is given, and starts no goroutine. Its
// memory use depends on the longest record, not on the size of the file. Therefore it reads a file
// several times: once for the encoding, once for the types of a CSV file's columns, up to twice
// for its times, and once for each call of File.Each. To find the flags that would read a file that
// it refuses, it reads the file a few more times.
package recordfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"cairn/engine/format/charset"
	"cairn/engine/format/recordfmt"
	"cairn/engine/format/timefield"
	"cairn/platform/lazy"
)

const (
	// TextBytesMax is the maximum size of the text of one record: a line or a JSON value.
	TextBytesMax = 16 << 20
	// headBytes is how much text at the start of a file is used to detect its layout.
	headBytes = 256 << 10
)

// Format is the way in which a file stores records.
type Format string

// The supported formats.
const (
	Auto      Format = "auto"    // detect the format from the file's name and content
	Lines     Format = "lines"   // each line that is not blank is a value
	JSONLines Format = "jsonl"   // each line that is not blank is a JSON value
	JSON      Format = "json"    // a JSON array of values, or a sequence of JSON values
	CSV       Format = "csv"     // each row becomes a JSON object
	Export    Format = "records" // whole records, as `cairn consume --json` or `--csv` prints them
)

// Formats lists the valid values of Format.
var Formats = []Format{Auto, Lines, JSONLines, JSON, CSV, Export}

// Record is one record of a file. The receiver owns its byte slices. A nil slice is Kafka's null.
type Record struct {
	Line       int // the line on which the record starts, counted from 1
	Key, Value []byte
	Headers    []Header
	Partition  *int32 // nil if the file specifies none
	Timestamp  *int64 // in milliseconds since the epoch; nil if the file specifies none
	// Times reads the record's other times as its timestamp was read. It is nil without time fields.
	Times *timefield.Row
}

// Header is a record header.
type Header struct {
	Key   string
	Value []byte
}

// Options override what Open would detect. The zero value detects everything.
type Options struct {
	Format Format
	// Encoding is a charset.Charset's name. It applies to a file without a byte order mark.
	Encoding string
	// KeyField names the CSV column or top-level JSON field that supplies each record's key.
	KeyField string
	Time     TimeOptions
	CSV      CSVOptions
}

// Error is a fault in a file's content.
type Error struct {
	Line  int
	Cause string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Cause) }

func errorAt(line int, format string, args ...any) error {
	return &Error{line, fmt.Sprintf(format, args...)}
}

// File is a file whose encoding and layout are known.
type File struct {
	// Format is the file's format. It is never Auto.
	Format Format
	// Notes tell the user how the file is interpreted. They can contain text from the file.
	Notes []string

	text            text
	keyField        string
	table           *table      // only for CSV
	exportDelimiter rune        // 0 unless the file is an Export in CSV
	detected        bool        // the options did not name the format
	times           *timeReader // nil without time fields
	repeats         *repeats
}

// Open verifies the encoding of a file, and detects its layout. The name serves only as a hint of
// the format. Open does not validate every record: call Each for that.
func Open(name string, source io.ReaderAt, size int64, o Options) (*File, error) {
	t, err := openText(source, size, o.Encoding)
	if err != nil {
		return nil, err
	}
	auto := o.Format == Auto || o.Format == ""
	f := &File{Format: o.Format, text: t, keyField: o.KeyField, detected: auto}
	mayBeExport := auto && !o.CSV.isSet() && o.KeyField == "" && o.Time.Fields == nil && !t.isBinary()
	if f.Format == Export || mayBeExport {
		f.exportDelimiter = recordfmt.DetectCSV(t.head)
	}
	if f.exportDelimiter != 0 {
		f.Format = Export
	} else if auto {
		f.Format = detectFormat(name, t, o.CSV.isSet())
		if f.Format == Lines && o.Time.Fields != nil && !t.isBinary() { // only a table or JSON has fields
			f.Format = CSV
			if startOfJSON().Match(t.head) {
				f.Format = detectJSON(t.head)
			}
		}
	}
	if err := o.check(f.Format); err != nil {
		return nil, err
	}
	f.Notes = []string{fmt.Sprintf("reading %s in %s", f.Format.describe(), t.encodingName())}
	if f.exportDelimiter != 0 {
		f.Notes = append(f.Notes, "each row is a whole record, and the columns after headers are ignored; to produce the rows as JSON objects, use --input-format csv")
	}
	if f.Format == CSV {
		if f.table, err = openTableOrAdvise(t, o.CSV); err != nil {
			return nil, err
		}
		if o.CSV.HeaderLine == 0 && f.table.headerMayBeData() {
			f.Notes = append(f.Notes, fmt.Sprintf("taking line %d as the column names; if it is data, name the columns with --csv-columns", f.table.header.line))
		}
		f.Notes = append(f.Notes, f.table.notes()...)
		f.Notes = append(f.Notes, f.table.times.warnings(o.CSV)...)
		if mayBeExport && f.table.resemblesExport() {
			f.Notes = append(f.Notes, "warning: the rows become JSON objects; to restore the records of an export, its first line must begin with partition,offset,time,key,value,headers")
		}
	}
	if o.Time.Fields != nil {
		err = f.surveyTimes(o.Time)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (f *File) surveyTimes(o TimeOptions) error {
	times := &timeReader{TimeOptions: o}
	repeats, note, err := times.survey(func(yield func(Record) error) error { return f.Each(nil, yield) })
	f.times = times
	f.repeats = repeats
	if note != "" {
		f.Notes = append(f.Notes, note)
	}
	return err
}

// check rejects the options that do not apply to a format.
func (o Options) check(f Format) error {
	switch {
	case o.KeyField != "" && (f == Lines || f == Export):
		return fmt.Errorf("--key-field applies to CSV and JSON values, but the input is read as %s; --input-format selects another format", f.describe())
	case o.Time.Fields != nil && (f == Lines || f == Export):
		return fmt.Errorf("--time-field applies to CSV and JSON values, but the input is read as %s; --input-format selects another format", f.describe())
	case o.CSV.isSet() && f != CSV:
		return fmt.Errorf("the --csv flags apply only to CSV, but the input is read as %s", f.describe())
	case o.Encoding == charset.Binary && f != Lines:
		return fmt.Errorf("--encoding %s applies only to --input-format lines", charset.Binary)
	}
	return nil
}

// Each calls yield for every record, in the file's order. It stops at the first error, and returns
// an error from yield unchanged. If progress is not nil, Each calls it with the number of the
// file's bytes read so far.
func (f *File) Each(progress func(bytes int64), yield func(Record) error) error {
	if f.exportDelimiter != 0 {
		return f.eachExportedRow(progress, yield)
	}
	r := f.text.reader(progress)
	if f.times != nil {
		yield = f.times.stamp(f.repeats, yield)
	}
	if f.Format == CSV {
		return f.table.each(r, f.keyField, yield)
	}
	return each(r, f.Format, withKeyField(f.keyField, yield))
}

// Stream is like File.Each for UTF-8 input that can be read only once. It yields each record as
// soon as the record is complete. The format must be JSONLines, JSON or Export.
func Stream(r io.Reader, o Options, yield func(Record) error) error {
	if err := o.check(o.Format); err != nil {
		return err
	}
	if o.Time.Fields != nil {
		yield = (&timeReader{TimeOptions: o.Time}).stamp(nil, yield)
	}
	buffered := bufio.NewReader(r)
	if first, _, err := buffered.ReadRune(); err == nil && first != '\ufeff' {
		_ = buffered.UnreadRune() // cannot fail after ReadRune
	}
	head, _ := buffered.Peek(buffered.Buffered())
	firstLine, _, _ := bytes.Cut(head, []byte("\n"))
	if bytes.IndexByte(firstLine, 0) >= 0 { // UTF-16, in which the first digit of a number is a JSON value
		return errStreamEncoding(1)
	}
	if o.Format == Export && recordfmt.DetectCSV(head) != 0 {
		return errorAt(1, "the input is an export in CSV, which cannot be streamed; add --file -")
	}
	return each(buffered, o.Format, withKeyField(o.KeyField, yield))
}

func each(r io.Reader, f Format, yield func(Record) error) error {
	switch f {
	case Lines:
		return eachLine(r, func(line Record) error {
			line.Value = bytes.Clone(line.Value)
			return yield(line)
		})
	case JSONLines:
		return eachJSONLine(r, yield)
	case JSON:
		return eachJSONValue(r, yield)
	case Export:
		return eachExported(r, yield)
	}
	return fmt.Errorf("cannot read the format %q from a stream", f)
}

// eachLine yields the lines that are not blank. A record's value is valid only until yield returns.
func eachLine(r io.Reader, yield func(Record) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), TextBytesMax)
	n := 1
	for ; lines.Scan(); n++ {
		if len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		if err := yield(Record{Line: n, Value: lines.Bytes()}); err != nil {
			return err
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return errorAt(n, "the line is longer than the limit of %d MiB", TextBytesMax>>20)
	}
	return lines.Err()
}

func (f Format) describe() string {
	return map[Format]string{Lines: "lines", JSONLines: "JSON Lines", JSON: "JSON", CSV: "CSV", Export: "exported records"}[f]
}

// startOfJSON matches the start of JSON objects and arrays, but not log lines such as "[INFO] up".
var startOfJSON = lazy.Regexp(`^\s*(\{\s*"|\[\s*[{\["]|\[[ \t]*\n)`)

func detectFormat(name string, t text, csvOptions bool) Format {
	switch extension := strings.ToLower(path.Ext(name)); {
	case csvOptions, extension == ".csv", extension == ".tsv", extension == ".tab":
		return CSV
	case extension == ".json", extension == ".jsonl", extension == ".ndjson":
	case t.isBinary():
		return Lines
	case campbellStart().Match(t.head):
		return CSV
	case extension == ".txt", extension == ".log", !startOfJSON().Match(t.head):
		if isExport(t) {
			return Export
		}
		return Lines
	}
	if isExport(t) {
		return Export
	}
	return detectJSON(t.head)
}

// excerpt quotes text from the file for a message, and shortens it.
func excerpt(text string) string {
	const runesMax = 40
	runes := 0
	for i := range text {
		runes++
		if runes > runesMax {
			return fmt.Sprintf("%q…", text[:i])
		}
	}
	return fmt.Sprintf("%q", text)
}
