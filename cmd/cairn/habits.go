package main

import (
	"slices"
	"strconv"
	"strings"

	"cairn/cmd/cairn/internal/quantity"
)

// withoutUnit converts a setting's value with a unit, such as retention.ms=7d or
// retention.bytes=100MB, to the plain number that Kafka expects. The setting's name says which
// units apply. Any other value is returned unchanged, for the broker to validate.
func withoutUnit(name, value string) string {
	words := strings.FieldsFunc(name, func(r rune) bool { return r == '.' || r == '_' })
	switch {
	case strings.HasSuffix(name, ".ms"):
		if d, err := quantity.Duration(value); err == nil && d >= 0 {
			return strconv.FormatInt(d.Milliseconds(), 10)
		}
	case slices.Contains(words, "bytes"), slices.Contains(words, "byte"), strings.HasSuffix(name, ".throttled.rate"), strings.HasSuffix(name, "buffer.size"):
		if n, err := quantity.Bytes(strings.TrimSuffix(value, "/s")); err == nil {
			return strconv.FormatInt(n, 10)
		}
	}
	return value
}
