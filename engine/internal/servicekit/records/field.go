package records

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

// Field is the path of a field in a JSON value.
type Field struct {
	name string
	path string // in gjson's syntax; empty for the value itself
}

// ParseField parses a path such as "sensors.0.temperature": object keys and array indexes, separated
// by dots. A backslash escapes a dot or a backslash in a key. The empty path is the value itself.
func ParseField(path string) (Field, error) {
	var out strings.Builder
	escaped, depth := false, 0
	for _, c := range []byte(path) {
		switch {
		case c == '\\' && !escaped:
			escaped = true
			continue
		case c == '.' && !escaped:
			depth++
		case c < 0x80 && (c < '0' || c > '9'): // all else is literal, whatever it means to gjson
			out.WriteByte('\\')
		}
		out.WriteByte(c)
		escaped = false
	}
	if escaped || depth >= 32 || strings.HasPrefix(path, ".") {
		return Field{}, errors.New(`want up to 32 keys or array indexes separated by dots, such as sensors.0.temperature; write a dot in a key as \. and a backslash as \\`)
	}
	return Field{path, out.String()}, nil
}

// ParseFields parses paths that are separated by commas. A backslash escapes a comma in a key.
func ParseFields(list string) (fields []Field, _ error) {
	for start, i := 0, 0; list != "" && i <= len(list); i++ {
		if i+1 < len(list) && list[i] == '\\' {
			i++
		} else if i == len(list) || list[i] == ',' {
			f, err := ParseField(list[start:i])
			if err != nil {
				return nil, err
			}
			fields, start = append(fields, f), i+1
		}
	}
	return fields, nil
}

// text returns the field's value: a string without its quotes, and anything else as it is written,
// so that a number keeps every digit. It returns "" for a missing field and for null.
func (f Field) text(value []byte) string {
	value = bytes.TrimPrefix(value, []byte("\ufeff"))
	if f.path == "" {
		return string(bytes.Trim(value, "\" \t\r\n"))
	}
	switch found := gjson.GetBytes(value, f.path); found.Type {
	case gjson.String:
		return found.Str
	case gjson.Null:
		return ""
	default:
		return found.Raw
	}
}

// number returns the field's value as a number. A string that holds a number counts, and so do true
// (1) and false (0), because devices send all of these.
func (f Field) number(value []byte) (float64, bool) {
	text := strings.TrimSpace(f.text(value))
	switch {
	case text == "true":
		return 1, true
	case text == "false":
		return 0, true
	case text == "" || len(text) > 400:
		return 0, false
	}
	v, err := strconv.ParseFloat(text, 64)
	return v, err == nil && !math.IsNaN(v) && !math.IsInf(v, 0)
}
