package steps

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/quantity"
)

// settings reads the table of one step. It keeps the first error, and its getters then return values
// with which parsing can continue. Names ignore case, and "-" is "_".
type settings struct {
	values map[string]any
	known  []string // the names that were asked for
	err    error
}

func newSettings(table map[string]any) *settings {
	s := &settings{values: map[string]any{}}
	for _, written := range slices.Sorted(maps.Keys(table)) {
		name := strings.ReplaceAll(strings.ToLower(written), "-", "_")
		if s.values[name] != nil {
			s.fail(name, "is set twice")
		}
		s.values[name] = table[written]
	}
	return s
}

func (s *settings) fail(name, format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf("%.80s %s", name, shorten(fmt.Sprintf(format, args...)))
	}
}

// finish returns the first error. An unknown name comes first, since it may explain a missing one.
func (s *settings) finish() error {
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if !slices.Contains(s.known, name) {
			return fmt.Errorf("unknown setting %.80q: this type has %s", name, strings.Join(s.known[1:], ", "))
		}
	}
	return s.err
}

func (s *settings) get(name string) any {
	if !slices.Contains(s.known, name) {
		s.known = append(s.known, name)
	}
	return s.values[name]
}

func (s *settings) require(names ...string) {
	for _, name := range names {
		if value := s.get(name); value == nil || value == "" {
			s.fail(name, "is missing")
		}
	}
}

func (s *settings) text(name, otherwise string) string {
	switch value := s.get(name).(type) {
	case nil:
	case string:
		if value != "" {
			return value
		}
	default:
		s.fail(name, "must be a string in quotes, not %v", value)
	}
	return otherwise
}

// choice returns one of the options. The first is the default.
func (s *settings) choice(name string, options ...string) string {
	value := s.text(name, options[0])
	for _, option := range options {
		if strings.EqualFold(strings.TrimSpace(value), option) {
			return option
		}
	}
	s.fail(name, "must be one of %s, not %.80q", strings.Join(options, ", "), value)
	return options[0]
}

// list returns a list of strings. One string is a list of one.
func (s *settings) list(name string, lengthMax int) (list []string) {
	values, ok := s.get(name).([]any)
	if !ok && s.get(name) != nil {
		if text, _ := s.get(name).(string); strings.Contains(text, ",") {
			s.fail(name, `must be a list such as ["a", "b"], not one string with commas`)
		}
		values = []any{s.get(name)}
	}
	if len(values) > lengthMax {
		s.fail(name, "has %d entries, and at most %d are allowed", len(values), lengthMax)
		return nil
	}
	for _, value := range values {
		text, _ := value.(string)
		if text == "" {
			s.fail(name, `must be a list of names such as ["a", "b"]`)
			return nil
		}
		list = append(list, text)
	}
	return list
}

func (s *settings) number(name string, otherwise, low, high float64) float64 {
	if s.get(name) == nil {
		return otherwise
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(fmt.Sprint(s.get(name))), 64)
	if err != nil || math.IsNaN(n) || n < low || n > high {
		s.fail(name, "must be a number from %.0f to %.0f, not %v", low, high, s.get(name))
		return otherwise
	}
	return n
}

func (s *settings) integer(name string, otherwise, low, high int) int {
	n := s.number(name, float64(otherwise), float64(low), float64(high))
	if n != math.Trunc(n) {
		s.fail(name, "must be a whole number, not %v", n)
	}
	return int(n)
}

// duration returns milliseconds.
func (s *settings) duration(name string, otherwise, low int64) int64 {
	const high = 366 * 24 * time.Hour
	if s.get(name) == nil {
		return otherwise
	}
	text := strings.ReplaceAll(fmt.Sprint(s.get(name)), " ", "")
	d, err := quantity.Duration(text)
	if err != nil || d%time.Millisecond != 0 || d.Milliseconds() < low || d > high {
		s.fail(name, `must be a duration from %dms to 366d with its unit, such as "500ms", "30s", "5m" or "1d", not %v`, low, s.get(name))
		return max(otherwise, low)
	}
	return d.Milliseconds()
}

// field returns the path of a field, or nil.
func (s *settings) field(name string) *field {
	if text := s.text(name, ""); text != "" {
		return s.parseField(name, text)
	}
	return nil
}

func (s *settings) fields(name string, lengthMax int) (fields []*field) {
	for _, text := range s.list(name, lengthMax) {
		fields = append(fields, s.parseField(name, text))
	}
	return fields
}

func (s *settings) parseField(name, text string) *field {
	f, ok := parseField(text)
	if !ok {
		s.fail(name, `must be keys or array indexes separated by dots, such as sensors.0.temperature, not %.80q`, text)
	}
	return f
}

// into returns the name of the field that a step adds.
func (s *settings) into(otherwise string) string {
	name := strings.TrimPrefix(s.text("into", otherwise), ".")
	if name == "" || len(name) > 100 || strings.ContainsAny(name, `.\`) {
		s.fail("into", "must be the name of a top-level field, of at most 100 bytes and without dots, not %.80q", name)
	}
	return name
}

// validName reports whether a name is valid for a topic or a model.
func validName(name string) bool {
	return len(name) <= 249 && name != "." && name != ".." && !strings.ContainsFunc(name, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != '-'
	})
}
