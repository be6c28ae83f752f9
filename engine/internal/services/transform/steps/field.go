package steps

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"cairn/engine/limits"
)

// timeMax is the start of the year 9999. Times before it and their windows can be written in RFC 3339.
const timeMax = 253370764800000

// field is the path of a field in a JSON value, written as in the HTTP API's plots.
type field struct {
	text  string // as written, without a leading dot; "" is the value itself
	query string // in gjson's syntax
	name  string // the keys joined by "_"
}

// parseField parses keys and array indexes separated by dots. A backslash escapes the next character.
// A leading dot is allowed, as in jq.
func parseField(text string) (*field, bool) {
	f := &field{text: strings.TrimPrefix(strings.TrimSpace(text), ".")}
	var query, name []byte
	escaped, empty, valid := false, true, len(f.text) <= 256
	for _, c := range []byte(f.text) {
		switch {
		case c == '\\' && !escaped:
			escaped = true
			continue
		case c == '.' && !escaped:
			query, name, valid, empty = append(query, c), append(name, '_'), valid && !empty, true
			continue
		case c < 0x80 && c != '_' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z'):
			query = append(query, '\\')
		}
		query, name, escaped, empty = append(query, c), append(name, c), false, false
	}
	if f.query, f.name = string(query), string(name); f.text == "" {
		f.name, empty = "value", false
	}
	return f, valid && !escaped && !empty
}

// String returns the path, or "" for no field.
func (f *field) String() string {
	if f == nil {
		return ""
	}
	return "." + f.text
}

// in returns the field's value, which has the type Null if it is missing.
func (f *field) in(d document) gjson.Result {
	if f.text == "" {
		return gjson.Parse(d.text)
	}
	if d.text[0] != '{' && d.text[0] != '[' { // gjson would search inside a string
		return gjson.Result{}
	}
	return gjson.Get(d.text, f.query)
}

func (f *field) errNot(what string, r gjson.Result) error {
	if r.Type == gjson.Null {
		return fmt.Errorf("field %s is missing or null", f)
	}
	return fmt.Errorf("field %s is not %s: %.80s", f, what, r.Raw)
}

// numberOf converts a value to a finite number. A string that holds a number counts, and so do true
// (1) and false (0), because devices send all of these.
func numberOf(r gjson.Result) (float64, bool) {
	switch r.Type {
	case gjson.Number:
		return r.Num, math.Abs(r.Num) < math.MaxFloat64 // jq writes an infinity as that number
	case gjson.True:
		return 1, true
	case gjson.False:
		return 0, true
	case gjson.String:
		n, err := strconv.ParseFloat(strings.TrimSpace(r.Str), 64)
		return n, err == nil && !math.IsNaN(n) && !math.IsInf(n, 0)
	}
	return 0, false
}

// isBlank reports whether a value that numberOf refuses stands for no measurement: null, an empty
// cell of a CSV file, NaN or an infinity.
func isBlank(r gjson.Result) bool {
	_, isWord := nonFinite(strings.TrimSpace(r.Str))
	return isWord || r.Type == gjson.Null || r.Type == gjson.Number || r.Raw == `""`
}

func (f *field) number(d document) (float64, error) {
	r := f.in(d)
	if n, ok := numberOf(r); ok {
		return n, nil
	}
	return 0, f.errNot("a number", r)
}

// time returns the field as milliseconds since 1970. unit is that of a number, or "auto".
func (f *field) time(d document, unit string) (int64, error) {
	r := f.in(d)
	if r.Type == gjson.String {
		if t, ok := parseTime(r.Str); ok {
			return t, nil
		}
	}
	n, ok := numberOf(r)
	if !ok || r.Type == gjson.True || r.Type == gjson.False {
		return 0, f.errNot("a time such as 2026-03-14T08:00:00Z or a number since 1970", r)
	}
	if unit == "auto" { // from 1973 to 5138, the magnitude tells the unit
		if n < 1e8 {
			return 0, fmt.Errorf("field %s is %.80s, whose unit is unclear: set time_unit", f, r.Raw)
		}
		unit = [...]string{"s", "ms", "us", "ns"}[min((int(math.Log10(n))-8)/3, 3)]
	}
	whole := int64(max(min(n, 9e18), -1))
	if exact, err := strconv.ParseInt(strings.Trim(r.Raw, `"`), 10, 64); err == nil && exact >= 0 {
		whole = exact // a float64 does not hold nanoseconds
	}
	switch unit {
	case "s":
		return int64(max(min(math.Floor(math.Round(n*1e6)/1e3), timeMax), -1)), nil
	case "us":
		return floorTo(whole, 1e3) / 1e3, nil
	case "ns":
		return floorTo(whole, 1e6) / 1e6, nil
	}
	return whole, nil
}

// parseTime parses RFC 3339, also with a space for the T. A time without a zone is in UTC.
func parseTime(text string) (int64, bool) {
	if len(text) < 10 || len(text) > 40 || text[4] != '-' {
		return 0, false
	}
	text = strings.Replace(text, " ", "T", 1)
	for _, layout := range [...]string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return t.UnixMilli(), true
		}
	}
	return 0, false
}

// floorTo rounds t down to a multiple of unit.
func floorTo(t, unit int64) int64 { return t - (t%unit+unit)%unit }

// keyOf returns the key under which a step keeps an item's state: a field, or else the record's key.
func keyOf(it *item, f *field) ([]byte, error) {
	key := it.Key
	if f != nil {
		d, err := it.json()
		if err != nil {
			return nil, err
		}
		switch r := f.in(d); r.Type {
		case gjson.Null, gjson.JSON:
			return nil, f.errNot("a string or a number", r)
		case gjson.String:
			key = []byte(r.Str)
		default:
			key = []byte(r.Raw)
		}
	}
	if len(key) > limits.StepKeyBytesMax {
		return nil, fmt.Errorf("the key has %d bytes, and at most %d are allowed", len(key), limits.StepKeyBytesMax)
	}
	return key, nil
}
