package recordfmt

import (
	"bufio"
	"encoding/base64"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	byteOrderMark = "\ufeff"
	base64Prefix  = "base64:"
)

// Table writes CSV for spreadsheets. No cell can be taken for a formula, and the bytes of each cell
// can be recovered:
//
//   - Null is an empty cell, and an empty text is a pair of quotes.
//   - Bytes that are not text become "base64:" and their base64 encoding. So does a text that looks
//     like the result.
//   - An apostrophe is put before a leading =, +, - or @, unless the cell is a number. If the text
//     already has apostrophes there, it gets one more.
//   - The same applies after a semicolon, a tab or a line break, and in a table with decimal commas
//     also after a comma. A spreadsheet that expects another delimiter splits lines at that one, and
//     then ignores the quotes of the cell.
type Table struct {
	w            *bufio.Writer // it keeps an error for EndRow and Flush
	decimalComma bool
	inRow        bool
}

// NewTable starts a table with a byte order mark, without which Excel does not read UTF-8. With
// decimalComma, semicolons separate the cells.
func NewTable(w io.Writer, decimalComma bool) *Table {
	t := &Table{w: bufio.NewWriter(w), decimalComma: decimalComma}
	_, _ = t.w.WriteString(byteOrderMark)
	return t
}

// Text adds a cell with any bytes. nil is null.
func (t *Table) Text(b []byte) {
	t.add(escapeCell(string(b), t.decimalComma), b != nil && len(b) == 0)
}

// Number adds a cell with a decimal number, such as -1.5e3. Other text is added as by Text.
func (t *Table) Number(text string) {
	switch {
	case !isNumber(text):
		t.Text([]byte(text))
	case t.decimalComma:
		t.add(strings.Replace(text, ".", ",", 1), false)
	default:
		t.add(text, false)
	}
}

// add quotes a cell as encoding/csv does, which cannot be made to quote an empty cell.
func (t *Table) add(cell string, quote bool) {
	special := ",\"\r\n"
	if t.decimalComma {
		special = ";\"\r\n"
	}
	if t.inRow {
		_ = t.w.WriteByte(special[0])
	}
	t.inRow = true
	if first, _ := utf8.DecodeRuneInString(cell); quote || unicode.IsSpace(first) || cell == `\.` || strings.ContainsAny(cell, special) {
		cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
	}
	_, _ = t.w.WriteString(cell)
}

// EndRow ends a row. It returns the first error of any write so far.
func (t *Table) EndRow() error {
	t.inRow = false
	return t.w.WriteByte('\n')
}

// Flush writes what is buffered.
func (t *Table) Flush() error { return t.w.Flush() }

// FormatTime returns a time in RFC 3339, with milliseconds. A nil zone is UTC.
func FormatTime(millis int64, zone *time.Location) string {
	t := time.UnixMilli(millis).UTC()
	if zone != nil {
		if _, offset := t.In(zone).Zone(); offset%60 == 0 { // RFC 3339 has no seconds in an offset
			t = t.In(zone)
		}
	}
	return t.Format("2006-01-02T15:04:05.000Z07:00")
}

// Cell returns the text of a cell in a Table with decimal points, before it is quoted.
func Cell(b []byte) string { return escapeCell(string(b), false) }

func escapeCell(text string, decimalComma bool) string {
	if _, encoded := decodeBase64(text); encoded || !isText(text) {
		return base64Prefix + base64.StdEncoding.EncodeToString([]byte(text))
	}
	return editFormulas(text, decimalComma, true)
}

// unescapeCell is the inverse of escapeCell.
func unescapeCell(cell string, decimalComma bool) string {
	if text, encoded := decodeBase64(cell); encoded {
		return text
	}
	return editFormulas(cell, decimalComma, false)
}

func isText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' })
}

// decodeBase64 decodes a cell if escapeCell can have encoded it. Other cells that start with the
// prefix, such as "base64:aGk=" for "hi", stand for themselves.
func decodeBase64(cell string) (text string, ok bool) {
	encoded, ok := strings.CutPrefix(cell, base64Prefix)
	if !ok {
		return "", false
	}
	b, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if err != nil || strings.ContainsAny(encoded, "\r\n") { // the decoder skips line breaks
		return "", false
	}
	if text = string(b); isText(text) {
		_, ok = decodeBase64(text)
	}
	return text, ok
}

// editFormulas adds or removes one apostrophe at each place where a formula could start.
func editFormulas(text string, decimalComma, add bool) string {
	separators := ";\t\r\n"
	if decimalComma {
		separators = ",;\t\r\n"
	}
	var out strings.Builder
	copied, starts := 0, true // a spreadsheet could start a cell here
	for i, r := range text {
		switch {
		case r > ';' && !starts: // spares most characters the search below
		case strings.ContainsRune(separators, r):
			starts = true
		case !starts || r == '"' || r == '\ufeff' || unicode.IsSpace(r):
		default:
			starts = false
			if !isFormula(strings.TrimLeft(text[i:], "'"), i == 0, separators) {
				continue
			}
			out.WriteString(text[copied:i])
			if copied = i; add {
				out.WriteByte('\'')
			} else if r == '\'' {
				copied++
			}
		}
	}
	if out.Len() == 0 {
		return text[copied:]
	}
	return out.String() + text[copied:]
}

// isFormula reports whether the rest of a cell, or the whole cell, starts like a formula.
func isFormula(rest string, whole bool, separators string) bool {
	first, size := utf8.DecodeRuneInString(rest)
	if !strings.ContainsRune("=+-@＝＋－＠", first) {
		return false
	} else if whole {
		return !isNumber(rest)
	}
	after := strings.TrimLeft(rest[size:], "0123456789.")
	endsCell := after == "" || strings.IndexByte(separators, after[0]) >= 0
	return !endsCell || !isNumber(rest[:len(rest)-len(after)])
}

// isNumber reports whether text is a decimal number, such as -1.5e3.
func isNumber(text string) bool {
	if strings.Trim(text, "0123456789.eE+-") != "" {
		return false
	}
	_, err := strconv.ParseFloat(text, 64)
	return err == nil
}
