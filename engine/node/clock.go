package node

import (
	"time"

	"cairn/platform/clock"
)

// binaryYearsMax is how many years after the build date a wall-clock time still counts as
// plausible. A hardware clock that has lost its time can show any date, and in 2090 all records
// would look expired.
const binaryYearsMax = 20

// builtAt is the commit time of this binary's source, or the date of the first release if the
// commit time is not known.
var builtAt = func() time.Time {
	if t := clock.Built(); !t.IsZero() {
		return t
	}
	return time.Date(2026, time.November, 23, 0, 0, 0, 0, time.UTC)
}()

// clockSynchronised reports whether the wall clock is synchronised or trusted by the operator. Only
// then is it used to validate timestamps and certificates. A plausible date is not enough: some
// boards resume from the time at which they were switched off, so their clock can be far behind.
func (n *Node) clockSynchronised() bool {
	switch {
	case n.cfg.ClockTrusted:
		return true
	case n.deps.Synchronised != nil:
		return n.deps.Synchronised()
	}
	return clock.Synchronised()
}

// clockSafeForRetention reports whether records may be deleted by their age. A plausible date is
// enough for that, because a clock that is behind only delays deletion.
func (n *Node) clockSafeForRetention(now clock.Now) bool {
	return n.clockSynchronised() || plausible(now.Wall)
}

// plausible reports whether a wall-clock time lies within binaryYearsMax years after this binary
// was built.
func plausible(at time.Time) bool {
	return at.After(builtAt) && at.Before(builtAt.AddDate(binaryYearsMax, 0, 0))
}
