package seglog

import (
	"errors"
	"math"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/vfs"
)

// agedLog is a log of batches with one record each, none of which is recent.
type agedLog struct {
	*Log
	t    *testing.T
	mem  *vfs.Mem
	size int // of each batch
}

func newAgedLog(t *testing.T) agedLog {
	mem := vfs.NewMem()
	a := fillAgedLog(t, mustRig(t, mem))
	a.mem = mem
	return a
}

func fillAgedLog(t *testing.T, r *rig) agedLog {
	const batches = 8
	a := agedLog{t: t}
	r.cfg.SegmentBytes = 1 << 20
	a.Log = r.create()
	for i := range int64(batches) {
		b := makeBatch(i, 1, 1, 5000, 1_700_000_000_000, 0)
		if _, err := a.Append(r.clk.Now(), b); err != nil {
			t.Fatal(err)
		}
		a.size = len(b)
	}
	a.Recent.Age(batches)
	a.Recent.Age(batches)
	return a
}

// flip changes a bit in a byte of the batch at an offset.
func (a agedLog) flip(offset, at int, bit uint) {
	a.t.Helper()
	if err := a.mem.FlipBit(a.View().segs[0].files.logName, int64(offset*a.size+at), bit); err != nil {
		a.t.Fatal(err)
	}
}

// read returns the length of a verified read.
func (a agedLog) read(reader Reader, offset int64, maxBytes int) (int, error) {
	span, err := a.View().ReadVerified(reader, offset, maxBytes, math.MaxInt64, true)
	span.Release()
	return span.Length, err
}

func (a agedLog) mustRead(offset int64, maxBytes, want int) {
	a.t.Helper()
	if got, err := a.read(Consumer, offset, maxBytes); err != nil || got != want {
		a.t.Fatalf("read at offset %d: got %d bytes (%v), want %d", offset, got, err, want)
	}
}

// The flips stand for reads: a read that succeeds has not computed these checksums again.
func TestConsumerVerifiesEachBatchOnce(t *testing.T) {
	a := newAgedLog(t)
	a.mustRead(0, 5*a.size/2, 5*a.size/2)
	a.flip(1, 100, 0)
	a.flip(2, 100, 0)
	a.mustRead(2, 3*a.size, 3*a.size)
	if _, err := a.read(Replica, 2, 3*a.size); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a replica's read: %v", err)
	}
	a.View().forgetVerified()
	if _, err := a.read(Consumer, 2, 3*a.size); !errors.Is(err, ErrCorrupt) {
		t.Errorf("after a retention check: %v", err)
	}
}

// The write stands for a disk that returns other bytes after the kernel has evicted the page.
func TestConsumerVerifiesAgainWhatMayComeFromTheDisk(t *testing.T) {
	path := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r, err := newRig(t, vfs.OS(), 1, func(c *DirConfig, _ *Deps, _ *rig) { c.Path = path })
		if err != nil {
			t.Fatal(err)
		}
		a := fillAgedLog(t, r)
		a.mustRead(0, 3*a.size, 3*a.size)
		f, err := os.OpenFile(a.View().segs[0].files.logName, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte("damage"), int64(a.size+100))
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if n, err := a.read(Consumer, 1, a.size); !errors.Is(err, ErrCorrupt) {
			t.Errorf("got %d bytes (%v)", n, err)
		}
	})
}

func TestContinuedVerificationStopsBeforeCorruption(t *testing.T) {
	for name, c := range map[string]struct {
		at  int
		bit uint
	}{
		"a lower base offset":  {7, 0},
		"a higher base offset": {7, 2},
		"the leader epoch":     {15, 1},
		"a record":             {100, 0},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAgedLog(t)
			a.flip(3, c.at, c.bit)
			a.mustRead(0, 5*a.size/2, 5*a.size/2)
			a.mustRead(2, 3*a.size, a.size)
			if n, err := a.read(Consumer, 3, 3*a.size); !errors.Is(err, ErrCorrupt) {
				t.Errorf("the corrupt batch: got %d bytes (%v)", n, err)
			}
		})
	}
}

// The look-up skips a batch whose base offset is too low, and arrives at verified batches.
func TestVerifiedBatchesDoNotHideTheCorruptBatchBeforeThem(t *testing.T) {
	a := newAgedLog(t)
	a.View().segs[0].files.verified.add(interval{int64(4 * a.size), int64(8 * a.size), 8})
	a.flip(3, 7, 0)
	if n, err := a.read(Consumer, 3, a.size); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %d bytes (%v)", n, err)
	}
}

func TestMergedRangesKeepTheOffsetOfTheirEnd(t *testing.T) {
	var r ranges
	for _, x := range []interval{{20, 30, 3}, {0, 10, 1}, {10, 25, 2}, {40, 50, 5}} {
		r.add(x)
	}
	if got, ok := r.containing(0); !ok || got != (interval{0, 30, 3}) {
		t.Errorf("got %v", got)
	}
	if got, ok := r.containing(30); ok {
		t.Errorf("the gap is in %v", got)
	}
}
