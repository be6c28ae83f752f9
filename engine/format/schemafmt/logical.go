package schemafmt

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"

	"cairn/engine/format/timefield"
)

const (
	secondsPerDay = 24 * 60 * 60
	// The times that RFC 3339 can express, in seconds since 1970.
	secondsMin, secondsMax = -62135596800, 253402300799
	// decimalDigitsMax limits the scale of a decimal, and twice its bytes.
	decimalDigitsMax = 400
)

// avroTime returns what a logical type holds, or false if it is no time.
func avroTime(logical string) (timefield.Target, bool) {
	name, unit := logical, time.Duration(0)
	if i := strings.LastIndexByte(logical, '-'); i >= 0 {
		switch name = logical[:i]; logical[i+1:] {
		case "millis":
			unit = time.Millisecond
		case "micros":
			unit = time.Microsecond
		case "nanos":
			unit = time.Nanosecond
		}
	}
	switch name {
	case "timestamp":
		return timefield.Target{Kind: timefield.Instant, Unit: unit}, true
	case "local-timestamp":
		return timefield.Target{Kind: timefield.LocalTime, Unit: unit}, true
	case "time":
		return timefield.Target{Kind: timefield.TimeOfDay, Unit: unit}, true
	case "date":
		return timefield.Target{Kind: timefield.Date, Unit: secondsPerDay * time.Second}, true
	}
	return timefield.Target{}, false
}

// timeLayouts has the text form of each kind of time. A time of day stays a number.
var timeLayouts = [...]string{
	timefield.Instant: time.RFC3339Nano, timefield.LocalTime: "2006-01-02T15:04:05.999999999",
	timefield.Date: time.DateOnly, timefield.TimeOfDay: "",
}

// appendAvroInteger appends dates and timestamps as text, unless their year has no four digits.
func appendAvroInteger(out []byte, logical string, n int64) []byte {
	target, isTime := avroTime(logical)
	if !isTime || target.Kind == timefield.TimeOfDay {
		return strconv.AppendInt(out, n, 10)
	}
	seconds, nanos := n*secondsPerDay, int64(0)
	if perSecond := int64(time.Second / target.Unit); perSecond > 0 {
		seconds, nanos = n/perSecond, n%perSecond*int64(target.Unit)
	}
	if seconds < secondsMin || seconds > secondsMax {
		return strconv.AppendInt(out, n, 10)
	}
	return append(time.Unix(seconds, nanos).UTC().AppendFormat(append(out, '"'), timeLayouts[target.Kind]), '"')
}

// avroInteger is the inverse of appendAvroInteger. It never drops the digits of a time.
func (s scalars) avroInteger(value any, logical string, bits int) (int64, error) {
	target, isTime := avroTime(logical)
	if !isTime {
		return s.signed(value, bits)
	}
	at, found, err := s.readTime(value, target)
	if err == nil && !found {
		if _, isNumber := s.number(value); isNumber {
			return s.signed(value, bits)
		}
		at, err = s.parseTime(value, logical, target.Kind)
	}
	switch nanos := time.Duration(at.Nanosecond()); {
	case err != nil:
		return 0, err
	case target.Kind == timefield.Date:
		return at.Unix() / secondsPerDay, nil
	case nanos%target.Unit != 0:
		return 0, tooPrecise(value, logical)
	case target.Unit == time.Nanosecond && !time.Unix(0, at.UnixNano()).Equal(at):
		return 0, mismatch(value, "a "+logical+" in the years 1678 to 2261")
	default:
		return at.Unix()*int64(time.Second/target.Unit) + int64(nanos/target.Unit), nil
	}
}

// parseTime parses the text form of a time. A cell may also have a time of day.
func (s scalars) parseTime(value any, logical string, kind timefield.Kind) (time.Time, error) {
	text, _ := value.(string)
	if kind == timefield.TimeOfDay {
		if at, err := timefield.ParseTimeOfDay(text); err == nil && s.cells {
			return at, nil
		}
		return time.Time{}, mismatch(value, "a "+logical+", which counts from midnight")
	}
	at, err := time.Parse(timeLayouts[kind], strings.Replace(text, " ", "T", 1))
	if err != nil {
		example := time.Unix(1800000000, 0).UTC().Format(timeLayouts[kind])
		err = mismatch(value, fmt.Sprintf("a %s such as %s, or an integer", logical, example))
		if s.cells {
			err = fmt.Errorf("%w; for other spellings, set --time-zone or --time-format", err)
		}
		return at, err
	}
	fraction := text[strings.IndexAny(text, ".,")+1:]
	fraction = fraction[:len(fraction)-len(strings.TrimLeft(fraction, "0123456789"))]
	if len(strings.TrimRight(fraction, "0")) > 9 { // package time drops these digits
		return at, tooPrecise(value, logical)
	}
	return at, nil
}

func tooPrecise(value any, logical string) error {
	return fmt.Errorf("%.60q has more digits than a %s holds; round it, or use a type with a finer unit", fmt.Sprint(value), logical)
}

// appendDecimal appends a big-endian two's complement integer, divided by 10^scale.
func appendDecimal(out, unscaled []byte, scale int) ([]byte, error) {
	if 2*len(unscaled) > decimalDigitsMax || scale > decimalDigitsMax {
		return nil, fmt.Errorf("the decimal has more than %d digits", decimalDigitsMax)
	}
	return append(out, avro.RatFromBytes(unscaled, scale).FloatString(scale)...), nil
}

// decimal is the inverse of appendDecimal. It never rounds.
func (s scalars) decimal(value any, t *AvroType) ([]byte, error) {
	if 2*t.Size > decimalDigitsMax || t.Scale > decimalDigitsMax {
		return nil, fmt.Errorf("the decimal has more than %d digits", decimalDigitsMax)
	}
	text, _ := s.number(value)
	exact, ok := new(big.Rat).SetString(text)
	if ok {
		exact.Mul(exact, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Scale)), nil)))
	}
	if !ok || !exact.IsInt() || len(strings.TrimPrefix(exact.Num().String(), "-")) > t.Precision {
		return nil, mismatch(value, fmt.Sprintf("a decimal of precision %d and scale %d", t.Precision, t.Scale))
	}
	n := exact.Num()
	negative := n.Sign() < 0
	if negative {
		n.Not(n)
	}
	data := n.FillBytes(make([]byte, max(t.Size, n.BitLen()/8+1)))
	for i := 0; negative && i < len(data); i++ {
		data[i] = ^data[i]
	}
	return data, nil
}

func formatUUID(b []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

func parseUUID(value any) ([]byte, error) {
	text, _ := value.(string)
	data, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(data) != 16 {
		return nil, mismatch(value, "a UUID")
	}
	return data, nil
}
