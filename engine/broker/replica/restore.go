package replica

import (
	"fmt"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// prepareRestored is shard.prepare for batches that a restore appends at their original offsets
// (AppendRequest.Restored). The at argument is the log end offset.
//
// After a timeout or a leader change the restore repeats its request, and the log may already hold
// some of the batches. Those are skipped. The retry result is true if the log holds all of them.
func prepareRestored(r *Replica, a *AppendRequest, at int64) (retry bool, err error) {
	skipped, end := 0, at
	scan := batch.Scan(a.Batch)
	for scan.Next() {
		h := scan.Header()
		switch {
		case !a.Exact && end == at && h.NextOffset() <= at:
			skipped, a.end = skipped+h.Size(), h.NextOffset()
		case h.BaseOffset != end:
			return false, fmt.Errorf("%w: a restored batch starts at offset %d, but the log ends at %d", seglog.ErrOutOfRange, h.BaseOffset, end)
		default:
			r.own.state.Stamp(scan.Bytes(), h, end)
			end = h.NextOffset()
		}
	}
	switch {
	case scan.Err() != nil || scan.Tail() != 0 || len(a.Batch) == 0:
		return false, fmt.Errorf("%w: the data is not a sequence of complete batches", batch.ErrCorrupt)
	case skipped > 0 && a.end != at:
		return false, fmt.Errorf("%w: the restored batches end at offset %d, but the log already ends at %d", seglog.ErrOutOfRange, a.end, at)
	case end == at:
		return true, nil
	}
	a.Batch, a.end = a.Batch[skipped:], end
	return false, nil
}
