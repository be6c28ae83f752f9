package logrepair

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/seglog"
	"cairn/engine/internal/damage"
	"cairn/platform/vfs"
)

var seeds = flag.Uint64("repair.seeds", 200, "seeds of each property test")

func seedCount() uint64 {
	if testing.Short() {
		return min(*seeds, 30)
	}
	return *seeds
}

// flipSomewhere inverts a bit in a file of a random type. In a segment, half of the flips hit the
// header fields outside the CRC.
func flipSomewhere(n *node, r *rand.Rand) string {
	byType := map[string][]vfs.Info{}
	var types []string
	for _, f := range n.files() {
		kind := strings.TrimLeft(path.Base(f.Name), "0123456789")
		if byType[kind] = append(byType[kind], f); len(byType[kind]) == 1 {
			types = append(types, kind)
		}
	}
	kind := ".log"
	if r.IntN(2) == 0 {
		kind = types[r.IntN(len(types))]
	}
	f := byType[kind][r.IntN(len(byType[kind]))]
	position, bit := r.Int64N(f.Size), r.UintN(8)
	if b, _ := vfs.ReadFile(n.mem, f.Name, 1<<20); kind == ".log" && r.IntN(2) == 0 {
		begin := int64(0)
		for s := batch.Scan(b); s.Next() && int64(s.Position()) <= position; {
			begin = int64(s.Position())
		}
		position = begin + r.Int64N(17)
	}
	n.must(n.mem.FlipBit(f.Name, position, bit))
	return fmt.Sprintf("bit %d of byte %d of %s", bit, position, f.Name)
}

// One bit flips in any file, while the node runs, after a clean stop, or after a power cut. No
// consumer gets a wrong record, with or without a scrub, and a scrub leaves the replica whole.
func TestFlipInAnyFileIsRepaired(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 1)), newHistory(seed, 40)
		n := newNodes(t, 2, h)[0]
		start := r.Int64N(8)
		n.await(func(done func(error)) { n.must(n.log.AdvanceStart(start, done)) })
		n.checkpoint()
		n.log.Recent.Age(n.log.View().EndOffset())
		n.log.Recent.Age(n.log.View().EndOffset())
		switch seed % 3 {
		case 1:
			n.stop()
		case 2:
			n.mem = n.mem.CrashStrict()
		}
		context := fmt.Sprintf("seed %d, %s", seed, flipSomewhere(n, r))
		if seed%3 > 0 {
			n.boot(n.mem)
		}
		var got []int64
		if err := n.healBy(func() (err error) { got, err = n.consume(); return err }); err != nil || !slices.Equal(got, h.committed(start)) {
			t.Fatalf("%s: a consumer gets %v, %v; want %v", context, got, err, h.committed(start))
		}
		n.heal()
		n.isWhole(h, start, context)
	}
}

// Acknowledged batches beyond the recovery point are not taken for a torn write.
func TestFlipBeyondTheRecoveryPoint(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 2)), newHistory(seed, 25)
		n := newNodes(t, 2, h)[0]
		n.mem = n.mem.CrashStrict()
		i := r.IntN(len(h.batches))
		at := r.Int64N([]int64{17, int64(len(h.batches[i]))}[r.IntN(2)])
		if at == 15 {
			continue // no checkpoint has the epochs yet, and a small change gives a possible one: see FORMAT.md
		}
		n.cfg.EpochsBelow = headerOf(h.batches[len(h.batches)-1]).LeaderEpoch + 1
		name, position := n.place(headerOf(h.batches[i]).BaseOffset)
		n.must(n.mem.FlipBit(name, position+at, r.UintN(8)))
		n.boot(n.mem)
		context := fmt.Sprintf("seed %d, byte %d of batch %d of %d, in %s at %d", seed, at, i, len(h.batches), name, position)
		if err := n.healBy(func() error { _, err := n.scrub(); return err }); err != nil {
			t.Fatalf("%s: %v", context, err)
		}
		n.isWhole(h, 0, context)
	}
}

// All replicas are damaged, and none can serve. Each batch has one good copy somewhere.
func TestReplicasDamagedInDifferentPlaces(t *testing.T) {
	for seed := range seedCount() / 4 {
		r, h := rand.New(rand.NewPCG(seed, 3)), newHistory(seed, 40)
		all := newNodes(t, 3, h)
		for _, n := range all {
			n.stop()
		}
		for _, i := range slices.Backward(slices.Sorted(slices.Values(r.Perm(len(h.batches))[:12]))) {
			spared := r.IntN(3)
			for j, n := range all {
				if from := r.Int64N(int64(len(h.batches[i])) - 20); j != spared {
					n.garble(headerOf(h.batches[i]).BaseOffset, from, 20)
				}
			}
		}
		for _, n := range all {
			n.boot(n.mem)
		}
		for _, n := range all {
			n.heal()
			n.isWhole(h, 0, fmt.Sprint("seed ", seed))
		}
	}
}

// Without another copy, exactly the damaged batches are lost, and no aborted record appears.
func TestLossIsExactAndHidesAbortedRecords(t *testing.T) {
	markers := 0
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 4)), newHistory(seed, 40)
		n := newNodes(t, 1, h)[0]
		n.stop()
		lost := h.batches[r.IntN(len(h.batches))]
		head, from := headerOf(lost), r.Int64N(int64(len(lost))-25)
		n.garble(head.BaseOffset, from, 25)
		n.boot(n.mem)
		n.heal()
		losses, err := n.dir.Integrity.Losses(testTP)
		if err != nil || len(losses) != 1 || losses[0].From != head.BaseOffset || losses[0].To != head.NextOffset() {
			t.Fatalf("seed %d: offsets %d to %d were damaged, and the losses are %+v, %v", seed, head.BaseOffset, head.LastOffset(), losses, err)
		}
		if kept, err := vfs.ReadFile(n.mem, losses[0].Path, 1<<20); err != nil || len(kept) != len(lost) || !bytes.Equal(kept[:from], lost[:from]) {
			t.Fatalf("seed %d: %d of %d bytes are quarantined: %v", seed, len(kept), len(lost), err)
		}
		markers += len(losses[0].Aborted)
		want := slices.DeleteFunc(h.committed(0), func(offset int64) bool {
			return offset >= head.BaseOffset && offset < head.NextOffset() || h.abortedBy(losses[0], offset)
		})
		got, err := n.consume()
		if slices.ContainsFunc(got, func(offset int64) bool { return h.aborted[offset] }) || err != nil {
			t.Fatalf("seed %d: bytes from %d of %+v, %+v: aborted records are served: %v, %v; want %v", seed, from, head, losses, got, err, want)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: bytes from %d of %+v, %+v: a consumer gets %v, want %v", seed, from, head, losses, got, want)
		}
	}
	if markers == 0 {
		t.Error("no marker was lost")
	}
}

// abortedBy reports whether a record belongs to a transaction that counts as aborted after a loss.
func (h *history) abortedBy(loss seglog.Loss, offset int64) bool {
	return slices.ContainsFunc(loss.Aborted, func(x seglog.LostTxn) bool {
		return offset >= x.FirstOffset && offset < loss.From && h.producerAt(offset) == x.ProducerID
	})
}

func (h *history) producerAt(offset int64) int64 {
	return headerOf(h.batches[slices.IndexFunc(h.batches, func(b []byte) bool { return headerOf(b).NextOffset() > offset })]).ProducerID
}

// A single node loses nothing to a flip outside the CRC, in a marker, or in a coordinator's batch.
func TestRestoredFromOwnBytes(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 5)), newHistory(seed, 30)
		n := newNodes(t, 1, h)[0]
		n.stop()
		b := h.batches[r.IntN(len(h.batches))]
		at := r.Int64N(17)
		if n.internal = seed%2 == 0; n.internal || headerOf(b).Attributes.Control() {
			at = r.Int64N(int64(len(b)))
		}
		name, position := n.place(headerOf(b).BaseOffset)
		n.must(n.mem.FlipBit(name, position+at, r.UintN(8)))
		n.boot(n.mem)
		n.heal()
		n.isWhole(h, 0, fmt.Sprintf("seed %d, byte %d of %+v", seed, at, headerOf(b)))
	}
}

func TestWaitsForAReplicaThatIsAway(t *testing.T) {
	h := newHistory(1, 30)
	offset := headerOf(h.batches[10]).BaseOffset
	for _, accept := range []bool{false, true} {
		all := newNodes(t, 3, h)
		n := all[0]
		n.garble(offset, 30, 20)
		all[1].garble(offset, 35, 20)
		all[2].away = true
		before := n.content()
		n.heal()
		if out := n.outcomes[0]; out.State != damage.Waiting || !slices.Equal(out.WaitFor, []int32{3}) || !strings.Contains(out.Detail, fmt.Sprint(" ", offset)) {
			t.Fatalf("%+v", out)
		}
		if !bytes.Equal(n.content(), before) {
			t.Fatal("a repair that waits has changed the log")
		}
		n.must(n.dir.Close())
		n.boot(n.mem)
		var err error
		if n.log, err = n.dir.Open(testTP, n.cfg); err != nil || n.log.Recovery().Damaged == "" {
			t.Fatalf("a restart has forgotten the damage: %v", err)
		}
		span, err := n.log.View().ReadVerified(seglog.Consumer, 0, 1<<20, offset+10, true)
		if got := readSpan(span); err != nil || !bytes.Equal(got, bytes.Join(h.batches[:10], nil)) {
			t.Fatalf("%d bytes before the damage are served: %v", len(got), err)
		}
		n.accept, all[2].away = accept, accept
		n.heal()
		if !accept {
			n.isWhole(h, 0, "the replica is back")
			continue
		}
		if out := n.outcomes[1]; out.State != damage.Lost || out.LostOffsets != headerOf(h.batches[10]).NextOffset()-offset {
			t.Fatalf("%+v", out)
		}
		// The filler is no copy: the other damaged replica takes the records from the third.
		all[2].away = false
		all[1].heal()
		all[1].isWhole(h, 0, "beside a filler")
	}
}

func TestCoordinatorRecordsNeedAnAdmin(t *testing.T) {
	h := newHistory(2, 20)
	n := newNodes(t, 1, h)[0]
	n.internal = true
	n.garble(headerOf(h.batches[5]).BaseOffset, 30, 20)
	n.heal()
	n.accept = true
	n.heal()
	if len(n.outcomes) != 2 || n.outcomes[0].State != damage.Unrepairable || n.outcomes[1].State != damage.Lost {
		t.Fatalf("%+v", n.outcomes)
	}
}

// A replica that has the same offsets from another leader is no source.
func TestBatchesOfAnotherEpochAreNotTaken(t *testing.T) {
	h := newHistory(3, 20)
	var diverged [][]byte
	for _, b := range h.batches {
		b = slices.Clone(b)
		batch.Stamp(b, headerOf(b).BaseOffset, 100)
		diverged = append(diverged, b)
	}
	n := connect(newNode(t, 1, h.batches), newNode(t, 2, diverged))[0]
	n.garble(headerOf(h.batches[5]).BaseOffset, 30, 20)
	n.heal()
	if n.outcomes[0].State != damage.Lost {
		t.Fatalf("%+v", n.outcomes)
	}
}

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

// In a compacted log a base offset may move into a gap, where no neighbour contradicts it.
func TestBaseOffsetInAGap(t *testing.T) {
	for seed := range seedCount() {
		r, h := rand.New(rand.NewPCG(seed, 6)), newHistory(seed, 40)
		n := newNodes(t, 1, h)[0]
		n.compactAway(plain)
		last := h.batches[len(h.batches)-1]
		h.batches = append(slices.DeleteFunc(h.batches[:len(h.batches)-1], func(b []byte) bool { return plain(headerOf(b)) }), last)
		name, position := n.place(headerOf(h.batches[r.IntN(len(h.batches))]).BaseOffset)
		bit := r.Int64N([]int64{3, 64}[seed%2])
		n.must(n.mem.FlipBit(name, position+7-bit/8, uint(bit%8)))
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
		last := h.batches[len(h.batches)-1]
		h.batches = append(slices.DeleteFunc(h.batches[:len(h.batches)-1], func(b []byte) bool { return plain(headerOf(b)) }), last)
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
	dropped := slices.DeleteFunc(slices.Clone(h.batches[:len(h.batches)-1]), func(b []byte) bool { return !plain(headerOf(b)) })
	n.garble(headerOf(dropped[len(dropped)/2]).BaseOffset, 30, 20)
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
	dropped := slices.DeleteFunc(slices.Clone(h.batches[:len(h.batches)-1]), func(b []byte) bool { return !plain(headerOf(b)) })
	n.garble(headerOf(dropped[len(dropped)/2]).BaseOffset, 70, 1)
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
	dropped := slices.DeleteFunc(slices.Clone(h.batches[:len(h.batches)-1]), func(b []byte) bool { return !plain(headerOf(b)) })
	for failingRead := range 8 {
		n, donor := newNode(t, 1, h.batches), newNode(t, 3, h.batches)
		connect(n, newNode(t, 2, h.batches[:3]), donor)
		donor.compactAway(plain)
		n.cfg.Compact = true
		reads := 0
		donor.onRead = func() { donor.away, reads = failingRead > 0 && reads == failingRead, reads+1 }
		n.garble(headerOf(dropped[len(dropped)/2]).BaseOffset, 30, 20)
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
		dropped := slices.DeleteFunc(slices.Clone(h.batches[:len(h.batches)-1]), func(b []byte) bool { return !plain(headerOf(b)) })
		n.garble(headerOf(dropped[len(dropped)/2]).BaseOffset, 30, 20)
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

// Power is lost at each flush of a repair. The next start finds a log that can still be repaired.
func TestPowerCutDuringRepair(t *testing.T) {
	h := newHistory(5, 50)
	marker := headerOf(h.batches[slices.IndexFunc(h.batches, func(b []byte) bool { return headerOf(b).Attributes.Control() })])
	data := headerOf(h.batches[20+slices.IndexFunc(h.batches[20:], func(b []byte) bool { return plain(headerOf(b)) })])
	for name, prepare := range map[string]func() *node{
		"copied": func() *node { n := newNodes(t, 2, h)[0]; n.garble(marker.BaseOffset, 30, 20); return n },
		"lost":   func() *node { n := newNodes(t, 1, h)[0]; n.garble(marker.BaseOffset, 30, 20); return n },
		"compacted": func() *node {
			all := newNodes(t, 2, h)
			all[1].compactAway(plain)
			all[0].cfg.Compact = true
			all[0].garble(data.BaseOffset, 30, 20)
			return all[0]
		},
	} {
		n := prepare()
		n.heal()
		want, _ := n.consume()
		for cut := 0; ; cut++ {
			n := prepare()
			n.stop()
			plan := vfs.NewPlan()
			n.bootOn(n.mem, vfs.WithErrors(n.mem, plan))
			plan.Arm(vfs.Fault{Ops: vfs.OpSync | vfs.OpSyncDir, Nth: cut + 1, Sticky: true})
			if n.healBy(func() error { _, err := n.scrub(); return err }) == nil {
				if cut < 3 {
					t.Errorf("%s: only %d flushes", name, cut)
				}
				break
			}
			for mem, seed := n.mem, uint64(0); seed < 4; seed++ {
				n.boot(mem.Crash(rand.New(rand.NewPCG(seed, 7))))
				n.heal()
				if got, err := n.consume(); err != nil || !slices.Equal(got, want) {
					t.Fatalf("%s, flush %d, seed %d: a consumer gets %v, %v; want %v", name, cut, seed, got, err, want)
				}
			}
		}
	}
}

// The transaction indexes of an earlier build have no checksums. They are not trusted.
func TestIndexWithoutChecksumsIsRebuilt(t *testing.T) {
	h := newHistory(6, 60)
	n := newNodes(t, 1, h)[0]
	n.stop()
	for _, f := range n.files() {
		switch path.Ext(f.Name) {
		case ".txnsum":
			n.must(n.mem.Remove(f.Name))
		case ".txnindex":
			n.must(n.mem.FlipBit(f.Name, 9, 2)) // the producer id
		}
	}
	n.boot(n.mem)
	n.must(n.open())
	n.isWhole(h, 0, "after an upgrade")
}

// Files that lose their end or their name are repaired like those with flipped bits.
func TestTruncatedAndDeletedFiles(t *testing.T) {
	h := newHistory(8, 60)
	for _, compact := range []bool{false, true} {
		for _, running := range []bool{false, true} {
			for i := range newNode(t, 1, h.batches).files() {
				for _, remove := range []bool{false, true} {
					n := newNodes(t, 2, h)[0]
					f := n.files()[i]
					if ext := path.Ext(f.Name); ext == ".snapshot" || remove && path.Dir(f.Name) == "/data" {
						continue // these may be missing
					}
					n.cfg.Compact = compact
					n.must(n.log.SetConfig(n.cfg))
					if n.checkpoint(); !running {
						n.stop()
					}
					destroy(n, f, remove)
					if !running {
						n.boot(n.mem)
					}
					context := fmt.Sprintf("%s, removed %v, running %v, compact %v", f.Name, remove, running, compact)
					if err := n.healBy(func() error { _, err := n.scrub(); return err }); err != nil {
						t.Fatalf("%s: %v", context, err)
					}
					if !remove || path.Base(f.Name) != "partition.metadata" { // package topics assigns the id again
						n.isWhole(h, 0, context)
					}
				}
			}
		}
	}
}

// A first segment that is gone with all its files was not deleted by retention.
func TestMissingFirstSegment(t *testing.T) {
	h := newHistory(9, 60)
	for count := range int32(2) {
		n := newNodes(t, count+1, h)[0]
		second := n.log.View().Parts()[0].End
		n.stop()
		for _, f := range n.files() {
			if strings.Contains(f.Name, "/00000000000000000000.") {
				n.must(n.mem.Remove(f.Name))
			}
		}
		n.boot(n.mem)
		n.heal()
		if count > 0 {
			n.isWhole(h, 0, "with another replica")
		} else if out := n.outcomes[0]; out.State != damage.Lost || out.LostOffsets != second {
			t.Errorf("alone: %+v", out)
		}
	}
}

// destroy removes a file, zeroes a text file, and empties any other.
func destroy(n *node, f vfs.Info, remove bool) {
	if remove {
		n.must(n.mem.Remove(f.Name))
		return
	}
	file, err := n.mem.Open(f.Name, vfs.ReadWrite)
	n.must(err)
	if strings.HasPrefix(path.Base(f.Name), "0") {
		err = file.Truncate(0)
	} else {
		_, err = file.WriteAt(make([]byte, f.Size), 0)
	}
	n.must(errors.Join(err, file.Close()))
}

// Whatever bytes a segment has, its repair ends, and leaves a log that passes a scrub.
func FuzzSegment(f *testing.F) {
	h := newHistory(7, 12)
	f.Add(uint16(70), []byte{0xff}, false)
	f.Add(uint16(100), make([]byte, 300), true)
	f.Add(uint16(61), h.batches[3], false)
	f.Fuzz(func(t *testing.T, position uint16, garbage []byte, alone bool) {
		n := newNodes(t, 2, h)[0]
		if n.stop(); alone {
			n.peers = nil
		}
		name, _ := n.place(0)
		file, err := n.mem.Open(name, vfs.ReadWrite)
		n.must(err)
		size, _ := file.Size()
		at := int64(position) % size
		_, err = file.WriteAt(garbage[:min(int64(len(garbage)), size-at)], at)
		n.must(errors.Join(err, file.Close()))
		n.boot(n.mem)
		n.heal()
		if end := n.log.View().EndOffset(); end != headerOf(h.batches[len(h.batches)-1]).NextOffset() {
			t.Fatalf("the log ends at %d; repairs: %+v", end, n.outcomes)
		}
	})
}
