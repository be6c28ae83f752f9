package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/logrepair"
	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/compact"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// replayedLog is a log with its producer state, without a shard. Its transactions have one batch,
// and are aborted at once: the abort markers are at the odd offsets.
type replayedLog struct {
	t         *testing.T
	fs        *vfs.Mem
	faults    *vfs.Plan
	clock     *clock.Virtual
	sched     *mailbox.Scheduler
	dir       *seglog.Dir
	log       *seglog.Log
	producers partition.Producers
}

// openReplayedLog opens the log as package topics does, but does not replay it yet.
func openReplayedLog(t *testing.T, fs *vfs.Mem) *replayedLog {
	r := &replayedLog{t: t, fs: fs, faults: vfs.NewPlan(), clock: clock.NewVirtual(time.Unix(1_700_000_000, 0))}
	r.sched = mailbox.NewScheduler(1, r.clock)
	cfg := testConfig().Log
	cfg.SegmentBytes = 500
	var err error
	r.dir, err = seglog.OpenDir(
		seglog.DirConfig{Path: "/data", ClusterID: "c", NodeID: 1, Limits: limits.Derive(0).Storage},
		seglog.Deps{
			FS: vfs.WithErrors(fs, r.faults), Syncer: syncer.New(r.sched, syncer.Config{Name: "d"}), Random: rand.NewChaCha8([32]byte{}),
		})
	r.must(err)
	if r.log, err = r.dir.Open(tp, cfg); errors.Is(err, seglog.ErrNotExist) {
		r.log, err = r.dir.Create(tp, seglog.ID{1}, cfg)
	}
	r.must(err)
	if r.log.Recovery().AbortedUnchecked {
		r.must(r.log.Close())
		r.must(logrepair.RebuildAborted(r.dir, tp, cfg, nil))
		r.log, err = r.dir.Open(tp, cfg)
		r.must(err)
	}
	r.log.KeepState(func(int64) []byte { return r.producers.MarshalSnapshot(nil) })
	return r
}

func (r *replayedLog) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// replay loads the producer state as a restart does, and checks the index.
func (r *replayedLog) replay(when string) {
	r.t.Helper()
	r.must(loadProducers(&r.producers, r.log, anyRow))
	r.check(when)
}

// check checks that every abort marker has its index entry.
func (r *replayedLog) check(when string) {
	r.t.Helper()
	end := r.log.View().EndOffset()
	var want []int64
	for offset := int64(1); offset < end; offset += 2 {
		want = append(want, offset)
	}
	if got := indexedMarkers(r.t, r.log.View()); !slices.Equal(got, want) {
		r.t.Fatalf("%s: the log ends at %d, and the index has the markers %v", when, end, got)
	}
}

// indexedMarkers returns the marker offsets of a view's aborted transactions.
func indexedMarkers(t *testing.T, v seglog.View) (offsets []int64) {
	t.Helper()
	rows, err := v.Aborted(0, v.EndOffset())
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		offsets = append(offsets, row.LastOffset)
	}
	return offsets
}

// fillDisk makes writes to the transaction indexes fail until r.faults is disarmed.
func (r *replayedLog) fillDisk() {
	r.faults.Arm(vfs.Fault{Ops: vfs.OpWrite, Name: ".txnindex", Err: vfs.ErrNoSpace, Sticky: true})
}

// compact compacts the first n segments, without merging them, and lets the delete horizon pass.
func (r *replayedLog) compact(n int) {
	r.t.Helper()
	view := r.log.View()
	settings := compact.Settings{SegmentBytes: 1, IndexBytes: 1 << 20, IndexInterval: 4096, LagMax: -1}
	now := compact.Time{Ms: r.clock.Now().UnixMilli(), Good: true}
	look, err := compact.Examine(view, 0, view.Parts()[n-1].End, settings, now)
	r.must(err)
	pass := compact.NewPass(compact.Work{
		View: view, Look: look, Settings: settings, Now: now,
		Bounds: compact.Bounds{MapBytesMax: 1 << 16, MapLoad: 0.9, OpenBytesMax: 1 << 16},
	})
	for over := false; !over; {
		var ready *seglog.Rewrite
		ready, over, err = pass.Advance(1 << 20)
		if r.must(err); ready != nil {
			r.must(r.log.Replace(ready))
			pass.Replaced()
		}
	}
	r.must(r.log.SetCleaned(view, view.Parts()[n-1].End))
	r.sched.RunFor(time.Second)
}

func (r *replayedLog) append(batches int) {
	for range batches {
		offset := r.log.View().EndOffset()
		if offset%2 == 1 {
			r.appendBatch(marker(r.t, 7, batch.Abort))
		} else {
			r.appendBatch(txnBatch(r.t, 7, int32(offset/2)))
		}
	}
}

func (r *replayedLog) appendBatch(raw []byte) {
	batch.Stamp(raw, r.log.View().EndOffset(), 1)
	_, err := r.log.Append(r.clock.Now(), raw)
	r.must(err)
	h, err := batch.Parse(raw)
	r.must(err)
	var control []byte
	if h.Attributes.Control() {
		control = raw
	}
	if row, ok := note(&r.producers, &h, control); ok {
		r.must(r.log.AppendAborted(seglog.AbortedTxn(row)))
	}
}

func (r *replayedLog) await(start func(done func(error))) {
	r.t.Helper()
	result := errors.New("no result")
	called := false
	start(func(err error) { result, called = err, true })
	r.sched.RunUntil(time.Minute, func() bool { return called })
	r.must(result)
}

func (r *replayedLog) flush() {
	r.await(func(done func(error)) { r.log.Flush(false, func(_ int64, err error) { done(err) }) })
}

// The index entries that a replay writes must survive a truncation that removes the active segment,
// and a power failure at any sync.
func TestAbortedTransactionsSurviveReplaysAndTruncations(t *testing.T) {
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			r := openReplayedLog(t, vfs.NewMem())
			for range 4 {
				r.append(rng.IntN(40))
				r.flush()
				r = openReplayedLog(t, r.fs.Crash(rng))
				var images []*vfs.Mem
				fs := r.fs
				fs.OnSync(func(int, string) {
					if rng.IntN(3) == 0 {
						images = append(images, fs.Crash(rng))
					}
				})
				if rng.IntN(2) == 0 {
					r.await(r.dir.Checkpoint) // opening a log requests one, which may precede the replay
				}
				r.replay("after a restart")
				r.append(1)
				r.flush()
				r.must(r.log.Truncate(max(r.log.View().EndOffset()-rng.Int64N(20), 0)))
				r.must(loadProducers(&r.producers, r.log, r.log.View().EndOffset()))
				r.check("after a truncation")
				fs.OnSync(nil)
				for _, image := range images {
					openReplayedLog(t, image).replay("after a second power failure")
				}
			}
		})
	}
}

// An index entry must disappear with its marker. A consumer that gets the entry without the marker
// discards the producer's later, committed transactions.
func TestCompactionRemovesReplayedAbortedTransactions(t *testing.T) {
	for _, full := range []bool{false, true} {
		t.Run(fmt.Sprint("full=", full), func(t *testing.T) {
			r := openReplayedLog(t, vfs.NewMem())
			r.append(30)
			r.flush()
			if r = openReplayedLog(t, r.fs.CrashAll()); full {
				r.fillDisk()
			}
			r.replay("after a restart")
			r.faults.Disarm()
			for range 3 { // the records go, the markers get a delete horizon, the markers go
				r.compact(2)
			}
			r.append(2)
			var markers []int64
			r.must(r.log.View().Scan(0, 32, func(h *batch.Header, _ []byte) error {
				if h.Attributes.Control() && h.Count > 0 {
					markers = append(markers, h.BaseOffset)
				}
				return nil
			}))
			if got := indexedMarkers(t, r.log.View()); len(markers) == 16 || !slices.Equal(got, markers) {
				t.Fatalf("the log has the markers %v, and the index has %v", markers, got)
			}
		})
	}
}

// If the newest producer snapshot is damaged, an older one may show a transaction as open whose
// marker compaction has since removed. That transaction would block read_committed consumers.
func TestReplayDoesNotReopenACompactedTransaction(t *testing.T) {
	r := openReplayedLog(t, vfs.NewMem())
	fillSegment := func() {
		for n := len(r.log.View().Parts()); len(r.log.View().Parts()) == n; {
			r.appendBatch(records(t, -1, 0, 1))
		}
	}
	r.appendBatch(txnBatch(t, 7, 0))
	fillSegment()
	r.appendBatch(marker(t, 7, batch.Abort))
	fillSegment()
	r.flush()
	for range 3 {
		r.compact(2)
	}
	newest := r.log.View().Parts()[1].End
	r.must(r.fs.FlipBit(fmt.Sprintf("/data/%v/%020d.snapshot", tp, newest), 8, 0))
	r.must(loadProducers(&r.producers, r.log, anyRow))
	if first := r.producers.FirstUnstable(); first >= 0 {
		t.Fatalf("the transaction at offset %d is open again", first)
	}
}

// Recovery removes the segments after one that has lost its end. The index entries below the
// newest producer snapshot must not depend on those segments.
func TestAbortedTransactionsSurviveTheLossOfLaterSegments(t *testing.T) {
	r := openReplayedLog(t, vfs.NewMem())
	r.log.KeepState(nil) // no snapshots, as on a full disk
	r.append(20)
	r.flush()
	r.await(r.dir.Checkpoint)
	r.append(10)
	r.replay("before the power failure")
	for seed := range uint64(64) {
		image := r.fs.Crash(rand.New(rand.NewPCG(seed, 1)))
		openReplayedLog(t, image).replay(fmt.Sprint("after power failure ", seed))
	}
}

// A replay must not append its entries behind those that a full disk has left in memory.
func TestReplayReplacesBufferedAbortedTransactions(t *testing.T) {
	r := openReplayedLog(t, vfs.NewMem())
	r.append(2)
	r.fillDisk()
	r.append(2)
	r.faults.Disarm()
	r.replay("after a full disk")
}

// A follower reloads its producer state after a failed append. Meanwhile consumers and compaction
// still use earlier views, which must keep their aborted transactions.
func TestFailedCopyKeepsAbortedTransactions(t *testing.T) {
	mem, faults := vfs.NewMem(), vfs.NewPlan()
	g := startOn(t, mem, vfs.WithErrors(mem, faults), 1, testConfig())
	g.r.Resign(5)
	g.sched.RunFor(time.Second)
	g.copyAll(txnBatch(t, 7, 0), marker(t, 7, batch.Abort))
	before := g.r.View()
	faults.Arm(vfs.Fault{Ops: vfs.OpWrite, Name: tp.String(), Err: vfs.ErrNoSpace, Sticky: true})
	if err := g.take(copied(t, before.Position(), 2, 5)); !errors.Is(err, seglog.ErrFull) {
		t.Fatalf("copy on a full disk: %v", err)
	}
	if got := indexedMarkers(t, before.Log); !slices.Equal(got, []int64{1}) {
		t.Fatalf("the earlier view has the markers %v", got)
	}
}
