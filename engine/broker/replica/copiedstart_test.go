package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// A new replica of a partition whose records are all gone vouches for the leader's start when it
// would be there after a power cut, too.
func TestAStartIsReportedWhenItIsDurable(t *testing.T) {
	fs := vfs.NewMem()
	g := start(t, fs, 1, testConfig())
	added := seglog.TopicPartition{Topic: "added"}
	log, err := g.dir.Create(added, seglog.ID{2}, testConfig().Log)
	if err != nil {
		t.Fatal(err)
	}
	if g.r, err = g.shards.Open(log, 0, testConfig()); err != nil {
		t.Fatal(err)
	}
	g.r.Resign(3)
	if err := g.take(&CopyRequest{From: Position{Epoch: 3, LastEpoch: -1}, FetchResponse: FetchResponse{Beyond: true, LogStart: 100}}); err != nil {
		t.Fatal(err)
	}
	if err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{HighWatermark: 100, LogStart: 100}}); err != nil {
		t.Fatal(err)
	}
	if !g.sched.RunUntil(time.Minute, func() bool { return g.r.View().DurableOffset >= 0 }) || g.r.View().DurableOffset != 100 {
		t.Fatalf("vouches for %d", g.r.View().DurableOffset)
	}
	after := start(t, fs.CrashStrict(), 2, testConfig())
	log, err = after.dir.Open(added, testConfig().Log)
	if err != nil || log.TopicID() != (seglog.ID{2}) || log.View().StartOffset() != 100 || log.View().EndOffset() != 100 {
		t.Fatalf("after a power cut: %v", err)
	}
	g.close()
}

// follow asks a leader once, and takes its response.
func (g *rig) follow(leader *rig) error {
	g.t.Helper()
	requested := g.r.View().Position()
	response, err := leader.r.View().ServeFollower(requested, 1<<20, true)
	if err != nil {
		g.t.Fatal(err)
	}
	c := &CopyRequest{From: requested, FetchResponse: response}
	if response.Span.File != nil {
		c.Batches = make([]byte, response.Span.Length)
		if _, err := response.Span.File.ReadAt(c.Batches, response.Span.Position); err != nil {
			g.t.Fatal(err)
		}
		response.Span.Release()
	}
	return g.take(c)
}

// A leader whose log begins inside a batch, after DeleteRecords, is copied from the batch's base
// on, and the records before its start do not come back: neither by the copy, nor by a power cut
// amid it.
func TestALogThatBeginsInsideABatchIsCopied(t *testing.T) {
	l := start(t, vfs.NewMem(), 1, testConfig())
	l.lead(2)
	l.wait(l.send(7, 0, 10, -1)) // one batch, 0..9
	l.deleteTo(5)
	for name, prepare := range map[string]func(f *rig){
		"a new follower":                     func(*rig) {},
		"a follower whose records end there": func(f *rig) { f.wait(f.send(-1, 0, 5, -1)) },
		"a follower that begins, empty, there": func(f *rig) {
			f.r.Resign(1)
			f.sched.RunFor(time.Second)
			requested := f.r.View().Position()
			if err := f.take(&CopyRequest{From: requested, FetchResponse: FetchResponse{Beyond: true, LogStart: 5}}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		run := func(fs *vfs.Mem) (from int, f *rig, err error) {
			f = start(t, fs, 2, testConfig())
			prepare(f)
			checkpoint(t, f)
			f.r.Resign(2)
			f.sched.RunFor(time.Second)
			from = fs.Syncs()
			for range 3 {
				err = errors.Join(err, f.follow(l))
				f.sched.RunFor(time.Second)
			}
			return from, f, err
		}
		fs := vfs.NewMem()
		from, f, err := run(fs)
		if v := f.r.View(); err != nil || v.Start != 5 || v.HighWatermark != 10 || v.End != 10 || v.DurableOffset != 10 {
			t.Fatalf("%s: start %d, high watermark %d, end %d, vouches for %d: %v", name, v.Start, v.HighWatermark, v.End, v.DurableOffset, err)
		}
		here, there := f.r.View(), l.r.View()
		c := trio{t: t}
		if !bytes.Equal(c.bytes(&holder{r: f.r}), c.bytes(&holder{r: l.r})) || fmt.Sprint(here.Log.Epochs()) != fmt.Sprint(there.Log.Epochs()) {
			t.Errorf("%s: other bytes or epochs than the leader's: %v, %v", name, here.Log.Epochs(), there.Log.Epochs())
		}
		for n := from + 1; n <= fs.Syncs()+1; n++ {
			for seed := range uint64(5) {
				cut := vfs.NewMem()
				cut.CrashAtSync(n)
				_, _, _ = run(cut) // a node without power takes nothing
				v := start(t, cut.Crash(rand.New(rand.NewPCG(seed, 1))), 3, testConfig()).r.View()
				if v.End > 5 && v.Start != 5 {
					t.Errorf("%s: power cut at sync %d of %d..%d: the log has %d..%d", name, n, from+1, fs.Syncs(), v.Start, v.End)
				}
			}
		}
		f.lead(3)
		again, next := f.send(7, 0, 10, -1), f.send(7, 10, 1, -1)
		if f.wait(again, next); again.Err != nil || again.BaseOffset != 0 || next.Err != nil || next.BaseOffset != 10 {
			t.Errorf("%s: the batch again: offset %d, %v; the next: offset %d, %v", name, again.BaseOffset, again.Err, next.BaseOffset, next.Err)
		}
		f.close()
	}
}

// While a deletion is not durable yet, the log has let go of the records, and of the epochs that
// they had: a follower is answered from where the log begins.
func TestADeletionIsToldAsSoonAsTheLogHasLetGo(t *testing.T) {
	l := start(t, vfs.NewMem(), 1, testConfig())
	l.wait(l.send(7, 0, 10, -1), l.send(7, 10, 10, -1))
	for range 3 { // each in an epoch of its own
		l.lead(l.epoch + 1)
		l.epoch++
		l.wait(l.send(-1, 0, 10, -1))
	}
	deleted := false
	l.r.DeleteRecords(context.Background(), 35, func(int64, error) { deleted = true })
	pending := l.send(-1, 0, 1, -1) // publishes the view meanwhile
	if !l.sched.RunUntil(time.Second, func() bool { v := l.r.View(); return deleted || v.Log.StartOffset() == 35 }) || deleted {
		t.Fatal("nothing was published before the deletion was durable: the test shows nothing")
	}
	v := l.r.View()
	if a, err := v.ServeFollower(Position{Epoch: l.epoch, Offset: 32, LastEpoch: l.epoch - 2}, 1<<20, true); err != nil || !a.Beyond || a.LogStart != 35 {
		t.Errorf("a follower before the start: %+v, %v", a, err)
	}
	a, err := v.ServeFollower(Position{Epoch: l.epoch, Offset: 35, LastEpoch: l.epoch - 2}, 1<<20, true)
	if err != nil || a.LogStart != 35 {
		t.Errorf("a follower at the start, in the middle of a batch: %+v, %v", a, err)
	}
	a.Span.Release()
	l.wait(pending)
	l.close()
}

// On a full device the follower of such a leader keeps what it has, and goes on when there is room.
func TestALogThatBeginsInsideABatchOnAFullDevice(t *testing.T) {
	l := start(t, vfs.NewMem(), 1, testConfig())
	l.wait(l.send(7, 0, 10, -1))
	l.deleteTo(5)
	fs := vfs.NewMem()
	f := start(t, fs, 2, testConfig())
	f.r.Resign(l.epoch)
	f.sched.RunFor(time.Second)
	if err := f.follow(l); err != nil || f.r.View().End != 5 {
		t.Fatalf("%v, end %d", err, f.r.View().End)
	}
	fs.SetCapacity(1, 1)
	if err := f.follow(l); !errors.Is(err, seglog.ErrFull) {
		t.Fatal(err)
	}
	if v := f.r.View(); v.Start != 5 || v.End != 5 || v.Err != nil {
		t.Fatalf("%d..%d, %v", v.Start, v.End, v.Err)
	}
	fs.SetCapacity(1, 1<<40)
	if err := f.follow(l); err != nil || f.r.View().End != 10 || f.r.View().Start != 5 {
		t.Fatalf("%v, %d..%d", err, f.r.View().Start, f.r.View().End)
	}
	f.close()
}

// Who is not in sync vouches for nothing before it has the leader's start on its disk, and tries
// again where there was no room.
func TestAnOutOfSyncReplicaHasTheStartBeforeItReports(t *testing.T) {
	for _, behind := range []bool{true, false} {
		fs := vfs.NewMem()
		g := start(t, fs, 1, testConfig())
		g.r.Resign(5)
		g.sched.RunFor(time.Second)
		respond := func(n int, logStart int64) {
			t.Helper()
			c := copied(t, g.r.View().Position(), 4, slices.Repeat([]int32{1}, n)...)
			c.LogStart, c.Behind = logStart, behind
			if err := g.take(c); err != nil {
				t.Fatal(err)
			}
		}
		respond(4, 0)
		g.sched.RunFor(time.Second)
		if v := g.r.View(); v.DurableOffset != 4 {
			t.Fatalf("vouches for %d", v.DurableOffset)
		}
		reported := g.durable
		fs.SetCapacity(1, 1)
		respond(0, 3)
		g.sched.RunFor(20 * time.Second)
		want := int64(4)
		if behind {
			want = -1
		}
		if v := g.r.View(); v.Start != 3 || v.DurableOffset != want {
			t.Errorf("behind %v: from %d on, vouches for %d without room for the start", behind, v.Start, v.DurableOffset)
		}
		fs.SetCapacity(1, 1<<40)
		g.sched.RunFor(2 * tickInterval)
		if v := g.r.View(); v.DurableOffset != 4 || g.durable != reported+1 {
			t.Errorf("behind %v: vouches for %d when there is room, told %d times", behind, v.DurableOffset, g.durable-reported)
		}
		g.sched.RunFor(time.Duration(idleTicks+2) * tickInterval)
		if g.sched.Step() {
			t.Errorf("behind %v: an idle shard still wakes", behind)
		}
		g.close()
	}
}

// Nor does it where it let go by itself of what the leader lets go of, when it led, or by
// retention.
func TestWhoLetGoByItselfHasThatStartOnItsDisk(t *testing.T) {
	for _, by := range []string{"deletion", "retention"} {
		fs := vfs.NewMem()
		cfg := testConfig()
		cfg.Log.RetentionBytes = 4096
		g := start(t, fs, 7, cfg)
		for i := range int32(50) {
			g.wait(g.send(1, i*10, 10, -1))
		}
		fs.SetCapacity(1, 1)
		done := false
		if by == "deletion" {
			g.r.DeleteRecords(context.Background(), 15, func(int64, error) { done = true })
			g.sched.RunUntil(time.Minute, func() bool { return done })
			g.r.Resign(g.epoch + 1)
		} else {
			g.r.Resign(g.epoch + 1)
			g.r.Retain(true, func(seglog.Removed, error) { done = true })
		}
		g.sched.RunUntil(time.Minute, func() bool { return done })
		g.sched.RunUntil(time.Second, func() bool { return !g.r.View().Leader })
		v := g.r.View()
		if v.Start == 0 || !done {
			t.Fatalf("%s: the log begins at %d", by, v.Start)
		}
		c := copied(t, v.Position(), 1)
		c.LogStart, c.HighWatermark, c.Behind = v.Start, v.End, true
		if err := g.take(c); err != nil {
			t.Fatal(err)
		}
		g.sched.RunFor(3 * tickInterval)
		if n := g.r.View().DurableOffset; n != -1 {
			t.Errorf("%s: vouches for %d without room for the start", by, n)
		}
		fs.SetCapacity(1, 1<<40)
		g.sched.RunFor(2 * tickInterval)
		if n := g.r.View().DurableOffset; n != v.End {
			t.Errorf("%s: vouches for %d of %d when there is room", by, n, v.End)
		}
		g.close()
	}
}

// A follower whose high watermark moves because less is asked of what is acknowledged follows the
// leader's start as far, and vouches: nothing else may ever come.
func TestOtherDurabilityLetsAStartBeFollowed(t *testing.T) {
	fs := vfs.NewMem()
	g := start(t, fs, 1, testConfig())
	g.r.Resign(5)
	g.sched.RunFor(time.Second)
	c := copied(t, g.r.View().Position(), 4, 1, 1, 1, 1)
	c.LogStart, c.Behind = 3, true
	taken, cfg := false, *testConfig()
	cfg.Durability = partition.Replicated
	c.Done = func(*CopyRequest) { taken = true }
	g.r.Copy(c)
	if !g.sched.RunUntil(time.Second, func() bool { return taken }) || g.r.View().Start != 0 {
		t.Fatalf("the log begins at %d before a flush: the test shows nothing", g.r.View().Start)
	}
	g.r.SetConfig(&cfg)
	g.sched.RunFor(time.Second)
	if v := g.r.View(); v.Start != 3 || v.DurableOffset != 4 {
		t.Errorf("the log begins at %d, and it vouches for %d", v.Start, v.DurableOffset)
	}
	g.close()
}
