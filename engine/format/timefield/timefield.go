// Package timefield parses the time that a record states in one of its fields. `cairn produce` and
// the steps of transforms share it, so that a value means the same to both.
//
// Without a format, a Parser accepts the spellings that have one meaning, and refuses the others
// with an error that names the option to set. It never guesses the order of day and month, the unit
// of a small number, or the offset of a local time that a clock change repeats or skips.
//
// A Grid divides time into the hours, shifts or days of a time zone, for summaries and window steps.
//
// The package reads no clock and starts no goroutine. It contains the IANA time zone database, for
// machines that have none.
package timefield

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	// MillisEnd is the start of the year 9999. Valid times are from 0 up to, but not including, it.
	MillisEnd = 253370764800000
	// textBytesMax is the maximum size of a time, and of a format.
	textBytesMax = 100
)

// ErrDateOrder matches the error for a date such as 01/02/2026, whose spelling does not show the
// order of its parts. 14/03/2026 gets it too, or a source would work only after the 12th of a month.
var ErrDateOrder = errors.New("does not show the order of day, month and year")

var errLong = fmt.Errorf("is longer than the %d bytes that a time may have", textBytesMax)

// Options say how to read times. The zero value recognizes the spelling, and assumes UTC.
type Options struct {
	// Format is one of these:
	//
	//   - "" or "auto": recognize the spelling.
	//   - "dmy", "mdy" or "ymd": the same, with that order for a date that does not begin with a
	//     four-digit year.
	//   - "s", "ms", "us" or "ns": a Unix time in that unit.
	//   - "excel": a spreadsheet's serial number, in days since 1899-12-30.
	//   - A pattern of strftime(3), such as "%d.%m.%Y %H:%M". %f is the fraction of a second.
	Format string
	// Zone applies to times that state no offset. Nil is UTC.
	Zone *time.Location
	// Prefix precedes "format" and "zone" where an error names these options, as in "--time-".
	Prefix string
}

// Parser parses times. It is immutable.
type Parser struct {
	zone   *time.Location
	zoned  bool // Options.Zone is set
	prefix string
	// At most one of these is set.
	order, unit, pattern string
	serial               bool
}

// Time is a point in time.
type Time struct {
	// Millis is in milliseconds since 1970, rounded down.
	Millis int64
	// Local means that the text had no offset, so that the result depends on Options.Zone.
	Local bool
}

// New returns a parser, or an error if the format is invalid. The error does not name the option.
func New(o Options) (*Parser, error) {
	p := &Parser{zone: cmp.Or(o.Zone, time.UTC), zoned: o.Zone != nil, prefix: o.Prefix}
	var err error
	switch name := strings.ToLower(strings.TrimSpace(o.Format)); name {
	case "", "auto":
	case "dmy", "mdy", "ymd":
		p.order = name
	case "s", "ms", "us", "ns":
		p.unit = name
	case "excel":
		p.serial = true
	default:
		if o.Format == "%s" {
			p.unit = "s"
		} else if p.pattern, err = expandPattern(o.Format); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Parse parses the text of a field, or of a JSON number. An error quotes the text. For a local time
// that occurs twice, the error is a *RepeatedError.
func (p *Parser) Parse(text string) (t Time, err error) {
	text = strings.TrimSpace(text)
	if t, err = p.parse(text); err == nil && (t.Millis < 0 || t.Millis >= MillisEnd) {
		err = errors.New("is not in the years 1970 to 9998")
	}
	if err != nil {
		return Time{}, fmt.Errorf("%.60q %w", text, err)
	}
	return t, nil
}

// parseRFC3339 is a fast path for the most common spelling.
func parseRFC3339(text string) (Time, bool) {
	if n := len(text); n < len("2006-01-02T15:04:05Z") || text[10] != 'T' || text[n-1] != 'Z' && text[n-6] != '+' && text[n-6] != '-' {
		return Time{}, false
	}
	t, err := time.Parse(time.RFC3339, text)
	return Time{Millis: t.UnixMilli()}, err == nil
}

func (p *Parser) parse(text string) (Time, error) {
	switch {
	case len(text) > textBytesMax:
		return Time{}, errLong
	case p.pattern != "", p.serial:
	case p.unit != "":
		millis, ok := Unix(text, p.unit)
		if !ok {
			return Time{}, fmt.Errorf("is not a number, but %sformat is %s", p.prefix, p.unit)
		}
		return Time{Millis: millis}, nil
	case isNumber(text) && !IsCompactDate(text):
		millis, ok := Unix(text, "")
		if !ok {
			return Time{}, fmt.Errorf("is a number whose unit is unclear; set %sformat to s, ms, us or ns since 1970, or to excel for a spreadsheet's days", p.prefix)
		}
		return Time{Millis: millis}, nil
	default:
		if t, ok := parseRFC3339(text); ok {
			return t, nil
		}
	}
	c, err := p.parseCivil(text)
	if err != nil {
		return Time{}, err
	}
	return p.resolve(c)
}

// parseCivil parses a time that is not a Unix time.
func (p *Parser) parseCivil(text string) (c civil, _ error) {
	switch {
	case p.serial:
		return serialDate(text)
	case p.pattern == "":
		return p.recognize(text)
	case !c.match(p.pattern, text):
		return c, fmt.Errorf("does not match %sformat %q", p.prefix, p.pattern)
	}
	return c, nil
}
