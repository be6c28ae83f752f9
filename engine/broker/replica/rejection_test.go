package replica

import (
	"errors"
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// A connection remembers a batch that it has rejected. The producer may have written it to another
// leader, which has deleted it before this replica could copy it.
func TestARejectionEndsWhenTheLogIsEmptied(t *testing.T) {
	g := start(t, vfs.NewMem(), 1, testConfig())
	g.r.Resign(5)
	before := g.sched.Clock().Now().Mono
	g.sched.RunFor(time.Second)
	if err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{Beyond: true, LogStart: 9, HighWatermark: 9}}); err != nil {
		t.Fatal(err)
	}
	g.lead(6)
	for producer, c := range []struct {
		rejectedAt time.Duration
		want       error
	}{{before, nil}, {g.sched.Clock().Now().Mono, partition.ErrOutOfOrderSequence}} {
		err := g.result(func(done func(error)) {
			g.r.TryAppend(&AppendRequest{
				Batch: records(t, int64(producer), 1, 1), Acks: -1, ExpectedEpoch: Any, Done: func(a *AppendRequest) { done(a.Err) },
				Behind: &batch.Header{ProducerID: int64(producer)}, BehindAt: c.rejectedAt,
			})
		})
		if !errors.Is(err, c.want) {
			t.Errorf("after a rejection at %v: got %v, expected %v", c.rejectedAt, err, c.want)
		}
	}
	g.close()
}
