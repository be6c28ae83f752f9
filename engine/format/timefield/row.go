package timefield

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// In seconds since 1970: the years 1 to 9999, and the years 1973 to 2262, in which the magnitude of
// a number shows its unit.
const (
	secondsMin, secondsMax           = -62135596800, 253402300799
	usualSecondsMin, usualSecondsMax = 1e8, math.MaxInt64 / 1_000_000_000
)

// Kind is what the type of a field holds.
type Kind int

// The kinds of time types.
const (
	Instant   Kind = iota // a point in time
	LocalTime             // a date and a time of day, without a zone
	Date
	TimeOfDay
)

// Target describes the type of a field.
type Target struct {
	Kind Kind
	// Unit is what a number counts in that type, or 0 if the type takes no numbers.
	Unit time.Duration
}

// Row reads the fields of one record whose types in a schema are dates or times. It reads them like
// the record's timestamp, but keeps every digit, and also takes times before 1970.
type Row struct {
	Parser *Parser
	// Names are the fields that have given the record its timestamp, if any. Text is their joined
	// values, and Stamp is that timestamp.
	Names []string
	Text  string
	Stamp Time
}

// Read converts the text of a field, or of a JSON number. name is the top-level field that has it.
// Except for an Instant, the result has the clock's reading in UTC. A TimeOfDay is on 1970-01-01.
// Read returns false for a number that already counts in the target's unit.
func (r *Row) Read(name, text string, target Target) (_ time.Time, found bool, err error) {
	var at exact
	stamps := slices.Contains(r.Names, name)
	switch text = strings.TrimSpace(text); {
	case stamps:
		text = strings.TrimSpace(r.Text)
		at, err = r.Parser.parseExact(text)
	case target.Kind == TimeOfDay:
		return r.readTimeOfDay(text)
	default:
		at, err = r.parseOther(text)
		if target.Unit > 0 && r.countsUnits(text, target.Unit, at, err) {
			return time.Time{}, false, nil
		}
	}
	if err == nil && target.Kind == Instant {
		at.Time, err = r.instant(at, stamps)
	} else if err == nil {
		at.Time, err = r.reading(at, target.Kind, stamps && len(r.Names) > 1)
	}
	if err != nil {
		return time.Time{}, false, fmt.Errorf("%.60q %w", text, err)
	}
	return at.Time, true, nil
}

// parseOther parses a field that does not give the timestamp, and may thus have another spelling.
// After a pattern has failed, only ISO 8601 is safe: 01.02.2026 might be read in the wrong order.
func (r *Row) parseOther(text string) (exact, error) {
	p := r.Parser
	at, err := p.parseExact(text)
	isISO := digitsAt(text) == 4 && strings.HasPrefix(text[4:], "-")
	if err != nil && (isISO || p.takesNumbers() && !isNumber(text)) {
		return (&Parser{zone: p.zone, prefix: p.prefix}).parseExact(text)
	}
	return at, err
}

func (p *Parser) takesNumbers() bool { return p.unit != "" || p.serial }

// countsUnits reports whether text is an integer in its field's own unit, given how the parser has
// read it. A numeric format has precedence, and otherwise that unit has. The other one applies if
// only it gives a time from 1973 on.
func (r *Row) countsUnits(text string, unit time.Duration, parsed exact, failure error) bool {
	n, err := strconv.ParseInt(text, 10, 64)
	seconds := float64(n) * unit.Seconds()
	plausible := seconds >= usualSecondsMin && seconds <= secondsMax
	switch {
	case err != nil:
		return false
	case failure != nil:
		return plausible || !r.Parser.takesNumbers()
	case parsed.local: // a spreadsheet's days, or a date without separators
		return false
	case r.Parser.takesNumbers():
		return plausible && parsed.Unix() < usualSecondsMin
	}
	return plausible || parsed.Unix() > usualSecondsMax
}

func (r *Row) readTimeOfDay(text string) (time.Time, bool, error) {
	days, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil:
		at, err := ParseTimeOfDay(text)
		return at, err == nil, err
	case r.Parser.serial && 0 < days && days < 1:
		const dayMillis = 86_400_000
		return time.UnixMilli(min(int64(math.Round(days*dayMillis)), dayMillis-1)).UTC(), true, nil
	case r.Parser.unit != "":
		// A number beyond the day counts in the type's own unit, as in countsUnits.
		if at, err := r.Parser.parseUnix(text); err == nil && at.Unix() >= 0 && at.UnixMilli() < dayMillis {
			return at.Time, true, nil
		}
	}
	return time.Time{}, false, nil
}

// instant resolves a local time. One that occurs twice must be that of the record's timestamp.
func (r *Row) instant(at exact, stamps bool) (time.Time, error) {
	p := r.Parser
	if !at.local {
		return at.Time, nil
	}
	if !p.zoned && !stamps && !r.Stamp.Local {
		return time.Time{}, fmt.Errorf("has no offset; set %szone to a name such as Europe/Berlin, or to UTC", p.prefix)
	}
	t, err := p.resolve(civil{
		year: at.Year(), month: int(at.Month()), day: at.Day(),
		hour: at.Hour(), minute: at.Minute(), second: at.Second(), milli: at.Nanosecond() / 1e6,
	})
	if twice, ok := errors.AsType[*RepeatedError](err); ok && (r.Stamp.Millis == twice.Earlier || r.Stamp.Millis == twice.Later) {
		t, err = r.Stamp, nil
	}
	return time.UnixMilli(t.Millis).Add(time.Duration(at.Nanosecond() % 1e6)), err
}

// reading returns what the zone's clock shows, or without a zone what the text states. Only if
// several fields share the time may one of them hold a part of it.
func (r *Row) reading(at exact, kind Kind, shared bool) (time.Time, error) {
	if !at.local && r.Parser.zoned {
		at.Time = at.In(r.Parser.zone)
	}
	_, offset := at.Zone()
	clock := at.UTC().Add(time.Duration(offset) * time.Second)
	date := time.Date(clock.Year(), clock.Month(), clock.Day(), 0, 0, 0, 0, time.UTC)
	switch {
	case kind == LocalTime:
		return clock, nil
	case kind == Date && (shared || clock.Equal(date)):
		return date, nil
	case kind == Date:
		return date, fmt.Errorf("has the time of day %s, which a date cannot hold; use a timestamp type", clock.Format("15:04:05.999999999"))
	case shared:
		return time.Unix(0, int64(clock.Sub(date))).UTC(), nil
	}
	return date, errors.New("has a date, which a time of day cannot hold; use a timestamp type")
}
