package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// Booted returns when the machine booted, according to its wall clock. Within one boot, the result
// changes only when that clock is set.
func Booted() time.Time {
	return time.Unix(0, int64(kernelClock(unix.CLOCK_REALTIME)-kernelClock(unix.CLOCK_BOOTTIME)))
}

// Suspended returns for how long the machine has been suspended since it booted. The monotonic clock
// does not include that time (clock_gettime(2)).
func Suspended() time.Duration {
	return kernelClock(unix.CLOCK_BOOTTIME) - kernelClock(unix.CLOCK_MONOTONIC)
}

func kernelClock(id int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // every supported kernel has these clocks
	return time.Duration(t.Nano())
}
