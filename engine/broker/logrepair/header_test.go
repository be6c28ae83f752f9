package logrepair

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A corrupt .offsetsum file is rebuilt from the segment. If a base offset is corrupt at the same
// time, the rebuilt sums must not keep that offset.
func TestBaseOffsetAndItsChecksumsAreCorrupt(t *testing.T) {
	tried := 0
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 11)), newHistory(seed, 40)
		all := newNodes(t, 2, h)
		n := all[0]
		n.compactAway(plain)
		h.dropPlain()
		name, position := n.place(headerOf(h.batches[r.IntN(len(h.batches))]).BaseOffset)
		if n.mem.FlipBit(strings.TrimSuffix(name, ".log")+".offsetsum", 15, 0) != nil {
			continue // the active segment has no such file
		}
		tried++
		n.must(n.mem.FlipBit(name, position+1, 4))
		n.heal()
		n.isWhole(h, 0, fmt.Sprint("seed ", seed))
	}
	if tried == 0 {
		t.Fatal("no seed damaged a compacted segment")
	}
}

// After a power cut, the leader epochs beyond the recovery point are read from the batches. An epoch
// that a flipped bit has raised in a segment's last batch must not spread to the one batch after it.
func TestRaisedEpochAtTheEndOfASegment(t *testing.T) {
	tried := 0
	for seed := range seedCount() {
		h := newHistory(seed, 40)
		end, _ := newNode(t, 1, h.batches).log.View().SegmentEnd(0)
		last := slices.IndexFunc(h.batches, func(b []byte) bool { return headerOf(b).NextOffset() == end })
		if headerOf(h.batches[last-1]).LeaderEpoch != headerOf(h.batches[last]).LeaderEpoch {
			continue // the first batch of an epoch can be explained by several flips
		}
		tried++
		h.batches = h.batches[:last+2]
		n := newNodes(t, 2, h)[0]
		n.mem = n.mem.CrashStrict()
		name, position := n.place(headerOf(h.batches[last]).BaseOffset)
		n.must(n.mem.FlipBit(name, position+epochPosition+3, 6))
		n.boot(n.mem)
		n.heal()
		if !bytes.Equal(n.content(), bytes.Join(h.batches, nil)) {
			t.Fatalf("seed %d: the log differs from the original after %+v", seed, n.outcomes)
		}
	}
	if tried == 0 {
		t.Fatal("no seed damaged the end of a segment")
	}
}
