package main

import "fmt"

// count returns the number and the noun, as in "1 record" and "2 records". The noun is given in the
// singular, and its plural must end in an added s.
func count[N ~int | ~int16 | ~int32 | ~int64 | ~uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
