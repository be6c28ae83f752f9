package seglog

import (
	"errors"
	"testing"
	"time"

	"cairn/platform/vfs"
)

// run runs one of the directory's asynchronous checkpoints.
func (r *rig) run(checkpoint func(done func(error))) {
	r.t.Helper()
	called := false
	checkpoint(func(err error) {
		if called = true; err != nil {
			r.t.Error(err)
		}
	})
	if !r.sched.RunUntil(time.Minute, func() bool { return called }) {
		r.t.Fatal("the checkpoint did not complete")
	}
}

// highAbovePoint returns a log with recovery point 1, durable end 4 and end 5, whose high watermark
// 5 has been checkpointed, and the log's batches.
func highAbovePoint(t *testing.T, mem *vfs.Mem) (*rig, *Log, [][]byte) {
	t.Helper()
	r := mustRig(t, mem)
	l := r.create()
	batches := r.fill(l, 1, 50)
	r.mustFlush(l)
	l.SetHighWatermark(1)
	r.run(r.dir.CheckpointNew)
	batches = append(batches, r.fill(l, 3, 50)...)
	r.mustFlush(l)
	batches = append(batches, r.fill(l, 1, 50)...)
	l.SetHighWatermark(5)

	before := mem.Syncs()
	if r.run(r.dir.CheckpointNew); mem.Syncs() != before {
		t.Errorf("%d syncs although no log is new", mem.Syncs()-before)
	}
	if r.run(r.dir.CheckpointHighWatermarks); mem.Syncs() != before+2 {
		t.Errorf("%d syncs for the high watermarks, want the file and the directory", mem.Syncs()-before)
	}
	high, _ := r.dir.HighWatermark(testTP)
	if _, point := r.dir.pointsOf(testTP); point != 1 || high != 4 {
		t.Fatalf("recovery point %d and high watermark %d, want 1 and 4", point, high)
	}
	return r, l, batches
}

func TestHighWatermarkAboveTheRecoveryPoint(t *testing.T) {
	const segment = "/data/orders-0/00000000000000000000.log"
	foreign := func(t *testing.T, fs vfs.FS) {
		if err := writeFile(fs, "/data/"+nameHighWatermarks, []byte("0\n1\norders 0 5\n")); err != nil {
			t.Fatal(err)
		}
	}
	for name, x := range map[string]struct {
		zeroed, cut int // the batch whose bytes are zeroed, and at which the file ends; 0 for none
		foreign     bool
		end         int64 // -1 for ErrCorrupt
	}{
		"intact":                      {end: 4},
		"a zeroed batch":              {zeroed: 2, end: -1},
		"a zeroed last batch":         {zeroed: 3, end: -1},
		"a shortened file":            {cut: 3, end: -1},
		"another program's file":      {foreign: true, end: 4},
		"another program's torn tail": {foreign: true, zeroed: 2, end: 2},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			_, _, batches := highAbovePoint(t, mem)
			fs := mem.CrashStrict()
			f, err := fs.Open(segment, vfs.ReadWrite)
			if err != nil {
				t.Fatal(err)
			}
			position := int64(0)
			for _, b := range batches[:max(x.zeroed, x.cut)] {
				position += int64(len(b))
			}
			switch {
			case x.zeroed > 0:
				_, err = f.WriteAt(make([]byte, len(batches[x.zeroed])), position)
			case x.cut > 0:
				err = f.Truncate(position)
			}
			if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
				t.Fatal(err)
			}
			if x.foreign {
				foreign(t, fs)
				restartOn(t, fs, 2) // the lowered entry must survive another crash
				fs = fs.CrashStrict()
			}
			r := restartOn(t, fs, 3)
			l, err := r.dir.Open(testTP, r.cfg)
			switch {
			case x.end < 0 && !errors.Is(err, ErrCorrupt):
				t.Errorf("got %v, want ErrCorrupt", err)
			case x.end >= 0 && (err != nil || l.View().EndOffset() != x.end):
				t.Errorf("got %v, want a log that ends at %d", err, x.end)
			}
		})
	}
}

func TestTruncationBelowTheCheckpointedHighWatermark(t *testing.T) {
	mem := vfs.NewMem()
	r, l, _ := highAbovePoint(t, mem)
	if err := l.Truncate(2); err != nil {
		t.Fatal(err)
	}
	r.mustFlush(l)
	r.fill(l, 3, 50)
	l.SetHighWatermark(5)
	r.run(r.dir.CheckpointHighWatermarks)
	if end := restartOn(t, mem.CrashStrict(), 2).open().View().EndOffset(); end != 2 {
		t.Errorf("the log ends at %d, want 2", end)
	}
}
