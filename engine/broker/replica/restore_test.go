package replica

import (
	"errors"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// A restore's request holds batches at offsets 10 and 12, each with two records.
func TestRestoredBatchesKeepTheirOffsets(t *testing.T) {
	for _, c := range []struct {
		logEnd  int64
		batches int // how many are appended; -1 if the request fails
	}{{10, 2}, {12, 1}, {14, 0}, {9, -1}, {11, -1}, {13, -1}, {15, -1}} {
		a := &AppendRequest{Restored: true}
		for _, offset := range []int64{10, 12} {
			opts := batch.NewOptions()
			opts.BaseOffset = offset
			b := batch.NewBuilder(opts)
			b.Append(1, nil, nil)
			b.Append(1, nil, nil)
			a.Batch, _ = b.Build(a.Batch)
		}
		size := len(a.Batch) / 2
		retry, err := prepareRestored(new(Replica), a, c.logEnd)
		if c.batches < 0 {
			if !errors.Is(err, seglog.ErrOutOfRange) {
				t.Errorf("log end offset %d: %v", c.logEnd, err)
			}
		} else if err != nil || a.end != 14 || retry != (c.batches == 0) || !retry && len(a.Batch) != c.batches*size {
			t.Errorf("log end offset %d: %d bytes up to offset %d, retry %v, error %v", c.logEnd, len(a.Batch), a.end, retry, err)
		}
	}
}
