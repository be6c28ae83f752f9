package descriptors

import "math"

// Limit returns the largest value, because Windows has no limit on open files.
func Limit() int { return math.MaxInt32 }
