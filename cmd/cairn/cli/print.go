package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"cairn/platform/plaintext"
	"cairn/platform/terminal"
)

// Printer writes human-readable output, or JSON with --json. It escapes control characters, because
// the output contains names that clients choose, and a terminal would interpret them.
type Printer struct {
	W        io.Writer
	JSON     bool
	Terminal bool // the output goes to a terminal, not to a file or a pipe

	subjectKey string // see About
	subject    any
}

// NewPrinter returns the printer for a command's standard output.
func NewPrinter(c *cobra.Command) Printer {
	asJSON, _ := c.Flags().GetBool("json")
	file, ok := destination(c).(*os.File)
	return Printer{W: c.OutOrStdout(), JSON: asJSON, Terminal: ok && terminal.Is(file)}
}

// About returns a printer that adds a field to every JSON object of a map or a table. It is for rows
// whose subject the text output names only in a heading.
func (p Printer) About(key string, subject any) Printer {
	p.subjectKey, p.subject = key, subject
	return p
}

// Line writes a line of human-readable output. It writes nothing with --json.
func (p Printer) Line(text string) {
	if !p.JSON {
		_, _ = fmt.Fprintln(p.W, plaintext.EscapeText(text))
	}
}

// Payload returns a record's key or value, or a znode's data, for printing. Only a terminal gets
// escaped text; files and pipes get the exact bytes.
func (p Printer) Payload(data []byte) []byte {
	if p.Terminal {
		return []byte(plaintext.EscapeText(string(data)))
	}
	return data
}

// Result reports that a command has succeeded: as a line of text, or with --json as an object.
func (p Printer) Result(text string, fields map[string]any) error {
	if p.JSON {
		return p.Object(fields)
	}
	if text != "" {
		p.Line(text)
	}
	return nil
}

// Object writes v as one line of JSON. If v is a map, values that are not valid UTF-8 are also
// written in base64 (see LosslessJSON).
func (p Printer) Object(v any) error {
	if m, ok := v.(map[string]any); ok {
		if p.subjectKey != "" {
			m = maps.Clone(m)
			m[p.subjectKey] = p.subject
		}
		v = LosslessJSON(m)
	}
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("print as JSON: %w", err)
	}
	_, err = fmt.Fprintf(p.W, "%s\n", plaintext.EscapeJSON(b))
	return err
}

// Note writes a remark to standard error, unless the command has --quiet.
func Note(c *cobra.Command, format string, args ...any) {
	if quiet, _ := c.Flags().GetBool("quiet"); !quiet {
		Warn(c, format, args...)
	}
}

// Warn is like Note for a loss or an incomplete result, which --quiet must not hide.
func Warn(c *cobra.Command, format string, args ...any) {
	_, _ = fmt.Fprintln(c.ErrOrStderr(), "cairn:", plaintext.EscapeText(fmt.Sprintf(format, args...)))
}

// LosslessJSON converts the byte slices and strings of a map so that JSON encoding loses nothing.
// Byte slices become strings, and a nil slice becomes null. JSON replaces invalid UTF-8 with
// U+FFFD, so such a value is also stored in base64, under its name with the suffix _base64.
func LosslessJSON(in map[string]any) map[string]any {
	out := make(map[string]any, len(in))
	for name, v := range in {
		text, isText := v.(string)
		switch v := v.(type) {
		case []byte:
			if v == nil {
				out[name] = nil
				continue
			}
			text, isText = string(v), true
		case []map[string]any:
			list := make([]map[string]any, len(v))
			for i, one := range v {
				list[i] = LosslessJSON(one)
			}
			out[name] = list
			continue
		}
		if !isText {
			out[name] = v
			continue
		}
		out[name] = text
		if !utf8.ValidString(text) {
			out[name+"_base64"] = []byte(text) // encoding/json encodes []byte as base64
		}
	}
	return out
}

// Table writes rows as aligned columns. With --json, it writes each row as an object whose keys are
// the headings in lower case.
func (p Printer) Table(headings []string, rows [][]any) error {
	if p.JSON {
		for _, row := range rows {
			o := make(map[string]any, len(row))
			for i, cell := range row {
				o[strings.ReplaceAll(strings.ToLower(headings[i]), " ", "_")] = cell
			}
			if err := p.Object(o); err != nil {
				return err
			}
		}
		return nil
	}
	t := tabwriter.NewWriter(p.W, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, strings.Join(headings, "\t"))
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				_, _ = io.WriteString(t, "\t")
			}
			_, _ = io.WriteString(t, plaintext.EscapeName(fmt.Sprint(cell)))
		}
		_, _ = io.WriteString(t, "\n")
	}
	return t.Flush()
}

// OneLine keeps a remote system's text from adding lines to the output.
func OneLine(text string) string { return strings.ReplaceAll(text, "\n", "; ") }

// SomeNames joins names with commas, and shortens a long list.
func SomeNames(names []string) string {
	const shown = 20
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more (--json lists all)", strings.Join(names[:shown], ", "), len(names)-shown)
}

// Mebibytes formats a number of bytes.
func Mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// Size is like Mebibytes, but has smaller units for less than 1 MiB.
func Size(n int64) string {
	switch {
	case n < 1<<10:
		return Count(n, "byte")
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return Mebibytes(n)
}

// PrintJSON prints a value if --json is set.
func PrintJSON(out Printer, v any) error {
	if !out.JSON {
		return nil
	}
	return out.Object(v)
}

// TimeOrDash formats milliseconds since the epoch. Kafka uses a negative value for no time.
func TimeOrDash(millis int64) string {
	if millis < 0 {
		return "-"
	}
	return time.UnixMilli(millis).UTC().Format(time.RFC3339)
}
