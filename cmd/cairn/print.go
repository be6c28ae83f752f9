package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"cairn/platform/plaintext"
	"cairn/platform/terminal"
)

// printer writes human-readable output, or JSON with --json. It escapes control characters, because
// the output contains names that clients choose, and a terminal would interpret them.
type printer struct {
	w        io.Writer
	json     bool
	terminal bool // the output goes to a terminal, not to a file or a pipe
}

func newPrinter(c *cobra.Command) printer {
	asJSON, _ := c.Flags().GetBool("json")
	file, ok := c.OutOrStdout().(*os.File)
	return printer{w: c.OutOrStdout(), json: asJSON, terminal: ok && terminal.Is(file)}
}

// line writes a line of human-readable output. It writes nothing with --json.
func (p printer) line(text string) {
	if !p.json {
		_, _ = fmt.Fprintln(p.w, plaintext.EscapeText(text))
	}
}

// payload returns a record's key or value, or a znode's data, for printing. Only a terminal gets
// escaped text; files and pipes get the exact bytes.
func (p printer) payload(data []byte) []byte {
	if p.terminal {
		return []byte(plaintext.EscapeText(string(data)))
	}
	return data
}

// result reports that a command has succeeded: as a line of text, or with --json as an object.
func (p printer) result(text string, fields map[string]any) error {
	if p.json {
		return p.object(fields)
	}
	if text != "" {
		p.line(text)
	}
	return nil
}

// object writes v as one line of JSON. If v is a map, values that are not valid UTF-8 are also
// written in base64 (see losslessJSON).
func (p printer) object(v any) error {
	if m, ok := v.(map[string]any); ok {
		v = losslessJSON(m)
	}
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("print as JSON: %w", err)
	}
	_, err = fmt.Fprintf(p.w, "%s\n", plaintext.EscapeJSON(b))
	return err
}

// note writes a remark to standard error, unless the command has --quiet.
func note(c *cobra.Command, format string, args ...any) {
	if quiet, _ := c.Flags().GetBool("quiet"); !quiet {
		_, _ = fmt.Fprintln(c.ErrOrStderr(), "cairn:", plaintext.EscapeText(fmt.Sprintf(format, args...)))
	}
}

// losslessJSON converts the byte slices and strings of a map so that JSON encoding loses nothing.
// Byte slices become strings, and a nil slice becomes null. JSON replaces invalid UTF-8 with
// U+FFFD, so such a value is also stored in base64, under its name with the suffix _base64.
func losslessJSON(in map[string]any) map[string]any {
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
				list[i] = losslessJSON(one)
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

// table writes rows as aligned columns. With --json, it writes each row as an object whose keys are
// the headings in lower case.
func (p printer) table(headings []string, rows [][]any) error {
	if p.json {
		for _, row := range rows {
			o := make(map[string]any, len(row))
			for i, cell := range row {
				o[strings.ReplaceAll(strings.ToLower(headings[i]), " ", "_")] = cell
			}
			if err := p.object(o); err != nil {
				return err
			}
		}
		return nil
	}
	t := tabwriter.NewWriter(p.w, 0, 0, 2, ' ', 0)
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
