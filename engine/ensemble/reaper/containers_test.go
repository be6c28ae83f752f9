package reaper

import (
	"testing"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/platform/clock"
)

// agingZnode is a tree of one znode. It records the time against which that znode is measured.
type agingZnode struct {
	fakeTree
	modified, measuredAt int64
}

func (a *agingZnode) ReapableAt(_ uint32, _, _ int, _ int64, nowMs func(mtime, keepMs int64) int64) ([]jute.Op, uint32) {
	a.measuredAt = nowMs(a.modified, 1)
	return nil, 0
}

func TestTreeTimeThatIsAheadAgesOnlyLaterZnodes(t *testing.T) {
	const now, treeTime = 100, 900
	for _, c := range []struct {
		provisional    bool
		modified, want int64
	}{{false, 50, now}, {false, now, now}, {false, now + 1, treeTime}, {true, 50, 50}} {
		tree := &agingZnode{fakeTree: fakeTree{timeMs: treeTime}, modified: c.modified}
		new(containerScan).scan(clock.Now{Wall: time.UnixMilli(now), Basis: &clock.Basis{Provisional: c.provisional, Known: !c.provisional}}, tree, 1, 0)
		if tree.measuredAt != c.want {
			t.Errorf("%+v: measured at %d", c, tree.measuredAt)
		}
	}
}
