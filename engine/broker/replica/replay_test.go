package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/seglog"
	"cairn/engine/internal/logrepair"
	"cairn/engine/limits"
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
	clock     *clock.Virtual
	sched     *mailbox.Scheduler
	dir       *seglog.Dir
	log       *seglog.Log
	producers partition.Producers
}

// openReplayedLog opens the log as package topics does, but does not replay it yet.
func openReplayedLog(t *testing.T, fs *vfs.Mem) *replayedLog {
	r := &replayedLog{t: t, fs: fs, clock: clock.NewVirtual(time.Unix(1_700_000_000, 0))}
	r.sched = mailbox.NewScheduler(1, r.clock)
	cfg := testConfig().Log
	cfg.SegmentBytes = 500
	var err error
	r.dir, err = seglog.OpenDir(
		seglog.DirConfig{Path: "/data", ClusterID: "c", NodeID: 1, Limits: limits.Derive(0).Storage},
		seglog.Deps{FS: fs, Syncer: syncer.New(r.sched, syncer.Config{Name: "d"}), Random: rand.NewChaCha8([32]byte{})})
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

// replay loads the producer state, and checks that every abort marker has its index entry.
func (r *replayedLog) replay(when string) {
	r.t.Helper()
	r.must(loadProducers(&r.producers, r.log, anyRow))
	end := r.log.View().EndOffset()
	rows, err := r.log.View().Aborted(0, end)
	r.must(err)
	var got, want []int64
	for _, row := range rows {
		got = append(got, row.LastOffset)
	}
	for offset := int64(1); offset < end; offset += 2 {
		want = append(want, offset)
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("%s: the log ends at %d, and the index has the markers %v", when, end, got)
	}
}

func (r *replayedLog) append(batches int) {
	for range batches {
		offset := r.log.View().EndOffset()
		raw, control := txnBatch(r.t, 7, int32(offset/2)), []byte(nil)
		if offset%2 == 1 {
			raw = marker(r.t, 7, batch.Abort)
			control = raw
		}
		batch.Stamp(raw, offset, 1)
		_, err := r.log.Append(r.clock.Now(), raw)
		r.must(err)
		h, err := batch.Parse(raw)
		r.must(err)
		if row, ok := note(&r.producers, &h, control); ok {
			r.must(r.log.AppendAborted(seglog.AbortedTxn(row)))
		}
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

// A replay writes the index entries of earlier segments to the active segment. They must survive
// the truncation that removes that segment, and a power failure at any sync.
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
				r.replay("after a truncation")
				fs.OnSync(nil)
				for _, image := range images {
					openReplayedLog(t, image).replay("after a second power failure")
				}
			}
		})
	}
}
