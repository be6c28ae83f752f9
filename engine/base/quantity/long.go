package quantity

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// longUnits has no M, which users mean for minutes as well as for months.
var longUnits = map[string]time.Duration{
	"y": year, "yr": year, "year": year, "mo": 30 * day, "month": 30 * day, "week": 7 * day, "day": day,
	"hour": time.Hour, "min": time.Minute, "minute": time.Minute, "second": time.Second,
}

var errLongDuration = errors.New("want a duration such as 30s, 5m or 7d, or months and years such as 6mo or 1y")

// LongDuration is like Duration, but also accepts one number of months (6mo, of 30 days) or years
// (1y, of 365 days), and units in words, as in "7 days". It is for text that is converted at once:
// a stored setting must stay readable for earlier releases.
func LongDuration(text string) (time.Duration, error) {
	d, err := Duration(text)
	if !errors.Is(err, errDuration) {
		return d, err
	}
	text = strings.TrimSpace(text)
	word := strings.TrimLeft(text, decimal)
	unit, known := longUnits[strings.TrimSuffix(strings.ToLower(strings.TrimSpace(word)), "s")]
	if !known {
		return 0, errLongDuration
	}
	count, err := Duration(strings.TrimSuffix(text, word) + "s") // as if the unit were seconds
	factor := int64(unit / time.Second)
	if err == nil && int64(count) > math.MaxInt64/factor {
		return 0, ErrTooLarge
	}
	return time.Duration(int64(count) * factor), err
}

// Words spells a duration for people, exactly to the millisecond, as in "1 day 12 hours".
func Words(d time.Duration) string {
	var parts []string
	for _, unit := range []string{"year", "day", "hour", "minute", "second", "millisecond"} {
		length := cmp.Or(longUnits[unit], time.Millisecond)
		if n := d / length; n == 1 {
			parts = append(parts, "1 "+unit)
		} else if n > 1 {
			parts = append(parts, fmt.Sprintf("%d %ss", n, unit))
		}
		d %= length
	}
	return cmp.Or(strings.Join(parts, " "), "0 seconds")
}
