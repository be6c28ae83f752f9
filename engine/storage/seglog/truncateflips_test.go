package seglog

import (
	"errors"
	"testing"

	"cairn/platform/vfs"
)

// The search for the cut can start far before the batches around the offset.
func TestTruncationDoesNotStopAtAnEarlierCorruptHeader(t *testing.T) {
	const batches, inBaseOffset, inLastOffsetDelta = 40, 6, 25
	for corrupt := range batches - 1 {
		for _, at := range []int64{inBaseOffset, inLastOffsetDelta} {
			mem, reports := vfs.NewMem(), 0
			r := mustRig(t, mem)
			r.dir.cfg.OnCorrupt = func(TopicPartition, *CorruptionError) { reports++ }
			r.cfg.SegmentBytes, r.cfg.IndexInterval = 1<<20, 1024
			l := r.create()
			for i := range batches {
				b := makeBatch(int64(i), 0, 1, 100, int64(1000+i), 0)
				if _, err := l.Append(r.clk.Now(), b); err != nil {
					t.Fatal(err)
				}
				if i < corrupt {
					at += int64(len(b))
				}
			}
			r.mustFlush(l)
			if err := mem.FlipBit(l.active.logName, at, 0); err != nil {
				t.Fatal(err)
			}
			err := l.Truncate(batches - 1)
			if end := l.View().EndOffset(); end < batches-1 || err != nil && (!errors.Is(err, ErrCorrupt) || reports == 0) {
				t.Fatalf("byte %d, in batch %d: the log ends at %d, with %d reports and the error %v", at, corrupt, end, reports, err)
			}
		}
	}
}
