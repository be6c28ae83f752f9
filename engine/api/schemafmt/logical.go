package schemafmt

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

const (
	secondsPerDay = 24 * 60 * 60
	// The times that RFC 3339 can express, in seconds since 1970.
	secondsMin, secondsMax = -62135596800, 253402300799
	// decimalDigitsMax limits the scale of a decimal, and twice its bytes.
	decimalDigitsMax = 400
)

// timeLayout returns the text form of an Avro logical type and its units per second. The layout is
// empty for a type that is not a timestamp.
func timeLayout(logical string) (layout string, perSecond int64) {
	layout = time.RFC3339Nano
	logical, local := strings.CutPrefix(logical, "local-")
	if local {
		layout = "2006-01-02T15:04:05.999999999"
	}
	switch logical {
	case "timestamp-millis":
		return layout, 1e3
	case "timestamp-micros":
		return layout, 1e6
	case "timestamp-nanos":
		return layout, 1e9
	}
	return "", 1
}

// appendAvroInteger appends dates and timestamps as text, unless their year has no four digits.
func appendAvroInteger(out []byte, logical string, n int64) []byte {
	layout, perSecond := timeLayout(logical)
	seconds := n / perSecond
	if logical == "date" {
		layout, seconds = time.DateOnly, n*secondsPerDay
	}
	if layout == "" || seconds < secondsMin || seconds > secondsMax {
		return strconv.AppendInt(out, n, 10)
	}
	at := time.Unix(seconds, n%perSecond*(1e9/perSecond)).UTC()
	return append(at.AppendFormat(append(out, '"'), layout), '"')
}

// avroInteger is the inverse of appendAvroInteger. Digits below a timestamp's unit are dropped.
func (s scalars) avroInteger(value any, logical string, bits int) (int64, error) {
	layout, perSecond := timeLayout(logical)
	if logical == "date" {
		layout = time.DateOnly
	}
	if _, isNumber := s.number(value); isNumber || layout == "" {
		return s.signed(value, bits)
	}
	text, _ := value.(string)
	at, err := time.Parse(layout, strings.Replace(text, " ", "T", 1))
	if err != nil || perSecond == 1e9 && !time.Unix(0, at.UnixNano()).Equal(at) {
		return 0, mismatch(value, fmt.Sprintf("a %s such as %s, or an integer", logical, time.Unix(1800000000, 0).UTC().Format(layout)))
	}
	if logical == "date" {
		return at.Unix() / secondsPerDay, nil
	}
	return at.Unix()*perSecond + int64(at.Nanosecond())/(1e9/perSecond), nil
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
