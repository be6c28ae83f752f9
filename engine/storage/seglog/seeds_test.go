package seglog

import "testing"

// seedCount returns how many of a test's seeds run: all of them, or an eighth with -short.
func seedCount(all uint64) uint64 {
	if testing.Short() {
		return (all + 7) / 8
	}
	return all
}
