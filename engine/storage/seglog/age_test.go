package seglog

import (
	"encoding/binary"
	"errors"
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

func TestJudge(t *testing.T) {
	const keep = time.Hour
	now := int64(1_700_000_000_000)
	ago := func(d time.Duration) int64 { return now - d.Milliseconds() }
	for _, c := range []struct {
		name            string
		newest, written int64
		known           bool
		want            verdict
	}{
		{"young", ago(time.Minute), ago(time.Minute), false, young},
		{"at the retention time", ago(keep), 0, true, young},
		{"just past it", ago(keep) - 1, 0, true, old},
		{"written at the retention time", ago(keep) - 1, ago(keep), false, young},
		{"written with the longest normal delay", ago(keep + lateMax), ago(keep), false, young},
		{"written with a longer delay", ago(keep+lateMax) - 1, ago(keep), false, doubtful},
		{"ahead by the tolerance", ago(-FutureTolerance), 0, false, young},
		{"written ahead by the tolerance", -1, ago(-FutureTolerance), false, young},
		{"ahead of its write by the tolerance", ago(2 * keep), ago(2*keep + FutureTolerance), false, old},
		{"old, and written long ago", ago(2 * time.Hour), ago(2 * time.Hour), false, old},
		{"old, and nobody knows when it was written", ago(2 * time.Hour), 0, false, old},
		{"just old, and the last write is not", ago(keep + time.Second), ago(keep - time.Second), false, young},
		{"an old header above what was written lately", ago(24 * time.Hour), ago(time.Minute), false, doubtful},
		{"old records that were written lately", ago(24 * time.Hour), ago(time.Minute), true, old},
		{"an old header, written by a clock that was behind", ago(24 * time.Hour), ago(1000 * time.Hour), false, doubtful},
		{"old records, written by a clock that was behind", ago(24 * time.Hour), ago(1000 * time.Hour), true, old},
		{"no time", -1, ago(time.Minute), false, young},
		{"no time, and written long ago", -1, ago(2 * time.Hour), false, old},
		{"no time at all", -1, 0, false, ageless},
		{"no time, written by a clock that was ahead", -1, ago(-1000 * time.Hour), false, ageless},
		{"of the future, written by a clock that was ahead", ago(-1000 * time.Hour), ago(-1000 * time.Hour), false, ageless},
		{"of the future", now + 2*keep.Milliseconds(), ago(time.Minute), false, young},
		{"of the future, and written long ago", now + 2*keep.Milliseconds(), ago(2 * time.Hour), false, old},
		{"of the future, and nobody knows when it was written", math.MaxInt64, 0, false, ageless},
	} {
		if got := classifyAge(c.newest, c.written, now, c.known, keep); got != c.want {
			t.Errorf("%s: verdict %d, want %d", c.name, got, c.want)
		}
	}
}

// Whatever a header says, nothing goes unseen that was written within the retention time.
func TestJudgeNeverTrustsAHeaderAlone(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := rapid.Int64Range(1, 1<<42).Draw(t, "now")
		keep := time.Duration(rapid.Int64Range(0, 1<<31).Draw(t, "retention")) * time.Millisecond
		written := rapid.Int64Range(max(now-keep.Milliseconds(), 1), now).Draw(t, "written")
		if got := classifyAge(rapid.Int64().Draw(t, "newest"), written, now, false, keep); got == old || got == ageless {
			t.Fatalf("verdict %d", got)
		}
	})
}

// claim writes another greatest timestamp into a header.
func claim(b []byte, ts int64) []byte {
	binary.BigEndian.PutUint64(b[35:], uint64(ts))
	binary.BigEndian.PutUint32(b[17:], batch.Checksum(b))
	return b
}

// A leader takes fresh compressed batches unseen, so a header may be a little too old. Look-ups
// find the records all the same.
func TestLookupUnderAHeaderThatIsALittleTooOld(t *testing.T) {
	r := mustRig(t, vfs.NewMem())
	l := r.create()
	ts := r.clk.Now().UnixMilli()
	lag := TimestampDoubt.Milliseconds()
	for i, b := range [][]byte{
		makeBatch(0, 1, 1, 50, ts-2*lag, 3), // compressed, as every fifth
		claim(makeBatch(1, 1, 3, 50, ts, 8), ts+2-lag),
		makeBatch(4, 1, 1, 50, ts+lag, 13),
	} {
		if header(b).Attributes.Codec() == batch.None {
			t.Fatalf("batch %d is not compressed", i)
		}
		if _, err := l.Append(r.clk.Now(), b); err != nil {
			t.Fatal(err)
		}
	}
	for want, at := range map[int64]int64{0: ts - 2*lag, 1: ts, 2: ts + 1, 3: ts + 2, 4: ts + 3} {
		if got, found, err := l.View().OffsetForTimestamp(at, math.MaxInt64); err != nil || !found || got.Offset != want {
			t.Errorf("the first record at or after %d is %+v (%v, %v), want offset %d", at-ts, got, found, err, want)
		}
	}
	if got, found, err := l.View().OffsetForTimestamp(ts+lag+1, math.MaxInt64); err != nil || found {
		t.Errorf("found %+v behind everything: %v", got, err)
	}
	if got, _, err := l.View().MaxTimestamp(4); err != nil || got.Offset != 3 {
		t.Errorf("the greatest timestamp is that of %+v, want offset 3: %v", got, err)
	}
}

// datedMem knows when its files were written to.
type datedMem struct {
	*vfs.Mem
	written time.Time
}

func (d *datedMem) Modified(string) (time.Time, error) { return d.written, nil }

// What cannot be read, or unpacked, counts as young as its last write.
func TestDoubtAboutDamage(t *testing.T) {
	mem := &datedMem{Mem: vfs.NewMem()}
	r := mustRig(t, mem)
	mem.written = r.clk.Now().Wall
	r.cfg.Retention = time.Hour
	l := r.create()
	b := makeBatch(0, 1, 1, 50, 1000, 3)
	for i := batch.HeaderSize; i < len(b); i++ {
		b[i] = 0xff
	}
	if _, err := l.Append(r.clk.Now(), claim(b, 1000)); err != nil {
		t.Fatal(err)
	}
	r.mustFlush(l)
	removed, err := l.Retention(r.clk.Now(), true, 1)
	if err != nil || removed.Segments != 0 || removed.Doubt == nil {
		t.Fatalf("%+v, %v", removed, err)
	}
	if err := removed.Doubt.Settle(); !errors.Is(err, batch.ErrCodec) {
		t.Errorf("settled with %v", err)
	}
	if removed, err = l.Retention(r.clk.Now(), true, 1); err != nil || removed != (Removed{}) {
		t.Errorf("%+v, %v", removed, err)
	}
	r.clk.Advance(time.Hour + time.Second)
	if removed, err = l.Retention(r.clk.Now(), true, 1); err != nil || removed.Segments != 1 {
		t.Errorf("%+v, %v", removed, err)
	}
}
