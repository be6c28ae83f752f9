package summary

import (
	"bufio"
	"encoding/json"
	"io"
	"strings"

	"cairn/engine/format/recordfmt"
	"cairn/engine/format/summaryfmt"
	"cairn/platform/plaintext"
)

// PieceBytes is about how much of a result one line of a stream has.
const PieceBytes = 32 << 10

// WriteCSV writes the result for spreadsheets, as a recordfmt.Table.
func (r *Result) WriteCSV(w io.Writer, decimalComma bool) error {
	t := recordfmt.NewTable(w, decimalComma)
	for _, c := range r.Columns {
		t.Text([]byte(c.Name))
	}
	if err := t.EndRow(); err != nil {
		return err
	}
	for cells := range r.rows() {
		for i, cell := range cells {
			if r.Columns[i].Type == summaryfmt.Number {
				t.Number(string(cell))
			} else {
				t.Text(cell)
			}
		}
		if err := t.EndRow(); err != nil {
			return err
		}
	}
	return t.Flush()
}

// WriteJSON writes one object, with the members rows and report.
func (r *Result) WriteJSON(w io.Writer) error {
	report, err := json.Marshal(r.Report)
	if err != nil {
		return err
	}
	return r.writeObjects(w, "{\"rows\":[\n", ",", `],"report":`+string(plaintext.EscapeJSON(report))+"}\n")
}

// WriteJSONLines writes one object for each row.
func (r *Result) WriteJSONLines(w io.Writer) error { return r.writeObjects(w, "", "", "") }

// writeObjects writes each row as a flat JSON object on its own line. Numbers have all their
// digits.
func (r *Result) writeObjects(w io.Writer, prefix, separator, suffix string) error {
	names := make([][]byte, len(r.Columns))
	for i, c := range r.Columns {
		names[i] = append(jsonString(c.Name), ':')
	}
	out, line, left := bufio.NewWriter(w), []byte(prefix), r.Report.Rows
	for cells := range r.rows() {
		line = append(line, '{')
		for i, cell := range cells {
			line = append(line, names[i]...)
			switch {
			case cell == nil:
				line = append(line, "null"...)
			case r.Columns[i].Type == summaryfmt.Number:
				line = append(line, cell...)
			default:
				line = append(line, jsonString(textOf(cell))...)
			}
			line = append(line, ',')
		}
		line[len(line)-1] = '}'
		left--
		if left > 0 {
			line = append(line, separator...)
		}
		if _, err := out.Write(append(line, '\n')); err != nil {
			return err
		}
		line = line[:0]
	}
	_, _ = out.Write(append(line, suffix...)) // Flush returns the error
	return out.Flush()
}

func jsonString(text string) []byte {
	encoded, _ := json.Marshal(text) // a string always encodes
	return plaintext.EscapeJSON(encoded)
}

// textOf returns bytes as text, or in base64 if CSV has them so.
func textOf(cell []byte) string {
	if escaped := recordfmt.Cell(cell); strings.HasPrefix(escaped, "base64:") {
		return escaped
	}
	return string(cell)
}

// SendCells calls send with the rows, about PieceBytes at a time. They are borrowed until send
// returns.
func (r *Result) SendCells(send func([][]*string) error) error {
	var piece [][]*string
	size := 0
	for cells := range r.rows() {
		row, texts := make([]*string, len(cells)), make([]string, len(cells))
		for i, cell := range cells {
			switch {
			case cell == nil:
				continue
			case r.Columns[i].Type == summaryfmt.Text:
				texts[i] = textOf(cell)
			default:
				texts[i] = string(cell)
			}
			row[i], size = &texts[i], size+len(texts[i])+len(`"",`)
		}
		piece = append(piece, row)
		if size < PieceBytes {
			continue
		}
		if err := send(piece); err != nil {
			return err
		}
		piece, size = piece[:0], 0
	}
	if len(piece) == 0 {
		return nil
	}
	return send(piece)
}
