package seglog

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"cairn/platform/vfs"
)

// kill ends a process without a word: its lock is gone, and what it wrote and did not sync is in
// the page cache.
func (r *rig) kill(seed uint64) *rig {
	r.t.Helper()
	if err := r.dir.lock.Close(); err != nil {
		r.t.Fatal(err)
	}
	again, err := newRig(r.t, r.fs, seed)
	if err != nil {
		r.t.Fatal(err)
	}
	return again
}

// A log whose process was killed before any flush is opened again: what is acknowledged then
// outlives a power cut, names included.
func TestANewLogIsDurableWithItsFirstRecordAfterAKill(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	r.create()
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	r = r.kill(2)
	l := r.open()
	r.fill(l, 3, 50)
	r.mustFlush(l)
	r = restartOn(t, mem.CrashStrict(), 3)
	if l = r.open(); l.View().EndOffset() != 3 || l.TopicID() != (ID{1, 2, 3}) {
		t.Fatalf("the log ends at %d, topic %v", l.View().EndOffset(), l.TopicID())
	}
}

// After a start nothing was written, but every partition has a new leader epoch. Neither that, nor
// partitions without records, nor a stop cost a sync for each of them.
func TestIdleLogsCostNoSyncs(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	const count = 50
	name := func(i int) TopicPartition { return TopicPartition{"many", int32(i)} }
	var logs []*Log
	for i := range count {
		l, err := r.dir.Create(name(i), ID{1}, r.cfg)
		if err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 {
			r.fill(l, 1, 50)
			r.mustFlush(l)
		}
		logs = append(logs, l)
	}
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	for round := range 3 {
		r = r.kill(uint64(round) + 2)
		for i := range logs {
			l, err := r.dir.Open(name(i), r.cfg)
			if err != nil {
				t.Fatal(err)
			}
			logs[i] = l
		}
		before := mem.Syncs()
		for _, l := range logs {
			if err := l.AssignLeaderEpoch(int32(round+10), l.View().EndOffset()); err != nil {
				t.Fatal(err)
			}
		}
		if err := r.checkpoint(); err != nil {
			t.Fatal(err)
		}
		if n := mem.Syncs() - before; n > 10 {
			t.Errorf("round %d: %d syncs for a checkpoint of %d idle logs", round, n, count)
		}
	}
	for round := range 2 { // the first stop writes the last entries of time indexes that the kills have cost
		before := mem.Syncs()
		r.stop(logs...)
		if n := mem.Syncs() - before; round > 0 && n > 20 {
			t.Errorf("%d syncs to close %d idle logs", n, count)
		}
		r = restartOn(t, mem, uint64(round)+20)
		for i := range logs {
			l, err := r.dir.Open(name(i), r.cfg)
			if err != nil {
				t.Fatal(err)
			}
			logs[i] = l
		}
	}
	r.stop(logs...)
	r = restartOn(t, mem.CrashStrict(), 9)
	if l, err := r.dir.Open(name(0), r.cfg); err != nil || l.View().EndOffset() != 1 || !r.dir.WasClean() {
		t.Fatalf("after the stop: %v", err)
	}
}

// A leader epoch that has records is in the checkpoint that vouches for them.
func TestAnEpochIsSavedWithItsRecords(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	l := r.create()
	for epoch := range int32(3) {
		if err := l.AssignLeaderEpoch(10+epoch, l.View().EndOffset()); err != nil {
			t.Fatal(err)
		}
		if err := r.checkpoint(); err != nil { // of an epoch without records
			t.Fatal(err)
		}
		if _, err := l.Append(r.clk.Now(), makeBatch(l.View().EndOffset(), 10+epoch, 1, 50, r.clk.Now().UnixMilli(), 1)); err != nil {
			t.Fatal(err)
		}
		r.mustFlush(l)
		if err := r.checkpoint(); err != nil {
			t.Fatal(err)
		}
		saved, err := readEpochs(mem.CrashStrict(), "/data/"+testTP.String()+"/"+nameEpochs)
		if err != nil || len(saved) != int(epoch)+1 || saved[epoch] != (EpochEntry{10 + epoch, int64(epoch)}) {
			t.Fatalf("the checkpoint has %v, %v", saved, err)
		}
	}
}

// Deletions while a checkpoint syncs other logs do not wait for it, many cost as many writes of the
// checkpoint files as one, and no new partition of that name finds what the old one left.
func TestDeletionsShareTheirWrites(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	cost := func(count int) int {
		var logs []*Log
		for i := range count {
			l, err := r.dir.Create(TopicPartition{"many", int32(i)}, ID{1}, r.cfg)
			if err != nil {
				t.Fatal(err)
			}
			r.fill(l, 2, 50)
			r.mustFlush(l)
			logs = append(logs, l)
		}
		if err := r.checkpoint(); err != nil {
			t.Fatal(err)
		}
		before, left := mem.Syncs(), count
		for _, l := range logs {
			l.Delete(func(err error) {
				if err != nil {
					t.Error(err)
				}
				left--
			})
		}
		if !r.sched.RunUntil(time.Minute, func() bool { return left == 0 }) {
			t.Fatalf("%d deletions were not answered", left)
		}
		return mem.Syncs() - before
	}
	few, many := cost(3), cost(60)
	if many > few+10 {
		t.Errorf("%d syncs for 3 deletions, %d for 60", few, many)
	}
	r = restartOn(t, mem.CrashStrict(), 2)
	for i := range 60 {
		tp := TopicPartition{"many", int32(i)}
		_, point := r.dir.pointsOf(tp)
		if _, err := r.dir.Open(tp, r.cfg); !errors.Is(err, ErrNotExist) || point != 0 {
			t.Fatal(fmt.Errorf("%v after its deletion: %w, point %d", tp, err, point))
		}
	}
}

// A new partition of which no checkpoint knows anything costs the same however many others there
// are.
func TestANewPartitionCostsNoCopyOfTheCheckpoints(t *testing.T) {
	r := mustRig(t, vfs.NewMem())
	r.fill(r.create(), 1, 50)
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	unknown := TopicPartition{"new", 0}
	if n := testing.AllocsPerRun(10, func() { _ = r.dir.forgetPoints(unknown) }); n > 1 {
		t.Errorf("%v allocations", n)
	}
}

func readEpochs(fs vfs.FS, name string) (epochs, error) {
	b, err := readFile(fs, name, checkpointSizeMax)
	if err != nil {
		return nil, err
	}
	return parseEpochs(name, b)
}
