package appliance

import (
	"strings"
	"time"
)

// Fields of a disk's stat file (Documentation/block/stat.rst).
const (
	statReads    = 0 // completed
	statWrites   = 4 // completed
	statInFlight = 8
)

// stallDetector detects a disk that has requests in flight but completes none. The node itself may
// miss such a stall, because its event loops keep running while they wait for a flush. The detector
// does no I/O.
type stallDetector struct {
	completed string // completed reads and writes at the last sample; "" if no request was in flight
	since     time.Duration
}

// observe takes the texts of the disk's stat file and of /proc/stat, and returns for how long the
// disk has stalled. Any task that waits for I/O counts as a request in flight, because Linux 6.12
// can report no request for a hung disk. If the task waits for another disk, the result is only an
// unnecessary write test.
func (d *stallDetector) observe(now time.Duration, stat, kernelStat string) time.Duration {
	_, blocked, found := strings.Cut(kernelStat, "\nprocs_blocked ")
	waiting := found && !strings.HasPrefix(blocked, "0")
	completed := ""
	if fields := strings.Fields(stat); len(fields) > statInFlight && (fields[statInFlight] != "0" || waiting) {
		completed = fields[statReads] + " " + fields[statWrites]
	}
	if completed == "" || completed != d.completed {
		d.completed, d.since = completed, now
	}
	return now - d.since
}
