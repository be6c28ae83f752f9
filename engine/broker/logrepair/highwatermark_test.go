package logrepair

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// After a crash, a corrupt batch between the recovery point and the checkpointed high watermark is
// repaired, and not taken for a torn write.
func TestCorruptionBelowTheHighWatermark(t *testing.T) {
	for seed := range seedCount() / 4 {
		r, h := rand.New(rand.NewPCG(seed, 9)), newHistory(seed, 25)
		n := connect(newNode(t, 1, h.batches[:1]), newNode(t, 2, h.batches))[0]
		n.checkpoint()
		for _, b := range h.batches[1:] {
			_, err := n.log.Append(now, b)
			n.must(err)
		}
		n.flush()
		n.log.SetHighWatermark(n.log.View().EndOffset())
		n.await(n.dir.CheckpointHighWatermarks)
		n.mem = n.mem.CrashStrict()
		b := h.batches[1+r.IntN(len(h.batches)-1)]
		// Spare the leader epoch in bytes 12 to 15: no checkpoint has a copy of it yet.
		n.garble(headerOf(b).BaseOffset, 16+r.Int64N(int64(len(b))-36), 20)
		n.boot(n.mem)
		n.heal()
		n.isWhole(h, 0, fmt.Sprint("seed ", seed))
	}
}
