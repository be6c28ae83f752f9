package seglog

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// Most logs have no transaction index. Looking for one that is to be cut costs no sync.
func TestALogWithoutTransactionsHasNoIndexToSync(t *testing.T) {
	r := mustRig(t, vfs.NewMem())
	l := r.create()
	r.fill(l, 3, 50)
	r.stop(l)
	r = restartOn(t, r.fs.(*vfs.Mem), 2)
	l = r.open()
	if err := l.ResetAborted(0); err != nil || len(l.unindexed) != 0 {
		t.Fatalf("%v, %d segments to sync", err, len(l.unindexed))
	}
}

// withReserve is a rig on a device of 64 MiB, of which appends leave 1 MiB alone.
func withReserve(t *testing.T, mem vfs.FS, seed uint64) *rig {
	t.Helper()
	r := &rig{t: t, fs: mem, clk: clock.NewVirtual(time.UnixMilli(1_700_000_000_000)), cfg: smallConfig()}
	r.sched = mailbox.NewScheduler(seed, r.clk)
	r.sync = syncer.New(r.sched, syncer.Config{Name: "test"})
	limits := testLimits()
	limits.ReserveBytes = 1 << 20
	var err error
	r.dir, err = OpenDir(DirConfig{Path: "/data", NodeID: 1, Limits: limits}, Deps{FS: mem, Syncer: r.sync, Random: rand.NewChaCha8([32]byte{byte(seed)})})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A follower whose large appends fail must not look healthy because small ones succeed.
func TestARefusalOutlastsASmallAppend(t *testing.T) {
	mem := vfs.NewMem()
	mem.SetCapacity(1, 64<<20)
	r := withReserve(t, mem, 1)
	l, calls := r.create(), 0
	r.fill(l, 1, 50)
	r.dir.cfg.OnFull = func() { calls++ }
	u, _ := mem.Usage("/data")
	mem.SetCapacity(1, u.Total-u.Free+200<<10)
	r.dir.allowance.Store(0)
	appendBytes := func(n int) error {
		_, err := l.Append(r.clk.Now(), makeBatch(l.View().EndOffset(), 1, 1, n, 1, 1))
		return err
	}
	large, small := appendBytes(300<<10), appendBytes(50)
	if !errors.Is(large, ErrFull) || small != nil || r.dir.Full() || calls == 0 {
		t.Fatalf("large append: %v; small append: %v; full %v; %d calls", large, small, r.dir.Full(), calls)
	}
	if now := r.clk.Now().Mono; !r.dir.Refusals.Recent(now+time.Second) || r.dir.Refusals.Recent(now+2*time.Second) {
		t.Error("a refusal must last until a follower's retry, and not much longer")
	}
}

// stuff fills the device with a file of somebody else's, up to the last block.
func stuff(t *testing.T, mem *vfs.Mem) {
	t.Helper()
	f, err := mem.Open("/others", vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	for size := int64(1 << 20); size >= 4096; size /= 2 {
		for at := int64(0); f.Preallocate(at, size) == nil && at < 64<<20; at += size {
		}
	}
}

// With a full device appends are refused, but for vital logs; a checkpoint is written, a stop is
// clean, and a log can be deleted, which makes room.
func TestAFullDeviceStillTakesWhatIsVital(t *testing.T) {
	mem := vfs.NewMem()
	mem.SetCapacity(1, 64<<20)
	r := withReserve(t, mem, 1)
	l := r.create()
	r.fill(l, 20, 500)
	r.mustFlush(l)
	vital := r.cfg
	vital.Vital = true
	groups, err := r.dir.Create(TopicPartition{"groups", 0}, ID{7}, vital)
	if err != nil {
		t.Fatal(err)
	}
	stuff(t, mem)
	if u, err := mem.Usage("/data"); err != nil || u.Free != 0 {
		t.Fatalf("%+v, %v", u, err)
	}
	r.dir.allowance.Store(0)
	if _, err := l.Append(r.clk.Now(), makeBatch(l.View().EndOffset(), 1, 1, 500, 1, 1)); !errors.Is(err, ErrFull) {
		t.Fatalf("an append to a full device: %v", err)
	}
	offsets := 0
	for range 10 { // the first may find no room, and makes some
		if _, err := groups.Append(r.clk.Now(), makeBatch(groups.View().EndOffset(), 1, 1, 500, 1, 1)); err == nil {
			offsets++
		} else if !errors.Is(err, ErrFull) {
			t.Fatal(err)
		}
	}
	if offsets < 8 {
		t.Fatalf("%d of 10 appends to a vital log", offsets)
	}
	r.mustFlush(groups)
	if err := r.checkpoint(); err != nil {
		t.Fatalf("a checkpoint on a full device: %v", err)
	}
	w, err := groups.View().Rewrite(0, 1, 150)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Append(makeBatch(0, 1, 1, 500, 1, 1)), w.Discard()); err != nil {
		t.Errorf("a vital log cannot be compacted: %v", err)
	}
	r.stop(l, groups)
	r = withReserve(t, mem, 2)
	if l = r.open(); !r.dir.WasClean() || l.View().EndOffset() != 20 {
		t.Fatalf("after a stop with a full device: clean %v, the log ends at %d", r.dir.WasClean(), l.View().EndOffset())
	}
	if err := r.remove(l); err != nil {
		t.Fatalf("a deletion on a full device: %v", err)
	}
	if err := r.sweep(); err != nil {
		t.Fatal(err)
	}
	if u, err := mem.Usage("/data"); err != nil || u.Free == 0 {
		t.Fatalf("nothing is free after a deletion: %+v, %v", u, err)
	}
}

// A released build has held no ballast. Where nothing at all is free, a deletion takes the room
// from what it deletes, and a crash on the way leaves something that can be deleted again.
func TestADeletionMakesItsOwnSpace(t *testing.T) {
	mem := vfs.NewMem()
	mem.SetCapacity(1, 4<<20)
	r := mustRig(t, mem)
	l := r.create()
	r.fill(l, 20, 5000)
	r.mustFlush(l)
	other, err := r.dir.Create(TopicPartition{"other", 0}, ID{7}, r.cfg)
	if err != nil {
		t.Fatal(err)
	}
	r.fill(other, 1, 50)
	r.mustFlush(other)
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	stuff(t, mem)
	before, at, whole, gone := mem.Syncs(), 0, 0, 0
	mem.OnSync(func(int, string) {
		at++
		for seed := range uint64(40) {
			crashed := restartOn(t, mem.Crash(rand.New(rand.NewPCG(seed, uint64(at)))), seed)
			left, err := crashed.dir.Open(testTP, r.cfg)
			known := crashed.dir.stored.know(testTP)
			switch {
			case err == nil && left.View().start == 0 && left.View().end == 20:
				whole++
				_ = left.Close() // there may be no room for its last index entries
			case errors.Is(err, ErrNotExist) && !known:
				gone++
				err = nil
			case err == nil:
				t.Errorf("after a crash at sync %d: a log from %d to %d", at, left.View().start, left.View().end)
			}
			if err != nil {
				t.Errorf("after a crash at sync %d: %v, known %v", at, err, known)
			}
			if err := crashed.dir.Delete(testTP); err != nil && !errors.Is(err, ErrNotExist) {
				t.Errorf("after a crash at sync %d: %v", at, err)
			}
		}
	})
	if err := r.remove(l); err != nil {
		t.Fatalf("a deletion where nothing is free: %v", err)
	}
	mem.OnSync(nil)
	if mem.Syncs() == before || whole == 0 || gone == 0 {
		t.Fatalf("%d syncs; after a crash the log was whole %d times and gone %d times", mem.Syncs()-before, whole, gone)
	}
	if u, err := mem.Usage("/data"); err != nil || u.Free < 100_000 {
		t.Fatalf("%+v, %v", u, err)
	}
}

// After a power cut or a loss a start makes indexes anew, which needs room. On a full device the
// ballast has it.
func TestAStartFindsSpaceOnAFullDevice(t *testing.T) {
	for _, lost := range []string{"", "00000000000000000000.index"} {
		for nth := 1; startWithoutSpace(t, lost, nth); nth++ {
		}
	}
}

// startWithoutSpace opens a log where the nth write finds no room. It reports whether there was
// one.
func startWithoutSpace(t *testing.T, lost string, nth int) bool {
	t.Helper()
	mem, plan := vfs.NewMem(), vfs.NewPlan()
	mem.SetCapacity(1, 64<<20)
	r := withReserve(t, mem, 1)
	l := r.create()
	r.fill(l, 20, 200)
	r.mustFlush(l)
	if lost != "" {
		r.stop(l)
		if err := errors.Join(mem.Remove(l.path+"/"+lost), mem.SyncDir(l.path)); err != nil {
			t.Fatal(err)
		}
	}
	r = withReserve(t, vfs.WithErrors(mem.CrashStrict(), plan), 2)
	plan.Arm(vfs.Fault{Ops: vfs.OpWrite | vfs.OpRename | vfs.OpRemove | vfs.OpTruncate, Nth: nth, Err: vfs.ErrNoSpace, WritePrefix: -1})
	if l, err := r.dir.Open(testTP, r.cfg); err != nil || l.View().EndOffset() != 20 {
		t.Errorf("without %q, and without room at step %d: %v", lost, nth, err)
	}
	return plan.Injected() > 0
}

// The active segments of a small device leave room for sealed ones, which can be removed.
func TestSegmentsAreSmallWhereTheDeviceIs(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		budget int64
		logs   int
		want   int64
	}{
		{2 * gib, 1, gib}, {32 * gib, 32, gib / 2}, {32 * gib, 64, gib / 4}, {gib, 1, gib / 2}, {gib, 1000, 1 << 20}, {1 << 20, 0, 1 << 20},
	} {
		d := &Dir{budget: c.budget, logs: map[TopicPartition]*Log{}}
		for i := range c.logs {
			if err := d.register(&Log{tp: TopicPartition{"t", int32(i)}, dir: d}); err != nil {
				t.Fatal(err)
			}
		}
		d.shareOut()
		if got := d.share(gib); got != c.want {
			t.Errorf("%d logs may fill %d bytes: segments of %d, want %d", c.logs, c.budget, got, c.want)
		}
	}
	d := &Dir{budget: 64 * gib}
	if d.shareOut(); d.share(5<<20) != 5<<20 {
		t.Error("segment.bytes has no effect")
	}
}
