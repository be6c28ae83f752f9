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

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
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

// Operators delete all index files to have them rebuilt, as they would with Kafka. The power may fail
// at any point of that rebuild.
func TestDeletedIndexesAreRebuilt(t *testing.T) {
	rebuildWithout(t, "index", ".txnsum")
	rebuildWithout(t, "index", ".txnsum", "recovery-point-offset-checkpoint")
}

// removeFiles deletes the files whose names have one of the suffixes.
func (n *node) removeFiles(suffixes ...string) {
	for _, f := range n.files() {
		if slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(f.Name, suffix) }) {
			n.must(n.mem.Remove(f.Name))
			n.must(n.mem.SyncDir(path.Dir(f.Name)))
		}
	}
}

func rebuildWithout(t *testing.T, suffixes ...string) {
	h := newHistory(6, 60)
	for cut := 1; ; cut++ {
		n := newNodes(t, 1, h)[0]
		n.stop()
		n.removeFiles(suffixes...)
		plan := vfs.NewPlan()
		n.bootOn(n.mem, vfs.WithErrors(n.mem, plan))
		plan.Arm(vfs.Fault{Ops: vfs.OpSync | vfs.OpSyncDir, Nth: cut, Sticky: true})
		finished := n.open() == nil
		if finished {
			n.isWhole(h, 0, fmt.Sprintf("without %q", suffixes))
		}
		n.boot(n.mem.Crash(rand.New(rand.NewPCG(uint64(cut), 7))))
		n.must(n.open())
		n.isWhole(h, 0, fmt.Sprintf("without %q, power cut at sync %d", suffixes, cut))
		if finished {
			return
		}
	}
}

// A repair removes these two indexes itself. A rebuild from the whole log would keep the partition
// offline for longer, and would fail at damage in any other segment.
func TestSegmentsWithOnlyCommitsNeedNoTransactionIndex(t *testing.T) {
	n := newNodes(t, 1, newHistory(6, 60))[0]
	n.stop()
	n.removeFiles(".index", ".timeindex")
	n.boot(n.mem)
	log, err := n.dir.Open(testTP, n.cfg)
	n.must(err)
	if r := log.Recovery(); r.Rebuilt == 0 || r.AbortedUnchecked {
		t.Errorf("recovery: %+v", r)
	}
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

// A missing segment has lost its transaction index too. The index must be rebuilt even if the
// repair is interrupted after it has restored the batches.
func TestPowerCutWhileRestoringAMissingSegment(t *testing.T) {
	h := newHistory(1, 60)
	n := newNodes(t, 2, h)[0]
	n.stop()
	_, err := n.mem.Stat("/data/orders-0/00000000000000000000.txnindex")
	n.must(err)
	for _, f := range n.files() {
		if strings.Contains(f.Name, "/00000000000000000000.") {
			n.must(n.mem.Remove(f.Name))
		}
	}
	mem := n.mem
	var images []*vfs.Mem
	mem.OnSync(func(int, string) { images = append(images, mem.CrashAll(), mem.CrashStrict()) })
	n.boot(mem)
	n.heal()
	for i, image := range images {
		n.boot(image)
		n.heal()
		n.isWhole(h, 0, fmt.Sprint("image ", i))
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
