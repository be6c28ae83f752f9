package logrepair

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// copyCompacted appends the same compacted log to each node, in appends of one to three batches, as a
// follower does.
func copyCompacted(r *rand.Rand, nodes []*node, h *history, appends int) {
	for range appends {
		var all []byte
		offset := nodes[0].log.View().EndOffset()
		for range 1 + r.IntN(3) {
			offset += r.Int64N(2) * r.Int64N(40)
			builder := batch.NewBuilder(batch.NewOptions())
			builder.Append(now.UnixMilli(), []byte("key"), fmt.Append(nil, "value at ", offset, strings.Repeat(".", 100)))
			b, err := builder.Build(nil)
			nodes[0].must(err)
			batch.Stamp(b, offset, 1)
			h.batches, all, offset = append(h.batches, b), append(all, b...), offset+1
		}
		for _, n := range nodes {
			n.cfg.Compact = true
			n.must(n.log.SetConfig(n.cfg))
			_, err := n.log.Append(now, all)
			n.must(err)
			n.flush()
			n.log.SetHighWatermark(offset)
		}
	}
}

// flipOffset flips one of the low bits of a batch's base offset, which are those that fit into gaps.
func (n *node) flipOffset(r *rand.Rand, b []byte) {
	name, position := n.place(headerOf(b).BaseOffset)
	n.must(n.mem.FlipBit(name, position+7, r.UintN(6)))
}

func (n *node) offsetFiles() []vfs.Info {
	return slices.DeleteFunc(n.files(), func(f vfs.Info) bool { return !strings.HasSuffix(f.Name, ".offsets.tmp") })
}

// Every batch is tried, with and without another replica, after a clean stop and after a power cut.
// Consumers must not get a moved batch even before a scrub.
func TestFlippedOffsetInACopiedCompactedLog(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 30)), &history{}
		nodes := newNodes(t, 1+int32(seed%2), h)
		copyCompacted(r, nodes, h, 1+r.IntN(8))
		n := nodes[0]
		image := n.mem.CrashStrict()
		if r.IntN(2) == 0 {
			n.stop()
			image = n.mem
		}
		for i, b := range h.batches {
			n.mem, n.outcomes = image.CrashAll(), nil
			n.flipOffset(r, b)
			n.boot(n.mem)
			if r.IntN(2) == 0 {
				n.must(n.healBy(func() error { _, err := n.consume(); return err }))
			}
			n.heal()
			n.isWhole(h, 0, fmt.Sprintf("seed %d, batch %d", seed, i))
		}
	}
}

// A crash can keep batches without their rows, or rows without their batches. Neither may count as
// damage, or leave a batch unprotected.
func TestCopiedGapsSurviveCrashesAndTruncations(t *testing.T) {
	for seed := range 4 * seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 31)), &history{}
		nodes := newNodes(t, 1, h)
		n := nodes[0]
		for range 3 {
			copyCompacted(r, nodes, h, 1+r.IntN(3))
			if r.IntN(2) == 0 {
				n.must(n.log.Truncate(headerOf(h.batches[r.IntN(len(h.batches))]).BaseOffset))
				n.flush()
			}
			for range r.IntN(4) {
				n.appendCompacted(r.Int64N(20))
			}
			n.boot(n.mem.Crash(r))
			n.must(n.open())
			h.batches = nil
			for s := batch.Scan(n.content()); s.Next(); {
				h.batches = append(h.batches, s.Bytes())
			}
			n.isWhole(h, 0, fmt.Sprint("seed ", seed))
		}
		copyCompacted(r, nodes, h, 1)
		n.stop()
		n.flipOffset(r, h.batches[r.IntN(len(h.batches))])
		n.boot(n.mem)
		n.heal()
		n.isWhole(h, 0, fmt.Sprint("after the flip, seed ", seed))
	}
}

// The offsets stay protected after damage to the rows, and after a repair that rewrites the segment.
func TestCopiedGapsAreProtectedAfterARepair(t *testing.T) {
	for seed := range 2 * seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 32)), &history{}
		nodes := newNodes(t, 2, h)
		n := nodes[0]
		for len(n.offsetFiles()) == 0 {
			copyCompacted(r, nodes, h, 4)
		}
		n.checkpoint()
		victim, rows := h.batches[r.IntN(len(h.batches))], n.offsetFiles()[0]
		switch seed % 3 {
		case 0:
			n.must(n.mem.FlipBit(rows.Name, r.Int64N(rows.Size), r.UintN(8)))
		case 1:
			n.must(n.mem.Remove(rows.Name))
		case 2:
			n.garble(headerOf(victim).BaseOffset, 70, 5)
		}
		n.heal()
		if len(n.outcomes) == 0 {
			t.Fatalf("seed %d: the scrub found no damage", seed)
		}
		repaired := n.content() // a repair can add an empty batch at the end of a gap
		n.stop()
		n.flipOffset(r, victim)
		n.boot(n.mem)
		n.heal()
		if got, err := n.consume(); err != nil || !slices.Equal(got, h.committed(0)) || !bytes.Equal(n.content(), repaired) {
			t.Fatalf("seed %d: the log has changed, and serves %v, %v", seed, got, err)
		}
	}
}

func TestRowsOfOtherBatchesHaveNoEffect(t *testing.T) {
	var nodes [2]*node
	for i := range nodes {
		nodes[i] = newNode(t, 1, nil)
		for range 4 {
			nodes[i].appendCompacted(int64(1 + i))
		}
		nodes[i].stop()
	}
	n, name := nodes[0], nodes[0].offsetFiles()[0].Name
	foreign, err := vfs.ReadFile(nodes[1].mem, name, 1<<20)
	n.must(err)
	f, err := n.mem.Open(name, vfs.ReadWrite)
	n.must(err)
	_, err = f.WriteAt(foreign, 0)
	n.must(err)
	before := n.content()
	n.boot(n.mem)
	n.heal()
	if !bytes.Equal(n.content(), before) || len(n.outcomes) > 0 {
		t.Fatalf("the log was repaired: %+v", n.outcomes)
	}
}
