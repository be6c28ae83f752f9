package timetest

import (
	"runtime"
	"runtime/debug"
	"strconv"
	"syscall"
	"time"
)

// Cost returns the CPU time that the process uses while f runs, without garbage collection. Time
// spent waiting for a CPU does not count. Compare the result only with another cost, and leave a wide
// margin. The test must not be parallel.
func Cost(f func()) time.Duration {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30)) // in case f allocates without end
	runtime.GC()                                              // also finishes sweeping
	before := cpuTime()
	f()
	return cpuTime() - before
}

// LinearCost returns the Cost of typical linear work on n items: adding their names to a map.
func LinearCost(n int) time.Duration {
	return Cost(func() {
		names := map[string]int{}
		for i := range n {
			names[strconv.Itoa(i)] = i
		}
	})
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
