package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// Thread returns the CPU time used by the calling OS thread. Only the difference between two
// readings on the same thread is meaningful. A goroutine can migrate to another thread at any time;
// a difference that is negative or exceeds the elapsed time shows that it did.
func Thread() time.Duration {
	var used unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used); err != nil {
		return 0
	}
	return time.Duration(used.Nano())
}
