// Package quantity parses durations, sizes and times as people type them on a command line. It is
// pure: the caller supplies the current time and the time zone.
package quantity

import (
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"cairn/cmd/cairn/internal/lazy"
)

var (
	errDuration = errors.New("want a duration such as 30s, 5m or 7d")
	errSize     = errors.New("want a size such as 4096, 100KB or 1.5GiB")
	errTime     = errors.New("want a time such as 2026-03-14T08:00:00Z, '2026-03-14 08:00', 2h (ago) or @1773475200000")
)

var daysOrWeeks = lazy.Regexp(`[\d.]+[dw]`)

// Duration is like time.ParseDuration, but also accepts the units d (24 hours) and w (7 days).
func Duration(text string) (time.Duration, error) {
	inHours := daysOrWeeks().ReplaceAllStringFunc(text, func(part string) string {
		n, err := strconv.ParseFloat(part[:len(part)-1], 64)
		if err != nil {
			return part
		}
		if strings.HasSuffix(part, "w") {
			n *= 7
		}
		return strconv.FormatFloat(24*n, 'f', -1, 64) + "h"
	})
	d, err := time.ParseDuration(inHours)
	if err != nil {
		return 0, errDuration
	}
	return d, nil
}

var (
	size         = lazy.Regexp(`^(\d{1,19}(?:\.\d{1,19})?) ?([a-zA-Z]*)$`)
	bytesPerUnit = map[string]int64{
		"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
	}
)

// Bytes parses a size. KB, MB, GB and TB are powers of 1000; KiB, MiB, GiB and TiB are powers of
// 1024. The result is rounded down to whole bytes.
func Bytes(text string) (int64, error) {
	m := size().FindStringSubmatch(text)
	if m == nil {
		return 0, errSize
	}
	unit, known := bytesPerUnit[strings.ToLower(m[2])]
	n, _ := new(big.Rat).SetString(m[1]) // the pattern has checked the syntax
	if !known || unit == 1 && !n.IsInt() {
		return 0, errSize
	}
	n.Mul(n, big.NewRat(unit, 1))
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	if !whole.IsInt64() {
		return 0, errSize
	}
	return whole.Int64(), nil
}

// Time parses a point in time, in any of these forms:
//
//   - RFC 3339. A space may replace the T, and the seconds or the whole time of day may be omitted.
//     A time without an offset is in the time zone of now.
//   - A duration before now: 2h, -2h or "2h ago".
//   - @ and the seconds or milliseconds since the epoch. Twelve or more digits are milliseconds.
func Time(text string, now time.Time) (time.Time, error) {
	if digits, ok := strings.CutPrefix(text, "@"); ok {
		n, err := strconv.ParseUint(digits, 10, 64)
		switch {
		case err != nil || n > math.MaxInt64/1_000_000:
			return time.Time{}, errTime
		case len(digits) < 12:
			return time.Unix(int64(n), 0), nil
		}
		return time.UnixMilli(int64(n)), nil
	}
	ago := strings.TrimPrefix(strings.TrimSuffix(text, " ago"), "-")
	if d, err := Duration(ago); err == nil && d >= 0 && ago != "0" && ago[0] != '+' {
		return now.Add(-d), nil
	}
	text = strings.Replace(text, " ", "T", 1)
	for _, clock := range []string{"T15:04:05", "T15:04", ""} {
		for _, zone := range []string{"Z07:00", "Z0700", ""} {
			if t, err := time.ParseInLocation(time.DateOnly+clock+zone, text, now.Location()); err == nil {
				return t, nil
			}
		}
	}
	return time.Time{}, errTime
}
