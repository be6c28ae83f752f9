package keyindex

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

func seeds(short, long uint64) uint64 {
	if testing.Short() {
		return short
	}
	return long
}

// The index agrees with a model of its log under appends, truncations, deletions and power cuts,
// however far its background work has got.
func TestModel(t *testing.T) {
	for seed := range seeds(4, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			mem := vfs.NewMem()
			g := openRig(t, mem, seed, tiny)
			for range 600 {
				start, end := g.log.View().StartOffset(), g.log.View().EndOffset()
				switch n := g.rng.IntN(200); {
				case n < 70:
					g.lead()
				case n < 90:
					g.follow(1 + g.rng.IntN(15))
				case n < 150:
					g.sched.Step()
				case n < 188:
					from := g.rng.Int64N(end + 1)
					g.check(g.randomKey(), Query{From: from, Before: from + g.rng.Int64N(end+1), AtMs: g.rng.Int64N(2000), Limit: 1 + g.rng.IntN(9), Newest: n%2 == 0})
				case n < 192:
					g.must(g.log.Truncate(max(end-g.rng.Int64N(30), start)))
					g.epoch++
					g.x.Rewind(g.snapshot())
					g.readModel()
				case n < 193:
					g.sync()
					g.must(g.log.AdvanceStart(start+g.rng.Int64N((end-start)/2+1), func(error) {}))
					g.x.Publish(g.snapshot())
					g.readModel()
				case n < 196:
					g.sync()
				case n < 198:
					g.x.Resign()
				default:
					epoch := g.epoch
					mem = mem.Crash(g.rng)
					g = openRig(t, mem, g.rng.Uint64(), tiny)
					g.epoch = epoch + 1
				}
			}
			g.finish()
		})
	}
}

// filled returns a rig whose durable log is long enough for merges. The index has not begun.
func filled(t *testing.T, fs vfs.FS) *rig {
	g := openRig(t, fs, 1, tiny)
	g.reopen(func() {
		for range 25 {
			g.appendBatch(g.build(batch.None, nil, g.randomRecords(5)...))
		}
		g.sync()
	})
	g.readModel()
	return g
}

// The power fails after each step of building and merging, and at each sync.
func TestCrashAtEveryPoint(t *testing.T) {
	recoverFrom := func(mem *vfs.Mem, seed uint64) {
		for _, after := range []*vfs.Mem{mem.CrashStrict(), mem.CrashAll(), mem.Crash(rand.New(rand.NewPCG(seed, 2)))} {
			g := openRig(t, after, seed, tiny)
			g.lead()
			g.finish()
		}
	}
	mem := vfs.NewMem()
	g := filled(t, mem)
	before, every := mem.Syncs(), seeds(8, 1)
	for step := uint64(0); g.pool.building.kicks.Load()+g.pool.merging.kicks.Load() > 0; step++ {
		if g.sched.Step(); step%every == 0 {
			recoverFrom(mem, step)
		}
	}
	syncs := mem.Syncs() - before
	if syncs < 4 {
		t.Fatalf("%d syncs, want those of two merges", syncs)
	}
	for n := range syncs {
		mem := vfs.NewMem()
		g := filled(t, mem)
		mem.CrashAtSync(mem.Syncs() + n + 1)
		if g.settle(); !mem.Crashed() {
			t.Fatalf("sync %d did not happen", n)
		}
		recoverFrom(mem, uint64(n))
	}
}

// Each operation on the index's files fails once. The answers stay right, and the log stays usable.
func TestErrorAtEveryOperation(t *testing.T) {
	for n := 1; ; n += int(seeds(17, 1)) {
		plan := vfs.NewPlan()
		g := filled(t, vfs.WithErrors(vfs.NewMem(), plan))
		plan.Arm(vfs.Fault{Name: filePrefix, Nth: n, Err: []error{nil, vfs.ErrNoSpace}[n%2], WritePrefix: -1})
		g.settle()
		for range 5 {
			g.lead()
		}
		g.checkAll()
		g.must(g.dir.Failed())
		injected := plan.Injected()
		plan.Disarm()
		g.reopen(func() {})
		if g.finish(); injected == 0 {
			if n < 100 {
				t.Fatalf("only %d operations", n)
			}
			return
		}
	}
}

func TestAFullDiskIsReportedAndOvercome(t *testing.T) {
	plan := vfs.NewPlan()
	g := filled(t, vfs.WithErrors(vfs.NewMem(), plan))
	plan.Arm(vfs.Fault{Name: filePrefix, Sticky: true, Err: vfs.ErrNoSpace})
	g.settle()
	if _, err := g.x.TryFind(everything(), nil); !errors.Is(err, ErrUnavailable) || g.x.Status().Err == nil || g.pool.Memory() != 0 {
		t.Fatalf("%v, %+v, %d bytes", err, g.x.Status(), g.pool.Memory())
	}
	plan.Disarm()
	if g.checkAll(); g.x.Status() != (Status{}) {
		t.Errorf("%+v", g.x.Status())
	}
}

// A flipped bit in any page is found by the scrub, and no lookup before that is wrong.
func TestCorruptPagesAreRebuilt(t *testing.T) {
	mem := vfs.NewMem()
	g := filled(t, mem)
	g.settle()
	for _, f := range g.indexFiles() {
		for position := int64(0); position < f.Size; position += pageBytes {
			for _, scrub := range []bool{true, false} {
				g := openRig(t, mem.CrashAll(), 1, tiny)
				g.settle()
				g.must(vfs.FlipBit(g.fs, partitionDir+"/"+f.Name, position+(position/pageBytes*331)%pageBytes, 3))
				if !scrub {
					g.lead()
					g.checkAll()
				}
				g.must(g.x.Verify(func(int64) error { return nil }))
				if g.settle(); g.pool.rebuilds.Get() != 1 {
					t.Fatalf("%s at %d: %d rebuilds", f.Name, position, g.pool.rebuilds.Get())
				}
				g.finish()
			}
		}
	}
}

// The files are used again, unless something has changed the log behind the index's back.
func TestRunsAreTiedToTheirLog(t *testing.T) {
	rewrite := func(g *rig) {
		g.must(g.log.Truncate(100))
		for range 10 {
			g.appendBatch(g.build(batch.None, nil, g.randomRecords(5)...))
		}
	}
	for name, change := range map[string]func(g *rig){
		"nothing":             func(*rig) {},
		"truncated":           func(g *rig) { g.must(g.log.Truncate(50)) },
		"another epoch":       func(g *rig) { g.epoch++; rewrite(g) },
		"a repeated epoch":    rewrite,
		"a repair's loss":     func(g *rig) { g.must(g.dir.Integrity.RecordLoss(tp, seglog.Loss{From: 3, To: 4})) },
		"a file is shortened": func(g *rig) { g.must(vfs.WriteFile(g.fs, partitionDir+"/"+g.indexFiles()[0].Name, []byte("cairn"))) },
	} {
		g := filled(t, vfs.NewMem())
		g.settle()
		written := g.pool.written.Get()
		g.reopen(func() { change(g) })
		g.readModel()
		if g.finish(); (name == "nothing") != (g.pool.rebuilds.Get() == 0) || name == "nothing" && g.pool.written.Get() != written {
			t.Errorf("%s: %d rebuilds", name, g.pool.rebuilds.Get())
		}
	}
}

// compact removes the superseded records from the sealed segments. Each batch must have one record.
func (g *rig) compact() {
	g.must(g.log.Roll(g.sched.Clock().Now()))
	g.sync()
	v := g.log.View()
	last := map[string]int64{}
	for _, r := range g.model {
		last[r.key] = r.offset
	}
	w, err := v.Rewrite(0, v.Segments()-1, 4096)
	g.must(err)
	i := 0
	g.eachBatch(func(_ *batch.Header, whole []byte) {
		if r := g.model[i]; last[r.key] == r.offset {
			g.must(w.Append(whole))
		}
		i++
	})
	g.must(errors.Join(w.Seal(), g.log.Replace(w), g.log.SetCleaned(v, v.EndOffset())))
	g.readModel()
	g.x.Publish(g.snapshot())
}

func TestTheIndexShrinksWithACompactedLog(t *testing.T) {
	g := openRig(t, vfs.NewMem(), 1, tiny)
	for round := range 6 {
		for range 200 {
			g.follow(1)
		}
		g.settle()
		g.compact()
		g.checkAll() // before the runs are rebuilt
		g.sched.RunFor(time.Minute)
		var postings int64
		for _, r := range g.x.runs {
			postings += r.postings
		}
		if postings > 3*rigKeys {
			t.Fatalf("round %d: %d postings for %d records", round, postings, len(g.model))
		}
		g.checkAll()
		g.reopen(func() {})
	}
	if g.finish(); g.pool.rebuilds.Get() != 0 {
		t.Errorf("%d runs were discarded", g.pool.rebuilds.Get())
	}
}

func TestUndecodableBatchesAreSkipped(t *testing.T) {
	g := openRig(t, vfs.NewMem(), 1, tiny)
	raw := g.build(batch.Gzip, nil, g.randomRecords(3)...)
	clear(raw[batch.HeaderSize:])
	batch.StampMaxTimestamp(raw, 5) // recomputes the CRC
	g.appendBatch(raw)
	g.follow(20)
	if g.finish(); g.pool.skipped.Get() != 3 {
		t.Errorf("%d records were skipped, want 3", g.pool.skipped.Get())
	}
}

// Runs with many keys have pages that overflow, and keys whose postings span pages.
func TestLargeRuns(t *testing.T) {
	g := openRig(t, vfs.NewMem(), 1, limits.KeyIndex{RunRecords: 500, RunLogBytes: 1 << 30, TableBytes: 1 << 20})
	for i := range 200 {
		records := g.randomRecords(25)
		for j := range 20 {
			records[j].key = fmt.Sprint("many ", (20*i+j)%3000)
		}
		g.appendBatch(g.build(batch.None, nil, records...))
		g.appended(records)
	}
	if g.settle(); g.x.runs[0].keys < 3000 {
		t.Fatalf("the first run has %d keys", g.x.runs[0].keys)
	}
	for n := range 3100 {
		g.check(fmt.Sprint("many ", n), everything())
	}
	g.finish()
}

// However many partitions are written, the tables stay within their budget.
func TestPartitionsShareTheMemory(t *testing.T) {
	l := tiny
	l.RunRecords = 1000
	var rigs []*rig
	for i := range 12 {
		g := openRig(t, vfs.NewMem(), uint64(i), l)
		if rigs = append(rigs, g); i > 0 {
			g.reopen(func() { g.pool, g.sched = rigs[0].pool, rigs[0].sched })
		}
	}
	for i := range 600 {
		rigs[i%len(rigs)].lead()
		if used := rigs[0].pool.tables.used.Load(); used > 2*l.TableBytes {
			t.Fatalf("the tables take %d bytes", used)
		}
	}
	for _, g := range rigs {
		g.checkAll()
	}
}

// Whatever the sizes of the runs, their number stays bounded, and no entry is written often.
func TestMergePlan(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 3))
		var runs []*run
		var flushed, written int64
		for range 3000 {
			size := int64(1000) >> rng.IntN(1+int(seed))
			runs, flushed = append(runs, &run{header: header{postings: size}}), flushed+size
			for from, to := planMerge(runs); from < to; from, to = planMerge(runs) {
				merged := &run{}
				for _, r := range runs[from:to] {
					merged.postings += r.postings
				}
				runs, written = slices.Replace(runs, from, to, merged), written+merged.postings
			}
			if len(runs) > runsMax {
				t.Fatalf("seed %d: %d runs", seed, len(runs))
			}
		}
		if written > 6*flushed {
			t.Errorf("seed %d: merges wrote %d entries for %d", seed, written, flushed)
		}
	}
}
