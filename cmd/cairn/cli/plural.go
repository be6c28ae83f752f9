package cli

import (
	"fmt"
	"strings"
)

// Count returns the number and the noun, as in "1 record" and "2 records". The noun is given in the
// singular, and its plural must end in an added s.
func Count[N ~int | ~int16 | ~int32 | ~int64 | ~uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// CountIn puts a number before a phrase such as "replica(s) began moving", and makes the noun agree
// with the number.
func CountIn(n int, phrase string) string {
	noun, rest, found := strings.Cut(phrase, "(s)")
	if !found {
		return fmt.Sprintf("%d %s", n, phrase)
	}
	return Count(n, noun) + rest
}
