package logrepair

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
)

// crashAfterElections returns a follower that lost its power before any checkpoint. Most leader
// epochs of its log have one or two batches, and the log ends shortly after its first segment.
func crashAfterElections(t *testing.T, seed uint64, r *rand.Rand) (*node, *history) {
	h, epoch := newHistory(seed, 12+r.IntN(5)), r.Int32N(8)
	for _, b := range h.batches {
		epoch += r.Int32N(2) * (1 + r.Int32N(3))
		batch.Stamp(b, headerOf(b).BaseOffset, epoch)
	}
	all := newNodes(t, 2, h)
	all[1].leaderEpoch = epoch + 1 + r.Int32N(3)
	all[0].cfg.EpochsBelow = all[1].leaderEpoch + 1
	all[0].mem = all[0].mem.CrashStrict()
	return all[0], h
}

// When two leader epochs are out of order, either batch may have the flipped bit. The leader's copy
// decides. Without the leader, the epochs are a guess, but every record is kept.
func TestEpochsOutOfOrder(t *testing.T) {
	repairs := 0
	for seed := range 10 * seedCount() {
		r := rand.New(rand.NewPCG(seed, 12))
		n, h := crashAfterElections(t, seed, r)
		n.peers[0].away = seed%3 == 0
		i, bit := len(h.batches)-1-r.IntN(8), r.UintN(5)
		name, position := n.place(headerOf(h.batches[i]).BaseOffset)
		n.must(n.mem.FlipBit(name, position+epochPosition+3, bit))
		n.boot(n.mem)
		context := fmt.Sprintf("seed %d, bit %d of batch %d of %d, at byte %d", seed, bit, i, len(h.batches), position)
		err := n.healBy(func() error { _, err := n.scrub(); return err })
		if err != nil || len(n.outcomes) > 3 || slices.ContainsFunc(n.outcomes, func(o Outcome) bool { return o.State != damage.Repaired }) {
			t.Fatalf("%s: %v after %+v", context, err, n.outcomes)
		}
		if got, err := n.consume(); err != nil || !slices.Equal(got, h.committed(0)) {
			t.Fatalf("%s: after %+v, a consumer gets %v, %v; want %v", context, n.outcomes, got, err, h.committed(0))
		}
		if len(n.outcomes) > 0 && !n.peers[0].away {
			repairs++
			n.isWhole(h, 0, context)
		}
	}
	if repairs == 0 {
		t.Fatal("no flip was detected")
	}
}

// An undetected flip can leave two replicas with different epochs for the same batch. They must
// still repair each other there, because no truncation would replace a filler.
func TestBatchWithAnotherEpochOnTheLeader(t *testing.T) {
	h := newHistory(1, 20)
	var other [][]byte
	for i, b := range h.batches {
		batch.Stamp(b, headerOf(b).BaseOffset, int32(2*i))
		other = append(other, bytes.Clone(b))
	}
	for i, b := range other[:len(other)-1] {
		b[epochPosition+3] ^= 1
		all := connect(newNode(t, 1, h.batches), newNode(t, 2, other))
		b[epochPosition+3] ^= 1
		all[1].leaderEpoch = 100
		all[0].garble(headerOf(b).BaseOffset, 30, 20)
		reads := 0
		all[1].onRead = func() { reads++; all[1].away = reads == 2 } // the comparison of the next batch
		if err := all[0].healBy(func() error { _, err := all[0].scrub(); return err }); !errors.Is(err, errChanged) {
			t.Fatalf("batch %d: a failed read ends the repair with %v, %+v", i, err, all[0].outcomes)
		}
		all[0].heal()
		all[0].isWhole(h, 0, fmt.Sprint("batch ", i))
	}
}
