package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// printer writes human-readable output, or JSON with --json.
type printer struct {
	w    io.Writer
	json bool
}

func newPrinter(c *cobra.Command) printer {
	asJSON, _ := c.Flags().GetBool("json")
	return printer{w: c.OutOrStdout(), json: asJSON}
}

// line writes a line of human-readable output. It writes nothing with --json.
func (p printer) line(text string) {
	if !p.json {
		_, _ = fmt.Fprintln(p.w, text)
	}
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
	_, err = fmt.Fprintf(p.w, "%s\n", b)
	return err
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
			_, _ = fmt.Fprint(t, cell)
		}
		_, _ = io.WriteString(t, "\n")
	}
	return t.Flush()
}
