package logrepair

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// appendCompacted makes the log a compacted one, and appends a batch after a gap of some offsets.
func (n *node) appendCompacted(gap int64) []byte {
	n.cfg.Compact = true
	n.must(n.log.SetConfig(n.cfg))
	offset, builder := n.log.View().EndOffset()+gap, batch.NewBuilder(batch.NewOptions())
	builder.Append(now.UnixMilli(), []byte("key"), fmt.Append(nil, "value at ", offset, strings.Repeat(".", 200)))
	b, err := builder.Build(nil)
	n.must(err)
	batch.Stamp(b, offset, 1)
	_, err = n.log.Append(now, b)
	n.must(err)
	return b
}

func TestFlippedOffsetOfACompactedLogsLastBatch(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 20)), &history{}
		nodes := newNodes(t, 1+r.Int32N(2), h)
		n := nodes[0]
		var last []byte
		for left := r.Int64N(12); left >= 0; left-- {
			gap := r.Int64N(min(left, 2) + 1)
			for _, each := range nodes {
				last = each.appendCompacted(gap)
				each.flush()
				each.log.SetHighWatermark(each.log.View().EndOffset())
			}
			h.batches = append(h.batches, last)
		}
		n.mem = n.mem.CrashStrict()
		name, position := n.place(headerOf(last).BaseOffset)
		n.must(n.mem.FlipBit(name, position+6+r.Int64N(2), r.UintN(8)))
		n.boot(n.mem)
		n.heal()
		n.isWhole(h, 0, fmt.Sprintf("seed %d", seed))
	}
}

// A gap that a follower has copied is no corruption, whatever a crash has left of the log.
func TestGapBeforeTheLastBatchIsKept(t *testing.T) {
	for seed := range 4 * seedCount() {
		r, n := rand.New(rand.NewPCG(seed, 21)), newNode(t, 1, nil)
		written := n.appendCompacted(0)
		n.flush()
		for range 4 {
			for range 1 + r.IntN(6) {
				written = append(written, n.appendCompacted(r.Int64N(3))...)
				if r.IntN(2) == 0 {
					n.flush()
				}
			}
			n.boot(n.mem.Crash(r))
			if err := n.open(); err != nil || !bytes.HasPrefix(written, n.content()) {
				t.Fatalf("seed %d: the log has changed: %v", seed, err)
			}
			written = n.content()
		}
	}
}

func TestGapAfterAKillThatLeftARemovalUnsynced(t *testing.T) {
	n := newNode(t, 1, nil)
	n.appendCompacted(0)
	n.appendCompacted(0)
	n.flush()
	n.checkpoint()
	n.boot(n.mem.CrashAll())
	n.must(n.mem.Remove(fmt.Sprintf("/data/%v/%020d.gapless.tmp", testTP, 0)))
	n.must(n.open())
	n.appendCompacted(1)
	n.flush()
	n.boot(n.mem.CrashStrict())
	n.must(n.open())
}

func TestInterruptedTruncationMakesACompactedSegmentTheLast(t *testing.T) {
	n := newNode(t, 1, nil)
	for range 5 {
		n.appendCompacted(0)
	}
	n.must(n.log.Roll(now))
	n.flush()
	v := n.log.View()
	w, err := v.Rewrite(0, len(v.Parts()), 200)
	n.must(err)
	for s := batch.Scan(n.content()); s.Next(); {
		if offset := s.Header().BaseOffset; offset != 2 && offset != 4 {
			n.must(w.Append(s.Bytes()))
		}
	}
	n.must(w.Seal())
	n.must(n.log.Replace(w))
	n.must(n.log.SetCleaned(v, 5))
	n.appendCompacted(0)
	n.flush()
	n.checkpoint()

	mem, plan := n.mem.CrashAll(), vfs.NewPlan()
	n.bootOn(mem, vfs.WithErrors(mem, plan))
	n.must(n.open())
	plan.Arm(vfs.Fault{Ops: vfs.OpRemove, Name: ".log", Sticky: true})
	if n.log.Truncate(1) == nil {
		t.Fatal("the truncation was not interrupted")
	}
	for range 2 {
		n.boot(n.mem.CrashStrict())
		n.must(n.open())
	}
}
