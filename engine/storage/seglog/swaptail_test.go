package seglog

import (
	"slices"
	"testing"

	"cairn/platform/vfs"
)

// Segment 1 was truncated to offset 2 and then compacted into segment 0. A power failure has undone
// the truncation, and interrupted the swap.
func TestASwapReplacesASegmentWhoseTruncationWasLost(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	path := r.create().path
	at := func(offset int64) []byte { return makeBatch(offset, 1, 1, 50, 1, 0) }
	for name, content := range map[string][]byte{
		offsetName(0) + suffixLog + suffixSwap: slices.Concat(at(0), at(1)),
		offsetName(1) + suffixLog:              slices.Concat(at(1), at(2)),
		offsetName(2) + suffixLog:              nil,
	} {
		if err := writeFile(mem, path+"/"+name, content); err != nil {
			t.Fatal(err)
		}
	}
	found, err := r.dir.tidy(path)
	if _, kept := found.logs[1]; err != nil || kept || len(found.logs) != 2 {
		t.Errorf("the segments are %v, want 0 and 2: %v", found.logs, err)
	}
}
