package topics

import (
	"slices"
	"testing"

	"cairn/engine/storage/compact"
	"cairn/platform/vfs"
)

func TestCompactionPassesAHoldOnlyForSpace(t *testing.T) {
	for _, c := range []struct {
		full          bool
		sent, planned int64
		limit, want   int64
		beyond        bool
		spare         [][2]int64
	}{
		{false, 2, 4, 5, 2, false, nil},
		{true, 2, 4, 2, 2, false, nil},
		{true, 5, 0, 6, 5, false, nil},
		{true, 2, 2, 5, 5, true, nil},
		{true, 2, 4, 5, 5, true, [][2]int64{{2, 4}}},
	} {
		g, tree, r := held(t, vfs.NewMem(), 1, map[string]string{"cleanup.policy": "compact", "segment.ms": "1"})
		g.put(r, "v", "a", "b", "c", "d", "e")
		o, p := g.part()
		g.put(r, "v", "f") // starts a segment
		at := position(c.sent, 0)
		at.Planned = c.planned
		tree.keep(at)
		if c.full {
			g.fs.SetCapacity(1, 4096)
		}
		p.beyondHold = compactedBeyondHold{r, 6}
		x := &compaction{part: p, work: compact.Work{View: r.View().Log, Look: compact.Look{Limit: c.limit}}}
		before := o.holding.overtakes(x)
		o.holding.limitCompactions(g.dir, []*compaction{x})
		if w := x.work; w.Look.Limit != c.want || w.KeepPurgeable != c.beyond || !slices.Equal(w.Spare, c.spare) || (x.cleaned == 6) != c.beyond {
			t.Errorf("%+v: compacts from %d to %d, except %v", c, x.cleaned, w.Look.Limit, w.Spare)
		}
		if before != (c.sent < c.limit) || o.holding.overtakes(x) {
			t.Errorf("%+v: the hold covers the pass: %t, and then %t", c, before, o.holding.overtakes(x))
		}
		for _, p.beyondHold = range []compactedBeyondHold{{nil, 6}, {r, 7}} { // of a replaced or truncated log
			x.cleaned = 0
			o.holding.limitCompactions(g.dir, []*compaction{x})
			if x.cleaned != 0 {
				t.Errorf("%+v: continues an outdated pass at offset %d", c, x.cleaned)
			}
		}
	}
}
