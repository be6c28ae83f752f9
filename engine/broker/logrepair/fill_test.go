package logrepair

import (
	"bytes"
	"slices"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

func TestOnlyWholeIntactBatchesFillAHole(t *testing.T) {
	whole := seglog.AppendFiller(nil, 0, 1, 1)
	flipped := bytes.Clone(whole)
	flipped[batch.HeaderSize-10] ^= 1
	for name, last := range map[string][]byte{"whole": whole, "cut": whole[:1], "flipped": flipped} {
		if err := verify(slices.Concat(whole, last)); (err == nil) != (name == "whole") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyASourceWithTheSameEpochProvesCompaction(t *testing.T) {
	f := filling{span: span{2, 8}, ours: func(_ int32, h *batch.Header) bool { return h.LeaderEpoch <= 0 }}
	for _, c := range []struct {
		epoch                int32
		next, epochEnd, want int64
	}{{0, 5, 9, 5}, {0, 5, 4, 4}, {0, 9, 9, 8}, {1, 5, 9, 2}, {-1, 5, 9, 2}} {
		source := seglog.Intact{Batches: seglog.AppendFiller(nil, c.next, c.next+1, 1), Epoch: c.epoch, EpochEnd: c.epochEnd}
		if got := f.compactedAway(2, 2, source); got != c.want {
			t.Errorf("%+v: compacted up to offset %d", c, got)
		}
	}
}
