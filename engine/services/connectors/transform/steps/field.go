package steps

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"cairn/engine/base/limits"
)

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
