package timefield

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/quantity"
)

const (
	dayMillis  = 24 * 3600 * 1000
	weekMillis = 7 * dayMillis
	// lengthYearsMax limits a Length.
	lengthYearsMax = 100
)

// Length is the length of the intervals of a Grid: a time on the clock, or a number of months.
type Length struct {
	duration time.Duration
	months   int
}

// LengthOf returns a duration as a Length. 24 hours are a day, which can last 23 or 25 hours.
func LengthOf(d time.Duration) Length { return Length{duration: d} }

// ParseLength parses a duration such as 15m, 1h30m, 1d or 1w, or whole months or years, such as 3mo
// or 1y.
func ParseLength(text string) (Length, error) {
	var l Length
	compact := strings.TrimSpace(text)
	if count, ok := strings.CutSuffix(compact, "mo"); ok {
		l.months = smallNumber(count)
	} else if count, ok := strings.CutSuffix(compact, "y"); ok {
		l.months = 12 * smallNumber(count)
	} else if d, err := quantity.Duration(compact); err == nil {
		l.duration = d
	}
	if !l.valid() {
		return Length{}, fmt.Errorf("%.60q is not a length from 1ms to %dy; use a number and a unit, such as 15m, 8h, 1d, 1w or 1mo", text, lengthYearsMax)
	}
	return l, nil
}

// smallNumber returns 0 for text that is not a small positive number.
func smallNumber(text string) int {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 16)
	if err != nil {
		return 0
	}
	return int(n)
}

// Months returns 0 unless the length is a number of months.
func (l Length) Months() int { return l.months }

func (l Length) valid() bool {
	if l.months > 0 {
		return l.months <= 12*lengthYearsMax
	}
	return l.duration > 0 && l.duration%time.Millisecond == 0 && l.duration <= lengthYearsMax*366*24*time.Hour
}

// String returns the length in the largest unit that divides it. ParseLength reads the result.
func (l Length) String() string {
	if l.months > 0 {
		return fmt.Sprintf("%dmo", l.months)
	}
	units := []struct {
		name string
		size time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}}
	for _, unit := range units {
		if l.duration%unit.size == 0 {
			return fmt.Sprintf("%d%s", l.duration/unit.size, unit.name)
		}
	}
	return l.duration.String()
}

// ParseDayStart parses the time of day at which a day or its first shift starts, such as 06:00.
func ParseDayStart(text string) (time.Duration, error) {
	for _, layout := range []string{"15:04", "15:04:05"} {
		if t, err := time.Parse(layout, strings.TrimSpace(text)); err == nil && t.Nanosecond() == 0 {
			return time.Duration(t.Hour()*3600+t.Minute()*60+t.Second()) * time.Second, nil
		}
	}
	return 0, fmt.Errorf("%.60q is not a time of day from 00:00 to 23:59, such as 06:00", text)
}
