package steps

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/itchyny/gojq"
	"github.com/tidwall/gjson"

	"cairn/engine/format/timefield"
)

// timeMax is the start of the year 9999. Times before it and their windows can be written in RFC 3339.
const timeMax = timefield.MillisEnd

// timeReader reads a time field as the settings time_unit, time_format and time_zone say.
type timeReader struct {
	unit, format, zone string
	hasUnit            bool // time_unit is set
	location           *time.Location
	parser             *timefield.Parser
}

// parseTimeReader refuses time_zone without a field, unless the zone has another use.
func parseTimeReader(s *settings, hasField, usesZone bool) timeReader {
	r := timeReader{unit: s.choice("time_unit", "auto", "s", "ms", "us", "ns"), format: s.text("time_format", ""), zone: s.text("time_zone", "")}
	r.hasUnit = s.text("time_unit", "") != ""
	o := timefield.Options{Format: r.format, Prefix: "time_"}
	var err error
	if r.zone != "" {
		if o.Zone, err = timefield.LoadZone(r.zone); err != nil {
			s.fail("time_zone", "%v", err)
		}
	}
	r.location = cmp.Or(o.Zone, time.UTC)
	if r.parser, err = timefield.New(o); err != nil {
		s.fail("time_format", "%v", err)
	}
	switch {
	case r.format != "" && r.unit != "auto":
		s.fail("time_format", "cannot be combined with time_unit")
	case hasField:
	case r.format != "" || (r.zone != "" && !usesZone):
		s.fail("time", "is missing: time_format and time_zone apply to the field that it names")
	}
	return r
}

// layout describes the settings that give stored state its meaning. Without a format and a zone, it
// is the same as in the releases that lack these settings.
func (r timeReader) layout() string {
	if r.format+r.zone == "" {
		return r.unit
	}
	return fmt.Sprintf("%s %q %q", r.unit, r.format, r.zone)
}

// read returns a field as milliseconds since 1970. The record's timestamp settles a local time that
// occurs twice, if the record was produced at about that time.
func (r timeReader) read(f *field, d document, timestamp int64) (int64, error) {
	value := f.in(d)
	text := value.Raw
	if value.Type == gjson.String {
		text = strings.TrimSpace(value.Str)
	} else if value.Type != gjson.Number {
		return 0, f.errNot("a time such as 2026-03-14T08:00:00Z or a number since 1970", value)
	}
	if r.format == "" && r.isUnixTime(text) {
		if t, ok := timefield.Unix(text, strings.TrimPrefix(r.unit, "auto")); ok {
			return t, nil
		}
		return 0, fmt.Errorf("field %s is %.80s, whose unit is unclear: set time_unit", f, value.Raw)
	}
	t, err := r.parse(text, timestamp)
	if err != nil {
		return 0, fmt.Errorf("field %s: %w", f, err)
	}
	return t, nil
}

// readResult is like read, for the result of a jq expression. Without time_unit and time_format, a
// number is milliseconds, as $time is.
func (r timeReader) readResult(value any, timestamp int64) (int64, error) {
	text, isText := value.(string)
	number, isNumber := gojq.ToFloat64(value)
	if isNumber && r.format == "" && !r.hasUnit && number >= 0 && number < timeMax {
		return int64(number), nil
	}
	if text = strings.TrimSpace(text); isNumber {
		text = string(encode(value))
	}
	switch {
	case r.format != "" && (isText || isNumber), isText && !isNumeric(text), r.hasUnit && r.isCompactDate(text):
		return r.parse(text, timestamp)
	case r.hasUnit:
		if t, ok := timefield.Unix(text, strings.TrimPrefix(r.unit, "auto")); ok && t >= 0 && t < timeMax {
			return t, nil
		}
		return 0, fmt.Errorf("%s is not a time since 1970 with time_unit %q", gojq.Preview(value), r.unit)
	}
	return 0, fmt.Errorf("%s is neither milliseconds since 1970 nor a time such as 2026-03-14T08:00:00Z", gojq.Preview(value))
}

func (r timeReader) parse(text string, timestamp int64) (int64, error) {
	t, err := r.parser.Parse(text)
	if twice, ok := errors.AsType[*timefield.RepeatedError](err); ok {
		if near, ok := twice.Near(timestamp); ok {
			return near, nil
		}
	}
	return t.Millis, err
}

func (r timeReader) isUnixTime(text string) bool { return isNumeric(text) && !r.isCompactDate(text) }

// isCompactDate reports whether a number such as 202603141000 is a date, as it is in an import.
func (r timeReader) isCompactDate(text string) bool {
	return r.unit == "auto" && timefield.IsCompactDate(text)
}

func isNumeric(text string) bool {
	if strings.Contains(text, ":") { // spares most times the allocation of an error
		return false
	}
	_, isWord := nonFinite(text)
	_, err := strconv.ParseFloat(text, 64)
	return err == nil && !isWord
}
