// Package quantity parses durations, sizes and times as people type them: in flags, settings,
// files and requests. It is pure: the caller supplies the current time and the time zone.
package quantity

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"path"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// ErrTooLarge means that a quantity does not fit in 64 bits.
var ErrTooLarge = errors.New("the value is too large")

var (
	errDuration = errors.New("want a duration such as 30s, 5m or 7d")
	errSize     = errors.New("want a size such as 4096, 100KB or 1.5GiB")
	errTime     = errors.New("want a time such as 2026-03-14T08:00:00Z, '2026-03-14 08:00', 2h (ago) or @1773475200000")
)

const (
	decimal = "0123456789."
	// numberBytesMax bounds the time for the exact arithmetic of a size.
	numberBytesMax = 400
)

// Duration is like time.ParseDuration, but also accepts the units d (24 hours) and w (7 days), and
// ignores spaces outside of numbers.
func Duration(text string) (time.Duration, error) {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' })
	for i := 1; i < len(words); i++ {
		if strings.TrimRight(words[i-1], decimal) != words[i-1] && strings.TrimLeft(words[i], decimal) != words[i] {
			return 0, errDuration
		}
	}
	text = strings.Join(words, "")
	d, err := compactDuration(text)
	if err == nil {
		return d, nil
	}
	zeroed := strings.Map(func(r rune) rune {
		if '1' <= r && r <= '9' {
			return '0'
		}
		return r
	}, text)
	if _, syntaxErr := compactDuration(zeroed); syntaxErr == nil && zeroed != "0" {
		return 0, ErrTooLarge
	}
	return 0, err
}

func compactDuration(text string) (time.Duration, error) {
	var converted strings.Builder
	for i := strings.IndexAny(text, "dw"); i >= 0; i = strings.IndexAny(text, "dw") {
		before, hoursPerUnit := strings.TrimRight(text[:i], decimal), int64(24)
		if text[i] == 'w' {
			hoursPerUnit *= 7
		}
		asHours, err := time.ParseDuration(text[len(before):i] + "h")
		if err != nil || int64(asHours) > math.MaxInt64/hoursPerUnit {
			return 0, errDuration
		}
		converted.WriteString(before + strconv.FormatInt(int64(asHours)*hoursPerUnit, 10) + "ns")
		text = text[i+1:]
	}
	d, err := time.ParseDuration(converted.String() + text)
	if err != nil {
		return 0, errDuration
	}
	return d, nil
}

// bytesPerUnit has no M or G, which are powers of 1000 in Kubernetes, and of 1024 in Java.
var bytesPerUnit = map[string]int64{
	"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
}

// Bytes parses a size, or a rate that ends in "/s". KB, MB, GB and TB are powers of 1000; KiB, MiB,
// GiB and TiB are powers of 1024. The result is rounded down to whole bytes.
func Bytes(text string) (int64, error) { return size(text, new(big.Rat)) }

// NearestBytes is like Bytes, but rounds to the nearest byte, as the settings of connectors do.
func NearestBytes(text string) (int64, error) { return size(text, big.NewRat(1, 2)) }

// size adds the bias before it rounds down.
func size(text string, bias *big.Rat) (int64, error) {
	text = strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(text), "+"), "/s")
	suffix := strings.TrimLeft(text, decimal)
	number := strings.TrimSuffix(text, suffix)
	unit, known := bytesPerUnit[strings.ToLower(strings.TrimSpace(suffix))]
	if !known || len(number) > numberBytesMax {
		return 0, errSize
	}
	n, valid := new(big.Rat).SetString(number)
	if !valid || (strings.TrimSpace(suffix) == "" && !n.IsInt()) {
		return 0, errSize
	}
	n.Mul(n, big.NewRat(unit, 1)).Add(n, bias)
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	if !whole.IsInt64() {
		return 0, ErrTooLarge
	}
	return whole.Int64(), nil
}

// WithoutUnit converts a Kafka setting's value with a unit, such as retention.ms=7d or
// retention.bytes=100MB, to the plain number that Kafka expects. The setting's name says which
// units apply. Any other value is returned unchanged, for the broker to validate.
func WithoutUnit(name, value string) string {
	if n, applies, err := setting(name, value); applies && err == nil {
		return strconv.FormatInt(n, 10)
	}
	return value
}

// Hint explains why a Kafka setting's value with a unit is not a valid number. It returns "" if the
// value has no unit, or the setting takes none.
func Hint(name, value string) string {
	value = strings.TrimSpace(value)
	_, numberErr := strconv.ParseFloat(value, 64)
	n, applies, err := setting(name, value)
	switch {
	case !applies || numberErr == nil || strings.TrimLeft(value, decimal) == value:
		return ""
	case err != nil:
		return err.Error()
	}
	return fmt.Sprintf("the Kafka protocol has no units, so use %d", n)
}

var durationUnits = map[string]time.Duration{".ms": time.Millisecond, ".seconds": time.Second, ".minutes": time.Minute, ".hours": time.Hour}

// setting returns a quantity in the unit of a Kafka setting, if that has one.
func setting(name, value string) (n int64, applies bool, err error) {
	words := strings.FieldsFunc(name, func(r rune) bool { return r == '.' || r == '_' })
	if unit, ok := durationUnits[path.Ext(name)]; ok {
		d, err := LongDuration(value)
		switch {
		case err != nil:
			return 0, true, err
		case d < 0:
			return 0, true, errDuration
		case d%unit != 0 && (d < unit || unit > time.Millisecond):
			return 0, true, fmt.Errorf("want a multiple of %v", unit)
		}
		return int64(d / unit), true, nil
	}
	if !slices.Contains(words, "bytes") && !slices.Contains(words, "byte") && !strings.HasSuffix(name, ".throttled.rate") && !strings.HasSuffix(name, "buffer.size") {
		return 0, false, nil
	}
	n, err = Bytes(value)
	if err == nil && n == 0 && strings.ContainsAny(value, "123456789") {
		err = errors.New("want at least one byte")
	}
	return n, true, err
}

// Time parses a point in time, in any of these forms:
//
//   - RFC 3339. A space may replace the T, and the seconds or the whole time of day may be omitted.
//     A time without an offset is in the time zone of now. If the clock repeats or skips it, it
//     stands for the first moment at which the clock shows that time or a later one.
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
	ago := strings.Trim(strings.TrimPrefix(strings.TrimLeft(strings.TrimSuffix(text, " ago"), " "), "-"), " ")
	if d, err := LongDuration(ago); err == nil && d >= 0 && ago != "0" && ago[0] != '+' {
		return now.Add(-d), nil
	}
	text = strings.Replace(text, " ", "T", 1)
	for _, clock := range []string{"T15:04:05", "T15:04", ""} {
		if wall, err := time.Parse(time.DateOnly+clock, text); err == nil {
			return firstMoment(wall, now.Location()), nil
		}
		for _, zone := range []string{"Z07:00", "Z0700"} {
			if t, err := time.ParseInLocation(time.DateOnly+clock+zone, text, now.Location()); err == nil {
				return t, nil
			}
		}
	}
	return time.Time{}, errTime
}

// firstMoment returns when a zone's clock first shows a time, which is given as if it were UTC, or
// a later one. Near a clock change, time.ParseInLocation may choose either offset.
func firstMoment(wall time.Time, zone *time.Location) time.Time {
	const reach = 26 * time.Hour // exceeds every offset, and spans at most one change
	offset := func(t time.Time) time.Duration {
		_, seconds := t.In(zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	before, after := offset(wall.Add(-reach)), offset(wall.Add(reach))
	for _, assumed := range []time.Duration{before, after} {
		if t := wall.Add(-assumed); offset(t) == assumed {
			return t.In(zone)
		}
	}
	// The clock skips the time, so the result is the moment of the change.
	second := func(i int) time.Time { return time.Unix(wall.Add(-after).Unix()+int64(i), 0).In(zone) }
	return second(sort.Search(int((after - before).Seconds()), func(i int) bool { return offset(second(i)) == after }))
}
