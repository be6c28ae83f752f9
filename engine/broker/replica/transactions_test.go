package replica

import (
	"context"
	"testing"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// A marker may come once more, and the producer's next transaction with it, in one write: that one is
// open, and readers of committed data stop before it.
func TestMarkerBesideTheNextTransaction(t *testing.T) {
	g := start(t, vfs.NewMem(), 1, testConfig())
	g.raw(txnBatch(t, 7, 0))
	end, next := markerIn(t, 7, 1, batch.Commit), txnBatchIn(t, 7, 1, 0)
	g.raw(end)
	verified := g.verified(next, true)
	var all []*sent
	for _, b := range [][]byte{end, next} {
		s := &sent{}
		s.AppendRequest = AppendRequest{
			Batch: b, Verified: verified, Bumps: true, Acks: -1, ExpectedEpoch: Any, Internal: true, Done: func(*AppendRequest) { s.responded++ },
		}
		g.r.Append(context.Background(), &s.AppendRequest)
		all = append(all, s)
	}
	g.wait(all...)
	g.sched.RunFor(time.Second)
	if v := g.r.View(); all[1].BaseOffset != 3 || v.LastStable != 3 {
		t.Errorf("the transaction that begins at %d is open, and the last stable offset is %d", all[1].BaseOffset, v.LastStable)
	}
}

// Group coordinators write each offset commit of a transaction with sequence 0. None is a retry.
func TestOffsetCommitsOfOneTransaction(t *testing.T) {
	g := start(t, vfs.NewMem(), 1, testConfig())
	a, b := g.raw(txnBatch(t, 7, 0)), g.raw(txnBatch(t, 7, 0))
	if v := g.r.View(); v.End != 2 || a.BaseOffset == b.BaseOffset {
		t.Errorf("answered with offsets %d and %d, and the log ends at %d", a.BaseOffset, b.BaseOffset, v.End)
	}
}
