package backup

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// fullDiskRetryTime is how long an append is retried on a full disk. A node may still be removing the
// files of the topics that the restore has deleted. Nothing else frees space during a restore.
const fullDiskRetryTime = 3 * time.Second

var errDiskFull = errors.New("the node's disk is full: free disk space, or restore onto larger disks")

// fullDisk ends the retries of one append early if a leader's disk stays full.
type fullDisk struct{ since time.Time }

// appendError is like codeError, for a partition in a Produce response. A full disk has the same
// error code as an offline replica, but only the full disk comes with a message.
func (d *fullDisk) appendError(code int16, message *string, now time.Time) error {
	if code != kerr.KafkaStorageError.Code || message == nil {
		return codeError(code, message)
	}
	if d.since.IsZero() {
		d.since = now
	}
	if now.Sub(d.since) < fullDiskRetryTime {
		return temporary("%w", errDiskFull)
	}
	return errDiskFull
}
