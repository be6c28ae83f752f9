// Package selection is the one parser of the ways in which users select records: positions, times,
// zones, keys and conditions. Commands, HTTP routes and transforms share it. It is pure.
package selection

import (
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/quantity"
)

// The forms that Parse accepts, for help texts and errors.
const (
	TimeForms     = "a date, a time such as '2026-03-14 08:00' or 2026-03-14T08:00:00Z, an age such as 2h or 7d, or @ and a Unix time"
	PositionForms = "start, end, an offset, " + TimeForms
)

// Kind is the form of a Position.
type Kind int

// The kinds.
const (
	AtStart Kind = iota
	AtEnd
	AtOffset
	AtTime // the first record whose timestamp is not before the time
)

// Position is a place in a partition, or a bound of a period.
type Position struct {
	Kind   Kind
	Offset int64
	// Millis counts from the epoch. It is never negative, because Kafka gives such times other meanings.
	Millis int64
	// Bare means that the offset was just a number. HTTP routes take that for milliseconds.
	Bare bool
}

// Parse parses one of the PositionForms. Ages count from now, and a time without an offset is in
// the zone of now. An offset can also be written as offset:N.
func Parse(text string, now time.Time) (_ Position, ok bool) {
	switch strings.ToLower(text) {
	case "start", "earliest", "beginning", "oldest":
		return Position{Kind: AtStart}, true
	case "end", "latest", "newest":
		return Position{Kind: AtEnd}, true
	}
	digits, explicit := strings.CutPrefix(text, "offset:")
	if offset, err := strconv.ParseUint(digits, 10, 63); err == nil {
		return Position{Kind: AtOffset, Offset: int64(offset), Bare: !explicit}, true
	}
	t, err := quantity.Time(text, now)
	return Position{Kind: AtTime, Millis: max(t.UnixMilli(), 0)}, err == nil
}

// Time returns the position in milliseconds since the epoch, if it is a time.
func (p Position) Time() (millis int64, ok bool) { return p.Millis, p.Kind == AtTime }

// AsTime returns the spelling of the time that a bare number resembles, or "". That is a Unix time in
// any unit, or a date without separators, from 2010 to a year after now. The range leaves out the
// numbers that scripts use for "beyond the end", such as 1000000000 and 2147483647.
func (p Position) AsTime(now time.Time) string {
	if !p.Bare {
		return ""
	}
	recent := func(t time.Time) bool { return t.Year() >= 2010 && t.Before(now.AddDate(1, 0, 0)) }
	digits := strconv.FormatInt(p.Offset, 10)
	if n := len(digits); n >= 10 && n%3 == 1 {
		if seconds, _ := strconv.ParseInt(digits[:10], 10, 64); recent(time.Unix(seconds, 0)) {
			return "@" + digits[:min(n, 13)]
		}
	}
	for _, layouts := range [][2]string{{"20060102", time.DateOnly}, {"2006010215", "2006-01-02T15:04"}, {"200601021504", "2006-01-02T15:04"}, {"20060102150405", "2006-01-02T15:04:05"}} {
		if t, err := time.Parse(layouts[0], digits); err == nil && len(digits) == len(layouts[0]) && recent(t) {
			return t.Format(layouts[1])
		}
	}
	return ""
}
