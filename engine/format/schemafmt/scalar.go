package schemafmt

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"

	"cairn/engine/format/timefield"
)

// scalars converts JSON values to the scalar types of a schema.
type scalars struct {
	// cells means that the values come from a table, which has no types. Text, numbers and booleans
	// then convert to each other.
	cells bool
	// The next four are those of Input. column is the top-level field of the value.
	noEmptyCells bool
	defaults     bool
	rounded      func(number, result string)
	times        *timefield.Row
	column       string
}

func (s scalars) hasEmptyCells() bool { return s.cells && !s.noEmptyCells }

// absent reports whether a value stands for no value.
func (s scalars) absent(value any) bool { return value == nil || s.hasEmptyCells() && value == "" }

func (s scalars) text(value any) (string, error) {
	if text, ok := value.(string); ok {
		return text, nil
	}
	if text, ok := cellText(value); ok && s.cells && (value != nil || s.hasEmptyCells()) {
		return text, nil
	}
	return "", mismatch(value, "a string")
}

func (s scalars) bytes(value any) ([]byte, error) {
	if text, err := s.text(value); err == nil {
		if data, err := base64.StdEncoding.DecodeString(text); err == nil {
			return data, nil
		}
	}
	return nil, mismatch(value, "bytes in base64")
}

func (s scalars) boolean(value any) (bool, error) {
	_, exact := value.(bool)
	if truth, ok := cellBool(value); ok && (exact || s.cells) {
		return truth, nil
	}
	return false, mismatch(value, "true or false")
}

// number returns the text of a number that has passed checkNumber.
func (s scalars) number(value any) (string, bool) {
	if number, ok := value.(json.Number); ok || !s.cells {
		return string(number), ok
	}
	return cellNumber(value)
}

// wholeNumber returns the digits of an integer, also of 2.0 and 1e3, or else "".
func (s scalars) wholeNumber(value any) string {
	text, ok := s.number(value)
	if ok && !strings.ContainsAny(text, ".eE") {
		return text
	}
	if exact, ok := new(big.Rat).SetString(text); ok && exact.IsInt() {
		return exact.Num().String()
	}
	return ""
}

func (s scalars) signed(value any, bits int) (int64, error) {
	n, err := strconv.ParseInt(s.wholeNumber(value), 10, bits)
	if err != nil {
		return 0, mismatch(value, fmt.Sprintf("an integer of %d bits", bits))
	}
	return n, nil
}

func (s scalars) unsigned(value any, bits int) (uint64, error) {
	n, err := strconv.ParseUint(s.wholeNumber(value), 10, bits)
	if err != nil {
		return 0, mismatch(value, fmt.Sprintf("an unsigned integer of %d bits", bits))
	}
	return n, nil
}

// float rounds a fraction to the nearest number of the type. It refuses to change a whole number,
// which is more likely a count or an ID than a measurement, and to turn a small number into 0.
func (s scalars) float(value any, bits int) (float64, error) {
	text, _ := s.number(value)
	if name, _ := value.(string); name == "NaN" || name == "Infinity" || name == "-Infinity" {
		text = name
	}
	f, err := strconv.ParseFloat(text, bits)
	switch {
	case err != nil:
		return 0, mismatch(value, fmt.Sprintf("a floating-point number of %d bits", bits))
	case math.IsNaN(f):
		return math.Float64frombits(0x7ff8 << 48), nil // as in Java and C; Go's has another payload
	case !keepsNumber(text, f, bits):
		return 0, fmt.Errorf("%.40s would become %s as a floating-point number of %d bits", text, appendFloat(nil, f, bits), bits)
	case s.rounded != nil && (bits == 32 || len(text) > 15) && losesDigits(text, f): // a double holds 15 digits
		s.rounded(text, string(appendFloat(nil, f, bits)))
	}
	return f, nil
}

// losesDigits reports whether f differs from its text within the text's significant digits.
func losesDigits(text string, f float64) bool {
	significant := func(number string) string {
		significand, _, _ := strings.Cut(strings.ToLower(number), "e")
		return strings.Trim(strings.Replace(significand, ".", "", 1), "-0")
	}
	if len(text) <= 6 || math.IsInf(f, 0) { // every type holds six digits
		return false
	}
	digits := significant(text)
	return digits != significant(strconv.FormatFloat(f, 'e', len(digits)-1, 64))
}

// keepsNumber applies the rules of scalars.float to the result of parsing text.
func keepsNumber(text string, f float64, bits int) bool {
	if f == 0 {
		significand, _, _ := strings.Cut(strings.ToLower(text), "e")
		return strings.Trim(significand, "-0.") == ""
	}
	if math.Abs(f) < 1<<24 || math.IsInf(f, 0) || strings.ContainsAny(text, "eE") {
		return true
	}
	whole, fraction, _ := strings.Cut(text, ".")
	return strings.Trim(fraction, "0") != "" ||
		whole == strconv.FormatFloat(f, 'f', -1, bits) || whole == strconv.FormatFloat(f, 'f', 0, 64)
}

func cellText(value any) (string, bool) {
	switch value := value.(type) {
	case nil:
		return "", true
	case string:
		return value, true
	case json.Number:
		return string(value), true
	case bool:
		return strconv.FormatBool(value), true
	}
	return "", false
}

// cellNumber returns a cell as a JSON number, or "" and false. It allows leading zeros.
func cellNumber(value any) (string, bool) {
	text, _ := cellText(value)
	text = strings.TrimPrefix(strings.TrimSpace(text), "+")
	for len(text) > 1 && text[0] == '0' && '0' <= text[1] && text[1] <= '9' {
		text = text[1:]
	}
	if strings.IndexAny(text, "-0123456789") != 0 || !json.Valid([]byte(text)) || checkNumber(text) != nil {
		return "", false
	}
	return text, true
}

func cellBool(value any) (truth, ok bool) {
	text, _ := cellText(value)
	truth, err := strconv.ParseBool(text)
	return truth, err == nil
}

func mismatch(value any, expected string) error {
	found := "null"
	switch value := value.(type) {
	case string:
		found = fmt.Sprintf("%.40q", value)
	case json.Number, bool:
		found = fmt.Sprintf("%.40v", value)
	case []any:
		found = "an array"
	case map[string]any:
		found = "an object"
	}
	return fmt.Errorf("expected %s, but found %s", expected, found)
}

// fieldError is an error at a path within a record.
type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string { return fmt.Sprintf("field %.200q: %v", e.path, e.err) }
func (e *fieldError) Unwrap() error { return e.err }

// inField puts a name in front of the path of err, which may be nil.
func inField(name string, err error) error {
	if err == nil || err == errDeep || err == errLarge || err == errSteps {
		return err
	}
	if inner, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{name + "." + inner.path, inner.err}
	}
	return &fieldError{name, err}
}

// appendString appends a JSON string. Invalid UTF-8 becomes U+FFFD.
func appendString(out []byte, text string) []byte {
	out = append(out, '"')
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			out = append(out, '\\', byte(r))
		case r == '\n':
			out = append(out, '\\', 'n')
		case r < ' ' || 0x7f <= r && r <= 0x9f:
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = utf8.AppendRune(out, r)
		}
	}
	return append(out, '"')
}

func appendBase64(out, data []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(out, '"'), data), '"')
}

// appendFloat appends the shortest text that restores f. JSON has no numbers that are not finite.
func appendFloat(out []byte, f float64, bits int) []byte {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(out, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(out, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(out, `"-Infinity"`...)
	case size >= 1e21 || size != 0 && size < 1e-6:
		return strconv.AppendFloat(out, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(out, f, 'f', -1, bits)
}

// appendComma separates a member or item from the previous one, if there is one.
func appendComma(out []byte) []byte {
	if last := out[len(out)-1]; last == '{' || last == '[' {
		return out
	}
	return append(out, ',')
}

// appendName starts a member of an object.
func appendName(out []byte, name string) []byte {
	return append(appendString(appendComma(out), name), ':')
}
