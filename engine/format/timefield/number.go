package timefield

import (
	"errors"
	"math"
	"strconv"
	"time"
)

// Unix converts a number since 1970 to milliseconds. The unit is "s", "ms", "us" or "ns". If it is
// empty, the magnitude tells the unit, which works for times from 1973 to 5138. Unix returns false
// for a smaller number then, and for text that is not a finite number. It does not check that the
// result is a valid time.
func Unix(number, unit string) (millis int64, ok bool) {
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) || unit == "" && n < 1e8 {
		return 0, false
	}
	if unit == "" {
		unit = unitOf(n)
	}
	whole := int64(max(min(n, 9e18), -1))
	if exact, err := strconv.ParseInt(number, 10, 64); err == nil && exact >= 0 {
		whole = exact // a float64 does not hold nanoseconds
	}
	switch {
	case unit == "s":
		return int64(max(min(math.Floor(math.Round(n*1e6)/1e3), MillisEnd), -1)), true
	case whole < 0:
	case unit == "us":
		return whole / 1e3, true
	case unit == "ns":
		return whole / 1e6, true
	}
	return whole, true
}

// unitOf returns the unit that the magnitude of a Unix time shows. The number is at least 1e8.
func unitOf(n float64) string {
	return [...]string{"s", "ms", "us", "ns"}[min((int(math.Log10(n))-8)/3, 3)]
}

func isNumber(text string) bool {
	if len(text) > 4 && text[4] == '-' { // spares the usual dates the allocation of an error
		return false
	}
	n, err := strconv.ParseFloat(text, 64)
	return err == nil && !math.IsNaN(n) && !math.IsInf(n, 0)
}

// IsCompactDate reports whether a number is YYYYMMDD, YYYYMMDDhhmm or YYYYMMDDhhmmss. As Unix
// times, these would be in 1970, 1976 or the 27th century. Ten digits are Unix seconds of the
// 2030s.
func IsCompactDate(number string) bool {
	n := len(number)
	return (n == 8 || n == 12 || n == 14) && digitsAt(number) == n && (number[:2] == "19" || number[:2] == "20")
}

// serialDate converts the number under which a spreadsheet stores a local time.
func serialDate(text string) (civil, error) {
	const daysBefore1970, dayMillis = 25569, 86_400_000
	days, err := strconv.ParseFloat(text, 64)
	if err != nil || !(days >= 0 && days < 3e6) {
		return civil{}, errors.New("is not a spreadsheet's number of days")
	}
	t := time.UnixMilli(int64(math.Round((days - daysBefore1970) * dayMillis))).UTC()
	return civil{year: t.Year(), month: int(t.Month()), day: t.Day(), hour: t.Hour(), minute: t.Minute(), second: t.Second(), milli: t.Nanosecond() / 1e6}, nil
}
