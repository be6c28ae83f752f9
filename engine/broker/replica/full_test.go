package replica

import (
	"context"
	"errors"
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// A follower that is in the ISR with a full disk counts for markers, and not for records.
func TestAFullFollowerCountsForMarkersOnly(t *testing.T) {
	g := start(t, vfs.NewMem(), 1, testConfig())
	g.raw(txnBatch(t, 7, 0))
	full := partition.Member{Broker: 2, Epoch: 20}
	g.r.Lead(g.epoch, partition.Membership{Epoch: 5, Replicas: []partition.Member{full}, InSync: []int32{1, 2}, InSyncMin: 2, Full: 1}, func(int32, error) {})
	records := g.send(-1, 0, 1, -1)
	if g.wait(records); !errors.Is(records.Err, partition.ErrNotEnoughReplicas) {
		t.Errorf("records with acks=all: %v", records.Err)
	}
	marker := &sent{}
	marker.AppendRequest = AppendRequest{
		Batch: markerIn(t, 7, 1, batch.Commit), Acks: -1, ExpectedEpoch: Any, Internal: true, Done: func(*AppendRequest) { marker.responded++ },
	}
	g.r.Append(context.Background(), &marker.AppendRequest)
	g.sched.RunFor(time.Second)
	g.r.SetDurableOffset(full, g.epoch, 2)
	if g.wait(marker); marker.Err != nil || g.r.View().LastStable != 2 {
		t.Errorf("the marker: %v; last stable offset %d", marker.Err, g.r.View().LastStable)
	}
}
