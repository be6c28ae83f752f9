package backup

import (
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/series"
)

type describedLog struct {
	truncated, gap bool
	bytes          int64
}

func (l describedLog) reaches(int32, int64) (bool, error)  { return !l.truncated, nil }
func (l describedLog) complete(int64, int64) (bool, error) { return !l.gap, nil }
func (l describedLog) size() (int64, error)                { return l.bytes, nil }

func TestResumeAt(t *testing.T) {
	const size = 2 * recopyBytesMin
	for name, c := range map[string]struct {
		log                      describedLog
		was, is                  bool // compacted
		start, wantStart, wantAt int64
	}{
		"appended":              {describedLog{}, false, false, 20, 20, 50},
		"an earlier start":      {describedLog{}, false, false, 5, 10, 50},
		"expired":               {describedLog{}, false, false, 60, 60, 60},
		"truncated":             {describedLog{truncated: true}, false, false, 10, 10, 10},
		"old records compacted": {describedLog{bytes: size}, true, true, 10, 10, 50},
		"new records compacted": {describedLog{gap: true, bytes: size}, true, true, 10, 10, 10},
		"no longer compacted":   {describedLog{gap: true}, true, false, 10, 10, 10},
		"outgrown":              {describedLog{bytes: size - 1}, true, true, 10, 10, 10},
	} {
		previous := series.Position{Start: 10, Offset: 50, Index: "x", Bytes: 2 * size, Compacted: c.was}
		got, err := resumeAt(previous, sourceRange{c.start, 70, 80}, c.is, false, c.log)
		if err != nil || got.Start != c.wantStart || got.Offset != c.wantAt || (got.Index != "") != (c.wantAt == 50) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestRecordsThatATrimmedLeaderLackedAreCopiedAgain(t *testing.T) {
	at := series.Position{Start: 10, Offset: 50, Index: "x"}
	for _, run := range []struct {
		start     int64
		trimmed   bool
		continues bool
	}{{30, true, true}, {30, true, true}, {30, false, true}, {10, false, false}, {20, false, true}, {15, false, true}} {
		got, err := resumeAt(at, sourceRange{run.start, 50, 50}, false, run.trimmed, describedLog{})
		if err != nil || (got.Offset == 50) != run.continues || (!run.continues && got.Start != run.start) {
			t.Fatalf("%+v after %+v: got %+v, %v", run, at, got, err)
		}
		at = got
		at.Offset, at.Index = 50, "x"
	}
}

func TestCursorNoticesChanges(t *testing.T) {
	c := cursor{epochMax: 3, gapless: true}
	for i, step := range []struct {
		base, wantAt int64
		epoch        int32
		stable       bool
		want         error
	}{{0, 2, 2, true, nil}, {3, 2, 3, true, errCompacted}, {2, 2, 4, true, errTruncated}, {2, 4, 3, true, nil}, {4, 4, 3, false, nil}} {
		opts := batch.NewOptions()
		opts.BaseOffset, opts.LeaderEpoch = step.base, step.epoch
		if err := c.pass(mustBuild(t, opts, 2), step.stable); err != step.want || c.Offset != step.wantAt {
			t.Errorf("step %d: got offset %d and %v", i, c.Offset, err)
		}
	}
	if c.skipTo(4) != nil || c.skipTo(5) != errCompacted {
		t.Error("a gap at the end is misjudged")
	}
}

func TestRecordsThatALeaderTrimmedDuringARunAreCopiedAgain(t *testing.T) {
	key := series.KeyOf(make([]byte, 16), 0)
	w := series.NewWriter(t.Context(), series.WriterConfig{}, &series.State{})
	w.Open(key, series.Position{Start: 10, Offset: 20, Index: "x"})
	w.Advance(30, 50, 0)
	at, _ := w.Position(key)
	got, err := resumeAt(at, sourceRange{10, 50, 50}, false, false, describedLog{})
	if err != nil || got.Start != 10 || got.Offset != 10 {
		t.Errorf("got %+v, %v", got, err)
	}
}
