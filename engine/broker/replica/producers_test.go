package replica

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// A snapshot stands where each segment begins, of a leader's log and of its follower's, and
// describes what lies before: it is all that is known of the producers once that is gone, whatever
// a power cut or a truncation takes of the rest. A start after a crash, which trusts no snapshot
// beyond the recovery point, puts it there again.
func TestASegmentBeginsWithTheProducersState(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		fs := vfs.NewMem()
		leader := start(t, fs, seed, testConfig())
		sequences := make([]int32, 4)
		for range 40 {
			var burst []*sent
			for range 1 + rng.IntN(8) {
				pid, n := rng.IntN(len(sequences)), 1+rng.IntN(60)
				burst = append(burst, leader.send(int64(pid), sequences[pid], n, -1))
				sequences[pid] += int32(n)
			}
			leader.wait(burst...)
		}
		leader.checkSnapshots(seed)
		start(t, fs.CrashAll(), seed, testConfig()).checkSnapshots(seed)

		follower := start(t, vfs.NewMem(), seed, testConfig())
		follower.r.Resign(5)
		follower.sched.RunFor(1)
		raw := leader.bytes()
		for len(raw) > 0 {
			size := 0
			for scan, n := batch.Scan(raw), 1+rng.IntN(30); n > 0 && scan.Next(); n-- {
				size += scan.Header().Size()
			}
			requested := follower.r.View().Position()
			if err := follower.take(&CopyRequest{From: requested, Batches: raw[:size], FetchResponse: FetchResponse{HighWatermark: requested.Offset}}); err != nil {
				t.Fatal(err)
			}
			raw = raw[size:]
		}
		follower.checkSnapshots(seed)
	}
}

// The first batches of a new producer are on their way together. The first of them finds too few
// replicas in sync, and no other takes its place when there are enough.
func TestTheFirstBatchOfAProducerComesAgain(t *testing.T) {
	cfg := testConfig()
	cfg.InSyncMin = 2
	g := start(t, vfs.NewMem(), 1, cfg)
	few := g.send(1, 0, 10, -1)
	if g.wait(few); !errors.Is(few.Err, partition.ErrNotEnoughReplicas) {
		t.Fatal(few.Err)
	}
	cfg.InSyncMin = 1
	behind, other := g.send(1, 10, 10, -1), g.send(2, 70, 10, -1) // who was forgotten may begin anywhere
	if g.wait(behind, other); !errors.Is(behind.Err, partition.ErrOutOfOrderSequence) || other.Err != nil {
		t.Errorf("the second batch: %v; another producer's: %v", behind.Err, other.Err)
	}
	again := g.send(1, 0, 10, -1)
	g.wait(again)
	behind = g.send(1, 10, 10, -1)
	if g.wait(behind); again.Err != nil || behind.Err != nil || again.BaseOffset != 10 || behind.BaseOffset != 20 {
		t.Errorf("again: %d, %v; the second batch: %d, %v", again.BaseOffset, again.Err, behind.BaseOffset, behind.Err)
	}
}

// bytes are the whole log.
func (g *rig) bytes() (all []byte) {
	g.t.Helper()
	for v := g.r.View(); ; {
		next := v.Start
		for scan := batch.Scan(all); scan.Next(); {
			next = scan.Header().NextOffset()
		}
		if next == v.End {
			return all
		}
		span, err := v.Log.Read(next, 1<<30, v.End, true)
		if err != nil {
			g.t.Fatal(err)
		}
		raw := make([]byte, span.Length)
		if _, err := span.File.ReadAt(raw, span.Position); err != nil {
			g.t.Fatal(err)
		}
		span.Release()
		all = append(all, raw...)
	}
}

// checkSnapshots compares the snapshot at the beginning of each segment with what the batches
// before it say.
func (g *rig) checkSnapshots(seed uint64) {
	g.t.Helper()
	parts := g.r.View().Log.Parts()
	if len(parts) < 5 {
		g.t.Fatalf("%d segments", len(parts))
	}
	raw := g.bytes()
	for _, part := range parts {
		var want partition.Producers
		for scan := batch.Scan(raw); scan.Next() && scan.Header().BaseOffset < part.End; {
			want.Appended(scan.Header())
		}
		at, blob, ok, err := g.r.own.log.ProducerState(part.End)
		if err != nil || !ok || at != part.End {
			g.t.Fatalf("seed %d: a segment begins at %d, its snapshot is at %d, %v", seed, part.End, at, err)
		}
		if !bytes.Equal(blob, want.MarshalSnapshot(nil)) {
			g.t.Fatalf("seed %d: the snapshot at %d does not say what the log does", seed, at)
		}
	}
}
