package replica

import (
	"errors"
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

func TestOnlyCompactionExplainsAnOffsetGap(t *testing.T) {
	known := partition.Purges{Known: true}
	for _, c := range []struct {
		response        FetchResponse
		compacted, want bool
	}{
		{FetchResponse{HighWatermark: 10, Purges: known}, true, true},
		{FetchResponse{HighWatermark: 9, Purges: known}, true, false},
		{FetchResponse{Purges: partition.Purges{Known: true, End: 10}}, true, true},
		{FetchResponse{}, true, true},
		{FetchResponse{}, false, false},
	} {
		if (&CopyRequest{FetchResponse: c.response}).mayFollowGap(&batch.Header{BaseOffset: 10}, c.compacted) != c.want {
			t.Errorf("want %+v", c)
		}
	}
}

func TestPurgedGapIsAcceptedOnlyDuringAFreshCopy(t *testing.T) {
	for _, c := range []struct {
		highWatermark, purged int64 // in the first response, whose batch ends at offset 3
		want                  error
	}{{4, 3, nil}, {3, 4, nil}, {3, 3, partition.ErrOutdated}} {
		g := start(t, vfs.NewMem(), 1, testConfig())
		g.r.Resign(5)
		g.sched.RunFor(time.Second)
		fetch := func(offset, highWatermark, purged int64) error {
			response := copied(t, Position{Offset: offset}, highWatermark, 1)
			response.From, response.Purges = g.r.View().Position(), partition.Purges{Known: true, End: purged}
			return g.take(response)
		}
		if err := fetch(2, c.highWatermark, c.purged); err != nil || g.r.purges.end.Load() != 3 {
			t.Fatalf("the empty log: %v, purged below %d", err, g.r.purges.end.Load())
		}
		if err := fetch(5, 9, 9); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestTruncationIntoCompactedRecordsCopiesTheLogAgain(t *testing.T) {
	for _, c := range []struct {
		to     int64
		behind bool
		want   error
	}{{0, true, nil}, {1, true, partition.ErrOutdated}, {2, true, nil}, {1, false, nil}} {
		g := following(t)
		g.r.shard.deps.Outdated, g.r.own.behind = func(*Replica) {}, c.behind
		if err := g.r.own.log.SetCleaned(g.r.View().Log, 2); err != nil {
			t.Fatal(err)
		}
		if err := g.divergeAt(c.to); !errors.Is(err, c.want) || (g.r.View().End == 3) != (err != nil) {
			t.Errorf("%+v: the log ends at %d: %v", c, g.r.View().End, err)
		}
	}
}
