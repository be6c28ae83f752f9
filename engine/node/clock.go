package node

import (
	"cairn/engine/internal/control/builddate"
	"cairn/platform/clock"
)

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
	return n.clockSynchronised() || builddate.Plausible(now.Wall)
}
