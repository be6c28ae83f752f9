package replica

import (
	"errors"
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

func TestFollowerContinuesAtAGapOnlyWithProof(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*owned, *CopyRequest)
		cutOff bool
	}{
		"no proof":         {func(*owned, *CopyRequest) {}, true},
		"within the gap":   {func(_ *owned, c *CopyRequest) { c.Gap.To, c.Beyond = 4, true }, true},
		"after the gap":    {func(_ *owned, c *CopyRequest) { c.From.Offset++ }, false},
		"in the ISR":       {func(_ *owned, c *CopyRequest) { c.Behind = false }, false},
		"the same epoch":   {func(_ *owned, c *CopyRequest) { c.Gap.LastEpoch = 3 }, false},
		"all committed":    {func(_ *owned, c *CopyRequest) { c.From.Offset, c.Gap.To = 2, 2 }, false},
		"matched before":   {func(o *owned, _ *CopyRequest) { o.state.Fetched(2) }, false},
		"told to continue": {func(o *owned, c *CopyRequest) { o.continuesAt = c.From }, false},
	} {
		g := following(t)
		g.r.Resign(6)
		g.sched.RunFor(time.Second)
		response := &CopyRequest{From: g.r.View().Position(), Behind: true, FetchResponse: FetchResponse{Gap: Gap{To: 3, LastEpoch: 4}}}
		c.change(&g.r.own, response)
		if g.r.own.cutOff(response) != c.cutOff || (c.cutOff && !errors.Is(g.take(response), partition.ErrOutdated)) {
			t.Errorf("%s: want cut off %t", name, c.cutOff)
		}
	}
}

func TestOnlyAFollowerAtTheReportedPositionSkipsAGap(t *testing.T) {
	gap := Gap{From: 2, To: 9, LastEpoch: 4}
	skip := func(g *rig, at Position) (published Gap) {
		if err := g.result(func(done func(error)) {
			g.r.SkipGap(at, gap, func(err error) { published = g.r.View().Gap(); done(err) })
		}); err != nil {
			t.Fatal(err)
		}
		return published
	}
	follower, leader := following(t), start(t, vfs.NewMem(), 1, testConfig())
	if skip(leader, leader.r.View().Position()) != (Gap{}) || skip(follower, Position{Epoch: 5, Offset: 2, LastEpoch: 1}) != (Gap{}) {
		t.Fatal("a log was emptied")
	}
	if got := skip(follower, follower.r.View().Position()); got != gap {
		t.Fatalf("the follower lacks %+v", got)
	}
	for _, step := range [][2]int64{{1, 2}, {5, 5}, {20, 9}} { // the leader's start, and the shared start
		err := follower.take(&CopyRequest{From: follower.r.View().Position(), FetchResponse: FetchResponse{LogStart: step[0]}})
		if got := follower.r.View().SharedStart(); err != nil || got != step[1] {
			t.Errorf("%v: the shared start is %d: %v", step, got, err)
		}
	}
}

func TestOnlyRetentionMovesTheSharedStart(t *testing.T) {
	cfg := testConfig()
	cfg.Log.RetentionBytes = 0
	g := start(t, vfs.NewMem(), 1, cfg)
	for _, c := range []struct {
		remove func(func(seglog.Removed, error))
		start  int64
		gap    Gap
	}{
		{func(done func(seglog.Removed, error)) { g.r.Trim(1, done) }, 1, Gap{0, 1, g.epoch}},
		{func(done func(seglog.Removed, error)) { g.r.RetainBelow(false, 1, done) }, 1, Gap{0, 1, g.epoch}},
		{func(done func(seglog.Removed, error)) { g.r.RetainBelow(false, 3, done) }, 3, Gap{}},
	} {
		g.wait(g.send(-1, 0, 1, -1))
		c.remove(func(seglog.Removed, error) {})
		g.sched.RunFor(time.Second)
		if v := g.r.View(); v.Start != c.start || v.Gap() != c.gap {
			t.Fatalf("the log starts at %d and lacks %+v, want %+v", v.Start, v.Gap(), c)
		}
	}
}
