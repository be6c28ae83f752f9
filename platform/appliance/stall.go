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

// stallDetector notices a disk that has requests in flight and completes none. The node does not
// always notice: its loops keep running while they wait for a flush. It is pure.
type stallDetector struct {
	completed string // the counters of the last sample; "": no request was in flight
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
