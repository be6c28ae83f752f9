package seglog

import (
	"errors"
	"slices"
	"testing"

	"cairn/platform/vfs"
)

func TestEpochsEndAndStartWithTheLog(t *testing.T) {
	all := epochs{{1, 2}, {3, 5}}
	for offset, want := range map[int64][2]epochs{
		1: {{}, all}, 2: {{}, all}, 4: {all[:1], {{1, 4}, {3, 5}}}, 5: {all[:1], all[1:]}, 6: {all, {{3, 6}}},
	} {
		if below, from := all.cutEnd(offset), all.cutStart(offset); !slices.Equal(below, want[0]) || !slices.Equal(from, want[1]) {
			t.Errorf("at offset %d: %v and %v", offset, below, from)
		}
	}
}

func TestTruncationRemovesWholeBatchesAndTheirEpochs(t *testing.T) {
	for _, c := range []struct {
		from, to, start, end int64
		epoch                int32
	}{{0, 7, 0, 6, 2}, {0, 6, 0, 6, 2}, {0, 5, 0, 3, 1}, {0, 3, 0, 3, 1}, {0, 2, 0, 0, -1}, {1, 3, 1, 3, 1}, {5, 5, 3, 3, -1}, {5, 4, 4, 4, -1}} {
		mem := vfs.NewMem()
		p := played(t, mem, "append 3 50; epoch; append 3 50; flush")
		p.must(p.advance(c.from), p.l.Truncate(c.to))
		p.mustFlush(p.l)
		for _, v := range []View{p.l.View(), restartOn(t, mem.CrashStrict(), 2).open().View()} {
			if v.StartOffset() != c.start || v.EndOffset() != c.end || v.LatestEpoch() != c.epoch {
				t.Errorf("%+v: the log has the offsets %d to %d, and epoch %d", c, v.StartOffset(), v.EndOffset(), v.LatestEpoch())
			}
		}
	}
}

func TestStartOffsetOnlyRisesUpToTheLogEnd(t *testing.T) {
	p := played(t, vfs.NewMem(), fourOffsets)
	for _, step := range [][2]int64{{5, 0}, {2, 2}, {1, 2}, {4, 4}} {
		err := p.advance(step[0])
		if v := p.l.View(); errors.Is(err, ErrOutOfRange) != (step[0] > 4) || v.StartOffset() != step[1] || v.epochs[0].StartOffset != step[1] {
			t.Errorf("to offset %d: the log starts at %d, with the epochs %v: %v", step[0], v.StartOffset(), v.epochs, err)
		}
	}
}

func TestOnlyASealedCopyOfCurrentSegmentsReplacesThem(t *testing.T) {
	p := played(t, vfs.NewMem(), fourOffsets)
	refused := func(what string, w *Rewrite, want error) {
		if err := p.l.Replace(w); !errors.Is(err, want) {
			t.Fatalf("%s: %v", what, err)
		}
		p.must(w.Discard())
	}
	rewrite := func(from, to int, batches ...[]byte) *Rewrite {
		w, err := p.l.View().Rewrite(from, to, 150)
		for _, b := range batches {
			p.must(err, w.Append(b))
		}
		p.must(err, w.Seal())
		return w
	}
	refused("not sealed", p.copyOfFirstSegment(), ErrInvalid)
	refused("empty", rewrite(0, 1), ErrInvalid)
	both := rewrite(0, 2, p.m.batches[2])
	p.must(p.l.Replace(rewrite(1, 2, p.m.batches[2])))
	refused("a source was replaced", both, ErrOutOfRange)
}
