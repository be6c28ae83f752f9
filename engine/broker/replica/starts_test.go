package replica

import (
	"errors"
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

func (g *rig) deleteRecords(offset int64) (start int64, err error) {
	err = g.result(func(done func(error)) {
		g.r.DeleteRecords(g.t.Context(), offset, func(s int64, err error) { start = s; done(err) })
	})
	return start, err
}

func TestOnlyALeaderDeletesRecordsUpToItsHighWatermark(t *testing.T) {
	g := following(t)
	if _, err := g.deleteRecords(1); !errors.Is(err, partition.ErrNotLeader) {
		t.Fatalf("a follower: %v", err)
	}
	g.r.Lead(6, partition.Membership{Replicas: []partition.Member{{Broker: 2, Epoch: 1}}, InSync: []int32{1, 2}}, func(int32, error) {})
	for _, c := range []struct {
		offset, start int64
		want          error
	}{{3, 0, seglog.ErrOutOfRange}, {-2, 0, seglog.ErrOutOfRange}, {0, 0, nil}, {1, 1, nil}, {0, 1, nil}, {-1, 2, nil}, {2, 2, nil}} {
		got, err := g.deleteRecords(c.offset)
		if !errors.Is(err, c.want) || g.r.View().SharedStart() != c.start || (err == nil && got != c.start) {
			t.Errorf("%+v: got %d and %v", c, got, err)
		}
	}
}

func TestFollowerOutsideTheISRFirstCheckpointsTheLeadersStart(t *testing.T) {
	for name, lag := range map[string]func(*owned){
		"not adopted":          func(o *owned) { o.leadStart = 1 },
		"checkpoint in flight": func(o *owned) { o.following = 1 },
		"checkpoint failed":    func(o *owned) { o.startDue = true },
	} {
		g := following(t)
		lag(&g.r.own)
		for _, g.r.own.behind = range []bool{false, true} {
			if _, reports := g.r.shard.durableOffset(&g.r.own); reports == g.r.own.behind {
				t.Errorf("%s: outside the ISR %t, reports %t", name, g.r.own.behind, reports)
			}
		}
	}
}

func TestFollowerAdoptsTheLeadersOffsets(t *testing.T) {
	g := following(t)
	if err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{HighWatermark: 3, LogStart: 1}}); err != nil {
		t.Fatal(err)
	}
	checkpoint(t, g)
	if saved, _ := g.dir.HighWatermark(tp); saved != 3 || g.r.View().SharedStart() != 1 {
		t.Errorf("saved high watermark %d, shared start %d", saved, g.r.View().SharedStart())
	}
	reports, stale := g.durable, copied(t, g.r.View().Position(), 3, 3)
	g.take(copied(t, stale.From, 3, 3))
	g.sched.RunFor(time.Second)
	if g.durable == reports || g.take(stale) != nil || !stale.Stale {
		t.Errorf("%d reports after a flush; the repeated response is stale: %t", g.durable-reports, stale.Stale)
	}
	g.lead(6)
	if err := g.divergeAt(0); !errors.Is(err, partition.ErrFenced) {
		t.Errorf("a leader applies a fetch response: %v", err)
	}
}

func TestNothingIsDeletedAfterAFailure(t *testing.T) {
	for name, remove := range map[string]func(*rig) error{
		"truncation": func(g *rig) error { return g.divergeAt(2) },
		"reset": func(g *rig) error {
			return g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{Beyond: true, LogStart: 9}})
		},
		"gap": func(g *rig) error {
			return g.result(func(done func(error)) { g.r.SkipGap(g.r.View().Position(), Gap{To: 9}, done) })
		},
		"trim": func(g *rig) error {
			return g.result(func(done func(error)) { g.r.Trim(9, func(_ seglog.Removed, err error) { done(err) }) })
		},
	} {
		g := following(t)
		g.r.shard.fail(g.r, seglog.ErrCorrupt)
		if err := remove(g); err != seglog.ErrCorrupt || g.r.View().End != 3 {
			t.Errorf("%s of a stopped replica: %v", name, err)
		}
		g = following(t)
		g.failDisk()
		if err := remove(g); !errors.Is(err, seglog.ErrFailed) || g.r.View().Err == nil || g.r.View().End != 3 {
			t.Errorf("%s on a failed disk: %v; the replica has the error %v", name, err, g.r.View().Err)
		}
	}
}

func TestDeleteRecordsReportsAFailedDisk(t *testing.T) {
	for name, fail := range map[string]func(*rig){
		"before the request": (*rig).failDisk,
		"at the checkpoint":  func(g *rig) { g.fs.PowerOff() },
		"stopped replica":    func(g *rig) { g.r.shard.fail(g.r, seglog.ErrFailed) },
	} {
		g := following(t)
		g.lead(6)
		fail(g)
		if _, err := g.deleteRecords(1); !errors.Is(err, seglog.ErrFailed) || (name != "before the request" && g.r.View().Err == nil) {
			t.Errorf("%s: %v; the replica has the error %v", name, err, g.r.View().Err)
		}
	}
}

func TestRetentionExpiresIdleProducers(t *testing.T) {
	for expiration, want := range map[time.Duration]int{0: 1, time.Minute: 0, time.Hour: 1} {
		cfg := testConfig()
		cfg.ProducerExpiration = expiration
		g := start(t, vfs.NewMem(), 1, cfg)
		g.wait(g.send(7, 0, 1, -1))
		for range 2 {
			g.r.Retain(true, func(seglog.Removed, error) {})
			g.sched.RunFor(2 * time.Minute)
		}
		if got := g.r.own.state.Producers.Len(); got != want {
			t.Errorf("expiration after %v: %d producers remain", expiration, got)
		}
	}
}
