package seglog

import (
	"errors"
	"testing"

	"cairn/platform/vfs"
)

// A segment returns as it was before the next one was merged into it. Only in a log that Kafka may
// have compacted does that pass for a gap.
func TestAnOlderCopyOfAMergedSegmentIsCorrupt(t *testing.T) {
	const dir = "/data/orders-0/"
	for _, fromKafka := range []bool{false, true} {
		mem := vfs.NewMem()
		r := mustRig(t, mem)
		r.cfg.Compact = true
		l := r.create()
		for i := range 3 {
			if _, err := l.Append(r.clk.Now(), makeBatch(int64(2*i), 1, 2, 100, 1_700_000_000_000, i)); err != nil {
				t.Fatal(err)
			}
			if err := l.Roll(r.clk.Now()); err != nil {
				t.Fatal(err)
			}
		}
		merged := l.View().segs[1].files
		r.stop(l)
		err := merged.unlink()
		if fromKafka { // its checkpoints have no checksum line
			err = errors.Join(err, vfs.WriteFile(mem, "/data/"+nameRecoveryPoints, []byte("0\n1\norders 0 6\n")))
		}
		if err != nil {
			t.Fatal(err)
		}
		r = restartOn(t, mem, 2)
		r.cfg.Compact = true
		v := r.open().View()
		span, readErr := v.ReadVerified(Consumer, 2, 1<<20, 6, true)
		span.Release()
		batches, compactErr := v.Batches(0)
		if compactErr != nil {
			t.Fatal(compactErr)
		}
		for range 2 {
			_, _, compactErr = batches.Next()
		}
		batches.Close()
		_, statErr := mem.Stat(dir + offsetName(0) + suffixAdjoining)
		if errors.Is(readErr, ErrCorrupt) == fromKafka || errors.Is(compactErr, ErrCorrupt) == fromKafka || (statErr == nil) == fromKafka {
			t.Errorf("from Kafka %v: read: %v; compaction: %v; marker: %v", fromKafka, readErr, compactErr, statErr)
		}
	}
}
