// Package builddate checks wall-clock times against the binary's date. It starts no goroutine.
package builddate

import (
	"time"

	"cairn/platform/clock"
)

// binaryYearsMax is how many years after the build date a wall-clock time still counts as
// plausible. A hardware clock that has lost its time can show any date, and in 2090 all records
// would look expired.
const binaryYearsMax = 20

// Time is the commit time of this binary's source, or a fixed earlier date if the commit time is
// not known.
var Time = func() time.Time {
	if t := clock.Built(); !t.IsZero() {
		return t
	}
	return time.Date(2026, time.November, 23, 0, 0, 0, 0, time.UTC)
}()

// Plausible reports whether a wall-clock time lies within binaryYearsMax years after this binary
// was built.
func Plausible(at time.Time) bool {
	return at.After(Time) && at.Before(Time.AddDate(binaryYearsMax, 0, 0))
}
