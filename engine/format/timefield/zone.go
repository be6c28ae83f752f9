package timefield

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // the disk images and the container image have no zone files
)

// LoadZone returns the zone with an IANA name such as Europe/Berlin, or a fixed offset such as
// +01:00 or UTC-5, which is behind UTC. The machine's own zone has no name here, because the nodes
// of a cluster could disagree about it.
func LoadZone(name string) (*time.Location, error) {
	name = strings.TrimSpace(name)
	s, c := scanner{name}, civil{}
	if s.offset(&c) && s.rest == "" {
		if c.offset == 0 {
			return time.UTC, nil
		}
		return time.FixedZone("UTC"+formatOffset(c.offset), c.offset), nil
	}
	if name != "" && len(name) <= textBytesMax && !strings.HasPrefix(strings.ToLower(name), "local") {
		if zone, err := time.LoadLocation(name); err == nil {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("%.60q is not a time zone; use a name such as Europe/Berlin (case-sensitive), UTC, or an offset such as +01:00", name)
}

func formatOffset(seconds int) string {
	return time.Unix(0, 0).In(time.FixedZone("", seconds)).Format("-07:00")
}

// RepeatedError is the error for a local time that occurs twice, because the clocks were set back.
type RepeatedError struct {
	// Earlier and Later are the two meanings, in milliseconds since 1970.
	Earlier, Later int64

	zone   *time.Location
	prefix string
}

func (e *RepeatedError) Error() string {
	offset := func(millis int64) string { return time.UnixMilli(millis).In(e.zone).Format("-07:00") }
	return fmt.Sprintf("occurs twice in %s, where the clocks were set back; add the offset to the value, or, if the device's clock does not change, set %szone to %s or %s",
		e.zone, e.prefix, offset(e.Later), offset(e.Earlier))
}

// Near returns the meaning that is close to another time, such as that of the previous record: within
// a third of the clock change, which is usually 20 minutes. It returns false if neither is.
func (e *RepeatedError) Near(millis int64) (int64, bool) {
	tolerance := (e.Later - e.Earlier) / 3
	for _, t := range [...]int64{e.Earlier, e.Later} {
		if t-tolerance <= millis && millis <= t+tolerance {
			return t, true
		}
	}
	return 0, false
}

// civil is a time as it is written. Its parts are not validated.
type civil struct {
	year, month, day            int
	hour, minute, second, milli int
	nano                        int  // within the millisecond; -1 if there are further digits
	half                        byte // 'a' or 'p' with a 12-hour clock

	offset       int // seconds east of UTC
	hasOffset    bool
	abbreviation string // of a zone, such as CET
}

// wall returns the seconds since 1970 that the time would have in UTC.
func (c *civil) wall() (int64, error) {
	hour := c.hour
	if c.half != 0 {
		if hour %= 12; c.half == 'p' {
			hour += 12
		}
	}
	date := time.Date(c.year, time.Month(c.month), c.day, 0, 0, 0, 0, time.UTC)
	switch {
	case c.month < 1 || c.month > 12 || date.Day() != c.day || c.day > 31:
		return 0, fmt.Errorf("is not a valid date: there is no day %d in month %d of %d", c.day, c.month, c.year)
	case c.half != 0 && c.hour > 12, c.minute > 59,
		hour > 24, hour == 24 && c.minute+c.second+c.milli > 0, // data loggers end a day with 24:00
		c.second > 60, c.second == 60 && c.minute != 59: // a leap second
		return 0, errors.New("has an invalid time of day")
	}
	return date.Unix() + int64(hour*3600+c.minute*60+c.second), nil
}

// resolve finds the point in time at which the zone's clocks showed c.
func (p *Parser) resolve(c civil) (Time, error) {
	wall, err := c.wall()
	if err != nil {
		return Time{}, err
	}
	at := func(offset int) int64 { return (wall-int64(offset))*1000 + int64(c.milli) }
	if c.hasOffset || p.zone == time.UTC && c.abbreviation == "" {
		return Time{Millis: at(c.offset), Local: !c.hasOffset}, nil
	}
	// Try the offsets that are in use around that time. One fits if it is in use at its own result.
	const day = 24 * 60 * 60
	var offsets [3]int
	found := make([]int64, 0, len(offsets))
	for i := range offsets {
		_, offsets[i] = time.Unix(wall+int64(i-1)*day, 0).In(p.zone).Zone()
		t := at(offsets[i])
		name, offset := time.UnixMilli(t).In(p.zone).Zone()
		if offset == offsets[i] && (c.abbreviation == "" || c.abbreviation == name) && !slices.Contains(found, t) {
			found = append(found, t)
		}
	}
	switch {
	case len(found) == 1:
		return Time{Millis: found[0], Local: true}, nil
	case len(found) > 1:
		return Time{}, &RepeatedError{Earlier: slices.Min(found), Later: slices.Max(found), zone: p.zone, prefix: p.prefix}
	case c.abbreviation != "":
		return Time{}, fmt.Errorf("has the abbreviation %s, which %s does not use at that time; set %szone to a zone that does, by a name such as Europe/Berlin",
			c.abbreviation, p.zone, p.prefix)
	}
	return Time{}, fmt.Errorf("does not exist in %s, where the clocks were set forward; if the device's clock does not change, set %szone to %s or %s",
		p.zone, p.prefix, formatOffset(offsets[0]), formatOffset(offsets[2]))
}
