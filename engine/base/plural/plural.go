// Package plural makes a noun in a message agree with its number.
package plural

import (
	"fmt"
	"strings"
)

type integer interface {
	~int | ~int16 | ~int32 | ~int64 | ~uint | ~uint16 | ~uint32 | ~uint64
}

// Count returns the number and the noun, as in "1 record" and "2 records". The noun is given in
// the singular and must have a regular English plural.
func Count[N integer](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, Choose(n, noun, of(noun)))
}

// Choose returns the singular form (one) if n is 1, and the plural form (many) otherwise. Use it
// for verbs and irregular nouns.
func Choose[N integer](n N, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

func of(noun string) string {
	for _, ending := range []string{"s", "x", "ch", "sh"} {
		if strings.HasSuffix(noun, ending) {
			return noun + "es"
		}
	}
	if stem, ok := strings.CutSuffix(noun, "y"); ok && strings.TrimRight(stem, "aeiou") == stem {
		return stem + "ies"
	}
	return noun + "s"
}
