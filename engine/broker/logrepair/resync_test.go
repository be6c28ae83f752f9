package logrepair

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
)

// compactAway rewrites the sealed segments without the batches that drop names.
func (n *node) compactAway(drop func(*batch.Header) bool) {
	n.cfg.Compact = true
	n.must(n.log.SetConfig(n.cfg))
	n.must(n.log.Roll(now))
	n.flush()
	v := n.log.View()
	w, err := v.Rewrite(0, len(v.Parts()), n.cfg.IndexInterval)
	n.must(err)
	for s := batch.Scan(n.content()); s.Next(); {
		if !drop(s.Header()) || s.Header().NextOffset() == v.EndOffset() {
			n.must(w.Append(s.Bytes()))
		}
	}
	rows, err := v.Aborted(0, v.EndOffset())
	for _, row := range rows {
		n.must(w.AppendAborted(row))
	}
	n.must(errors.Join(err, w.Seal(), n.log.Replace(w), n.log.SetCleaned(v, v.EndOffset())))
	n.checkpoint()
	_, err = n.dir.Sweep(100)
	n.must(err)
}

func plain(h *batch.Header) bool { return !h.HasProducerID() }

// middlePlainOffset returns the offset of the middle one of the batches that compactAway(plain)
// removes.
func (h *history) middlePlainOffset() int64 {
	dropped := slices.DeleteFunc(slices.Clone(h.batches[:len(h.batches)-1]), func(b []byte) bool { return !plain(headerOf(b)) })
	return headerOf(dropped[len(dropped)/2]).BaseOffset
}

// dropPlain removes from the history what compactAway(plain) removes from a log.
func (h *history) dropPlain() {
	last := h.batches[len(h.batches)-1]
	h.batches = append(slices.DeleteFunc(h.batches[:len(h.batches)-1], func(b []byte) bool { return plain(headerOf(b)) }), last)
}

// In a compacted log a base offset may move into a gap, where no neighbour contradicts it.
func TestBaseOffsetInAGap(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 6)), newHistory(seed, 40)
		n := newNodes(t, 1, h)[0]
		n.compactAway(plain)
		h.dropPlain()
		name, position := n.place(headerOf(h.batches[r.IntN(len(h.batches))]).BaseOffset)
		bit := r.Int64N([]int64{3, 64}[seed%2])
		n.must(n.mem.FlipBit(name, position+7-bit/8, uint(bit%8)))
		var got []int64
		if err := n.healBy(func() (err error) { got, err = n.consume(); return err }); err != nil || !slices.Equal(got, h.committed(0)) {
			t.Fatalf("seed %d: before a scrub, a consumer gets %v, %v; want %v", seed, got, err, h.committed(0))
		}
		n.heal()
		n.isWhole(h, 0, fmt.Sprintf("seed %d, bit %d at byte %d", seed, bit, position))
	}
}

// The gaps around a damaged batch of a compacted log may belong to other leader epochs than it does.
func TestRestoredBatchKeepsItsEpoch(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 9)), newHistory(seed, 40)
		n := newNodes(t, 1, h)[0]
		n.compactAway(plain)
		n.internal = true
		h.dropPlain()
		for range 5 {
			n.garble(headerOf(h.batches[r.IntN(len(h.batches))]).BaseOffset, 65, 1)
			n.heal()
			n.isWhole(h, 0, fmt.Sprint("seed ", seed))
		}
	}
}

// The other replica has compacted the damaged batch away, perhaps with records before it that it
// deleted. Those must not stay here without it.
func TestCompactedLogIsCopiedWhole(t *testing.T) {
	h := newHistory(4, 60)
	all := newNodes(t, 2, h)
	n, donor := all[0], all[1]
	donor.compactAway(plain)
	n.cfg.Compact = true
	n.garble(h.middlePlainOffset(), 30, 20)
	n.heal()
	want, _ := donor.consume()
	if got, err := n.consume(); err != nil || !slices.Equal(got, want) || len(want) == len(h.committed(0)) || n.outcomes[0].State != damage.Repaired {
		t.Fatalf("%+v: a consumer gets %v, %v; want %v", n.outcomes, got, err, want)
	}
}

// After a power cut, the checkpoint has no leader epochs for the log. The batches tell them.
func TestCompactedLogIsCopiedWholeAfterAPowerCut(t *testing.T) {
	h := newHistory(4, 60)
	all := newNodes(t, 2, h)
	n, donor := all[0], all[1]
	donor.compactAway(plain)
	n.cfg.Compact, n.mem = true, n.mem.CrashStrict()
	n.garble(h.middlePlainOffset(), 70, 1)
	n.boot(n.mem)
	n.heal()
	want, _ := donor.consume()
	if got, err := n.consume(); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%+v: a consumer gets %v, %v; want %v", n.outcomes, got, err, want)
	}
}

// The only other copy is on a replica that was offline while this one compacted. It has records
// whose tombstones are gone, so it is no donor, whether it is just behind, has a diverged tail, or
// has set its log aside. One flipped bit is corrected instead. Wider damage waits for an admin.
func TestOutdatedReplicaIsNoDonor(t *testing.T) {
	h := newHistory(4, 60)
	// The damaged batch follows one that compaction removed, so the two logs differ there.
	at := 5 + slices.IndexFunc(h.batches[5:], func(b []byte) bool { return plain(headerOf(b)) })
	at += slices.IndexFunc(h.batches[at:], func(b []byte) bool { return !plain(headerOf(b)) && !headerOf(b).Attributes.Control() })
	damaged := headerOf(h.batches[at])
	diverged := slices.Clone(h.batches[:at+6])
	for i := at + 2; i < len(diverged); i++ {
		diverged[i] = slices.Clone(diverged[i])
		batch.Stamp(diverged[i], headerOf(diverged[i]).BaseOffset, 100)
	}
	for name, other := range map[string][][]byte{"behind": h.batches[:at+1], "diverged": diverged, "set aside": nil} {
		for _, bytes := range []int64{1, 20} {
			n := connect(newNode(t, 1, h.batches), newNode(t, 2, other))[0]
			n.peers[0].outdated = other == nil
			n.compactAway(plain)
			want, _ := n.consume()
			n.garble(damaged.BaseOffset, 62, bytes)
			if n.heal(); bytes > 1 {
				if out := n.outcomes[0]; out.State != damage.Waiting || !strings.Contains(out.Detail, "node 2 may have one, but it has missed deletions") {
					t.Fatalf("%s: %+v", name, out)
				}
				n.accept = true
				n.heal()
				losses, _ := n.dir.Integrity.Losses(testTP)
				want = slices.DeleteFunc(want, func(offset int64) bool {
					return offset >= damaged.BaseOffset && offset < damaged.NextOffset() || h.abortedBy(losses[0], offset)
				})
			}
			if got, err := n.consume(); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s, %d bytes: %+v: a consumer gets %v, %v; want %v", name, bytes, n.outcomes, got, err, want)
			}
		}
	}
}

// The first replica that responds has not reached the damaged batch, and the donor is unreachable
// for a moment. The log still becomes the donor's.
func TestCompactedLogIsCopiedFromOneDonor(t *testing.T) {
	h := newHistory(4, 60)
	for failingRead := range 8 {
		n, donor := newNode(t, 1, h.batches), newNode(t, 3, h.batches)
		connect(n, newNode(t, 2, h.batches[:3]), donor)
		donor.compactAway(plain)
		n.cfg.Compact = true
		reads := 0
		donor.onRead = func() { donor.away, reads = failingRead > 0 && reads == failingRead, reads+1 }
		n.garble(h.middlePlainOffset(), 30, 20)
		if err := n.healBy(func() error { _, err := n.scrub(); return err }); !errors.Is(err, errChanged) {
			n.must(err)
		}
		n.heal()
		want, _ := donor.consume()
		if got, err := n.consume(); err != nil || !slices.Equal(got, want) {
			t.Fatalf("read %d fails: %+v: a consumer gets %v, %v; want %v", failingRead, n.outcomes, got, err, want)
		}
	}
}

// Another batch of a compacted log is damaged on both replicas. Exactly that batch is lost, and the
// rest is still copied whole, whether the loss is recorded by this repair or was by an earlier one.
func TestCompactedLogIsCopiedWholeAroundALoss(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 8)), newHistory(seed, 60)
		all := newNodes(t, 2, h)
		n, donor := all[0], all[1]
		donor.compactAway(plain)
		n.cfg.Compact = true
		kept, _ := donor.consume()
		pick := func(ok func(*batch.Header) bool) *batch.Header {
			all := slices.DeleteFunc(slices.Clone(h.batches[:len(h.batches)-1]), func(b []byte) bool { return !ok(headerOf(b)) })
			return headerOf(all[r.IntN(len(all))])
		}
		lost := pick((*batch.Header).HasProducerID)
		// The donor cannot tell what it had compacted next to its damaged batch. Those records stay.
		nextToLost := func(offset int64) bool {
			return h.producerAt(offset) < 0 && !slices.ContainsFunc(h.batches, func(b []byte) bool {
				base := headerOf(b).BaseOffset
				return !plain(headerOf(b)) && min(offset, lost.BaseOffset) < base && base < max(offset, lost.BaseOffset)
			})
		}
		n.garble(lost.BaseOffset, 30, 20)
		donor.garble(lost.BaseOffset, 30, 20)
		if seed%2 == 0 {
			n.heal()
		}
		n.garble(pick(func(b *batch.Header) bool { return plain(b) && !nextToLost(b.BaseOffset) }).BaseOffset, 30, 20)
		n.heal()
		losses, err := n.dir.Integrity.Losses(testTP)
		if err != nil || len(losses) != 1 || losses[0].From != lost.BaseOffset || losses[0].To != lost.NextOffset() {
			t.Fatalf("seed %d: %+v was damaged, and the losses are %+v, %v", seed, lost, losses, err)
		}
		want := slices.DeleteFunc(kept, func(offset int64) bool {
			return offset >= lost.BaseOffset && offset < lost.NextOffset() || h.abortedBy(losses[0], offset) || nextToLost(offset)
		})
		if got, err := n.consume(); err != nil || !slices.Equal(slices.DeleteFunc(got, nextToLost), want) {
			t.Fatalf("seed %d: %+v: a consumer gets %v, %v; want %v", seed, n.outcomes, got, err, want)
		}
	}
}

// The replica that has the damaged batch goes offline during the repair, and the remaining one has
// compacted that batch away. The log must equal one of theirs, never a mixture.
func TestSourceGoesOfflineDuringRepair(t *testing.T) {
	for reads := range 4 {
		h := newHistory(4, 60)
		all := newNodes(t, 3, h)
		n, first, donor := all[0], all[1], all[2]
		donor.compactAway(plain)
		n.cfg.Compact = true
		left := reads
		first.onRead = func() { first.away, left = left <= 0, left-1 }
		n.garble(h.middlePlainOffset(), 30, 20)
		if err := n.healBy(func() error { _, err := n.scrub(); return err }); errors.Is(err, errChanged) {
			n.heal()
		} else {
			n.must(err)
		}
		compacted, _ := donor.consume()
		if got, err := n.consume(); err != nil || !slices.Equal(got, compacted) && !slices.Equal(got, h.committed(0)) {
			t.Fatalf("offline after %d reads: %+v: a consumer gets %v, %v", reads, n.outcomes, got, err)
		}
	}
}

// A follower's last batch, after a gap and beyond the recovery point, has a flipped bit. The leader
// has compacted it away since, and its next batch is of a later epoch. Nothing is lost.
func TestLastBatchCompactedAwayElsewhere(t *testing.T) {
	var batches [][]byte
	for i, epoch := range []int32{1, 1, 1, 2, 2} {
		b := batch.NewBuilder(batch.NewOptions())
		b.Append(now.UnixMilli(), []byte("key"), fmt.Append(nil, "value at ", i))
		whole, _ := b.Build(nil)
		batch.Stamp(whole, int64(i), epoch)
		batches = append(batches, whole)
	}
	all := connect(newNode(t, 1, [][]byte{batches[0], batches[2]}), newNode(t, 2, batches))
	all[1].compactAway(func(h *batch.Header) bool { return h.BaseOffset > 0 })
	n := all[0]
	n.cfg.Compact, n.mem = true, n.mem.CrashStrict()
	n.garble(2, 70, 1)
	n.boot(n.mem)
	n.heal()
	if end := n.log.View().EndOffset(); n.outcomes[0].State != damage.Repaired || end != 3 {
		t.Errorf("the log ends at %d after %+v", end, n.outcomes)
	}
}
