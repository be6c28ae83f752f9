package seglog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// The syncer flushes logs, writes checkpoints of all logs, and writes those of moved starts, at the
// same time. A power cut at any moment leaves a log that opens, with what was flushed and without
// what was deleted.
func TestPowerCutsBesideRoundsOfAllKinds(t *testing.T) {
	for seed := range seedCount(8) {
		powerCuts(t, seed)
	}
}

// busy is a log whose owner is the test, beside others' work on goroutines of their own.
type busy struct {
	t    *testing.T
	rng  *rand.Rand
	now  clock.Now
	l    *Log
	made int
	// What is in the log by offset, what was flushed, and up to where records are deleted for good.
	batches        map[int64][]byte
	flushed, start int64
}

func powerCuts(t *testing.T, seed uint64) {
	mem := vfs.NewMem()
	mem.OnSync(func(int, string) { // a device takes its time
		if rand.IntN(4) == 0 {
			time.Sleep(time.Duration(rand.IntN(60)) * time.Microsecond)
		}
	})
	flushes := syncer.New(mailbox.NewThreads(clock.System()), syncer.Config{Name: "test"})
	defer flushes.Close()
	dir, err := OpenDir(DirConfig{Path: "/data", ClusterID: "cluster", NodeID: 1, Limits: testLimits()},
		Deps{FS: mem, Syncer: flushes, Random: rand.NewChaCha8([32]byte{byte(seed)})})
	if err != nil {
		t.Fatal(err)
	}
	l, err := dir.Create(testTP, ID{1, 2, 3}, smallConfig())
	if err != nil {
		t.Fatal(err)
	}
	now := clock.NewVirtual(time.UnixMilli(1_700_000_000_000)).Now()
	b := &busy{t: t, rng: rand.New(rand.NewPCG(seed, 1)), now: now, l: l, batches: map[int64][]byte{}}
	defer beside(t, dir, now)()
	for range 150 {
		b.step()
		b.cut(mem.Crash(b.rng), seed)
	}
	if err := dir.Failed(); err != nil {
		t.Fatal(err)
	}
}

// beside keeps a directory busy until the function that it returns is called.
func beside(t *testing.T, dir *Dir, now clock.Now) (stop func()) {
	other, err := dir.Create(TopicPartition{"other", 0}, ID{4}, smallConfig())
	if err != nil {
		t.Fatal(err)
	}
	var over atomic.Bool
	var work sync.WaitGroup
	for _, f := range []func(i int) error{
		func(i int) error {
			end := other.View().EndOffset()
			_, err := other.Append(now, makeBatch(end, 1, 1, 100, 1, i))
			if err == nil && i%7 == 0 {
				_, err = other.TrimTo(now, end-3, end-3)
			}
			return errors.Join(err, respond(func(done func(error)) { other.Flush(false, func(_ int64, err error) { done(err) }) }))
		},
		func(int) error { return respond(dir.Checkpoint) },
		func(int) error { _, err := dir.Sweep(100); return err },
	} {
		work.Go(func() {
			for i := 0; !over.Load(); i++ {
				if err := f(i); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	return func() { over.Store(true); work.Wait() }
}

// respond waits for what is answered on another goroutine.
func respond(request func(done func(error))) error {
	err := make(chan error, 1)
	request(func(e error) { err <- e })
	return <-err
}

// step does something that an owner does with its log.
func (b *busy) step() {
	v, err := b.l.View(), error(nil)
	switch b.rng.IntN(12) {
	case 0: // another leader has had other records
		if err = b.l.Truncate(v.StartOffset() + b.rng.Int64N(v.EndOffset()-v.StartOffset()+1)); err == nil {
			err = b.flush() // the cut is durable with the next flush
		}
	case 1:
		start := v.StartOffset() + b.rng.Int64N(v.EndOffset()-v.StartOffset()+1)
		err = respond(func(done func(error)) {
			if err := b.l.AdvanceStart(start, done); err != nil {
				done(err)
			}
		})
		b.start = start
	case 2:
		_, err = b.l.TrimTo(b.now, v.EndOffset(), b.flushed)
	case 3: // a topic is deleted, and made anew
		dir := b.l.dir
		if err = respond(b.l.Delete); err == nil {
			b.l, err = dir.Create(testTP, ID{1, 2, 3}, smallConfig())
			b.flushed, b.start, b.batches = 0, 0, map[int64][]byte{}
		}
	case 4:
		dir := b.l.dir
		if err = b.l.Close(); err == nil {
			b.l, err = dir.Open(testTP, smallConfig())
			b.flushed = v.EndOffset()
		}
	case 5, 6:
		err = b.flush()
	default:
		b.made++
		batch := makeBatch(v.EndOffset(), int32(b.made), 1+b.rng.IntN(3), 200, b.now.UnixMilli(), b.made)
		_, err = b.l.Append(b.now, batch)
		b.batches[v.EndOffset()] = batch
	}
	if err != nil {
		b.t.Fatal(err)
	}
	b.start = min(b.start, b.l.View().StartOffset()) // a cut may go below it
}

func (b *busy) flush() error {
	return respond(func(done func(error)) {
		b.l.Flush(false, func(end int64, err error) { b.flushed = end; done(err) })
	})
}

// cut opens what a power cut has left.
func (b *busy) cut(left *vfs.Mem, seed uint64) {
	b.t.Helper()
	l, err := restartOn(b.t, left, seed).dir.Open(testTP, smallConfig())
	if err != nil && b.flushed == 0 {
		return // its names need not be there yet
	}
	if err != nil {
		b.t.Fatalf("seed %d: %v", seed, err)
	}
	is, was := l.View(), b.l.View()
	if is.EndOffset() < b.flushed || is.EndOffset() > was.EndOffset() || is.StartOffset() < b.start || is.StartOffset() > was.StartOffset() {
		b.t.Fatalf("seed %d: offsets %d to %d are left of %d to %d, flushed up to %d, deleted up to %d",
			seed, is.StartOffset(), is.EndOffset(), was.StartOffset(), was.EndOffset(), b.flushed, b.start)
	}
	for _, got := range readAll(b.t, is) {
		if h := header(got); !bytes.Equal(got, b.batches[h.BaseOffset]) || is.epochs.at(max(h.BaseOffset, is.StartOffset())) != h.LeaderEpoch {
			b.t.Fatalf("seed %d: another batch at offset %d, epochs %v", seed, h.BaseOffset, is.epochs)
		}
	}
}
