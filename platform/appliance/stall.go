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

// observe takes the text of the disk's stat file, and returns for how long the disk has stalled.
func (d *stallDetector) observe(now time.Duration, stat string) time.Duration {
	completed := ""
	if fields := strings.Fields(stat); len(fields) > statInFlight && fields[statInFlight] != "0" {
		completed = fields[statReads] + " " + fields[statWrites]
	}
	if completed == "" || completed != d.completed {
		d.completed, d.since = completed, now
	}
	return now - d.since
}
