package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"cairn/engine/broker/partition"
)

// guarded is like following, and collects the reported divergences. Offsets 0 and 1 are committed, and
// offset 2 has the leader epoch 3.
func guarded(t *testing.T) (*rig, *[]Divergence) {
	g, reports := following(t), new([]Divergence)
	g.r.shard.deps.Diverged = func(_ *Replica, d Divergence) { *reports = append(*reports, d) }
	return g, reports
}

func always(d Distrust) func(int32) Distrust {
	if d.Epoch == 0 {
		return nil
	}
	return func(int32) Distrust { return d }
}

// The first round of a truncation removes the epoch that made an earlier election irrelevant.
func TestEachRoundOfATruncationHasItsOwnDistrust(t *testing.T) {
	g, reports := guarded(t)
	g.r.Distrust(func(lastEpoch int32) Distrust {
		if lastEpoch >= 4 {
			return Distrust{Epoch: 6, Offset: 20, LastEpoch: 4}
		}
		return Distrust{Epoch: 6, Offset: 2, LastEpoch: 3}
	})
	for lastEpoch, reported := range map[int32]bool{4: false, 3: true} {
		*reports = nil
		g.r.shard.checkTruncation(g.r, &CopyRequest{From: Position{Offset: 3, LastEpoch: lastEpoch}}, 2)
		if (len(*reports) > 0) != reported {
			t.Errorf("with the last epoch %d: got %+v", lastEpoch, *reports)
		}
	}
}

func TestTruncationOfPossiblyCommittedRecordsIsReported(t *testing.T) {
	g, reports := guarded(t)
	response := &CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{HighWatermark: 9}}
	for _, c := range []struct {
		name               string
		distrust           Distrust
		from               int64
		reported, unlikely bool
	}{
		{"the last committed record", Distrust{}, 1, true, false},
		{"at the high watermark", Distrust{}, 2, false, false},
		{"at the end of a distrusted leader", Distrust{Epoch: 4, Offset: 2, LastEpoch: 3}, 2, true, false},
		{"within its log", Distrust{Epoch: 4, Offset: 3, LastEpoch: 3}, 2, false, false},
		{"in an epoch that it lacked", Distrust{Epoch: 4, Offset: 3, LastEpoch: 2}, 2, true, false},
		{"in its own epoch", Distrust{Epoch: 3}, 2, false, false},
		{"no record", Distrust{Epoch: 4}, 3, false, false},
		{"unlikely", Distrust{Epoch: 4, Unlikely: true}, 2, true, true},
		{"unlikely, but committed", Distrust{Epoch: 4, Unlikely: true}, 1, true, false},
		{"trusted again", Distrust{}, 2, false, false},
	} {
		var want []Divergence
		if c.reported {
			want = []Divergence{{response.From, c.from, 9, c.unlikely, 0}}
		}
		*reports = nil
		g.r.Distrust(always(c.distrust))
		err := g.r.shard.checkTruncation(g.r, response, c.from)
		if errors.Is(err, partition.ErrDiverged) != c.reported || !slices.Equal(*reports, want) {
			t.Errorf("%s: got %v and %+v", c.name, err, *reports)
		}
	}
}

func TestAnEpochThatCompactionHasRemovedIsNoLoss(t *testing.T) {
	g, reports := guarded(t)
	for name, c := range map[string]struct {
		compact  bool
		end      int64
		distrust Distrust
		unlikely bool
	}{
		"a gap in the leader's log": {true, 5, Distrust{}, true},
		"no compaction":             {false, 5, Distrust{}, false},
		"an ordinary divergence":    {true, 1, Distrust{}, false},
		"an unproven election":      {true, 5, Distrust{Epoch: 4}, false},
	} {
		*reports, g.r.own.config.Compact = nil, c.compact
		g.r.Distrust(always(c.distrust))
		response := FetchResponse{HighWatermark: 9, Diverging: &partition.EpochEnd{Epoch: 0, End: c.end}}
		err := g.r.shard.checkTruncation(g.r, &CopyRequest{From: g.r.View().Position(), FetchResponse: response}, 0)
		if !errors.Is(err, partition.ErrDiverged) || len(*reports) != 1 || (*reports)[0].Unlikely != c.unlikely {
			t.Errorf("%s: got %v and %+v", name, err, *reports)
		}
	}
}

func TestADivergedFollowerIsElectableOnlyAfterTheLeadersDeletions(t *testing.T) {
	g, reports := guarded(t)
	if err := g.take(copied(t, g.r.View().Position(), 2, 3, 3)); err != nil {
		t.Fatal(err)
	}
	g.r.Resign(6)
	g.r.Distrust(always(Distrust{Epoch: 6}))
	g.sched.RunFor(time.Second)
	for i, c := range []struct {
		leaderStart, start, brokerEpoch int64
	}{
		{0, 0, 77},
		{3, 3, 0}, // above the follower's high watermark
		{3, 3, 77},
		{9, 4, 0}, // the follower keeps what the leader lacks
	} {
		*reports = nil
		response := FetchResponse{HighWatermark: max(4, c.leaderStart), LogStart: c.leaderStart, Diverging: &partition.EpochEnd{Epoch: 3, End: 4}}
		err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: response, Behind: true, BrokerEpoch: 77})
		g.sched.RunFor(time.Second)
		if !errors.Is(err, partition.ErrDiverged) || len(*reports) != 1 || (*reports)[0].BrokerEpoch != c.brokerEpoch {
			t.Errorf("response %d: got %v and %+v", i, err, *reports)
		}
		if v := g.r.View(); v.Start != c.start || v.End != 5 || v.DurableOffset >= 0 {
			t.Errorf("response %d: the log has offsets %d to %d, and reports the durable offset %d", i, v.Start, v.End, v.DurableOffset)
		}
	}
	g.r.Discard((*reports)[0])
	err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{Diverging: &partition.EpochEnd{Epoch: 3, End: 4}}})
	if v := g.r.View(); err != nil || v.End != 4 || v.LeadStart != -1 {
		t.Errorf("after the truncation: %v, end %d; the next fetch waits for a start other than %d", err, v.End, v.LeadStart)
	}
}

func TestDiscardAllowsOnlyTheReportedTruncation(t *testing.T) {
	at := Position{Epoch: 5, Offset: 3, LastEpoch: 3}
	for allowed, end := range map[Divergence]int64{
		{Position: at, From: 1}: 1,
		{Position: at, From: 2}: 3,
		{Position: Position{Epoch: 4, Offset: 3, LastEpoch: 3}, From: 1}: 3,
	} {
		g, _ := guarded(t)
		g.r.Discard(allowed)
		if err := g.divergeAt(1); g.r.View().End != end || g.r.guard.allowed.Load() != nil {
			t.Errorf("%+v: the log ends at %d: %v", allowed, g.r.View().End, err)
		}
	}
}

func TestResetBelowTheLogEndNeedsPermission(t *testing.T) {
	for start, want := range map[int64]error{2: partition.ErrDiverged, 3: nil, 4: nil} {
		g, _ := guarded(t)
		err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{Beyond: true, LogStart: start}})
		if v := g.r.View(); !errors.Is(err, want) || (err == nil && (v.SharedStart() != start || v.LeadStart != start)) {
			t.Errorf("a reset to %d: %v, start offset %d", start, err, v.SharedStart())
		}
	}
}

func TestRefetchOfACorruptBatchNeedsNoPermission(t *testing.T) {
	g, _ := guarded(t)
	g.r.Distrust(always(Distrust{Epoch: 4}))
	next := copied(t, g.r.View().Position(), 4, 1)
	next.Behind = true
	if err := g.take(next); err != nil || g.r.View().End != 2 {
		t.Errorf("the log ends at %d: %v", g.r.View().End, err)
	}
}

// The follower has offsets 0 and 1 in epoch 1, and offset 2 in epoch 3.
func TestRecordsThatALeaderLackedAreReportedAfterItsDeletions(t *testing.T) {
	const none = -1
	lacked := Distrust{Epoch: 4, Offset: 1, LastEpoch: 1}
	reset := FetchResponse{Beyond: true, LogStart: 9, HighWatermark: 12}
	for name, c := range map[string]struct {
		distrust    Distrust
		response    FetchResponse
		from, start int64
	}{
		"a reset":                         {lacked, reset, 1, 1},
		"a leader that starts at its end": {lacked, FetchResponse{LogStart: 3, HighWatermark: 12}, 1, 1},
		"a leader that starts within it":  {lacked, FetchResponse{LogStart: 2, HighWatermark: 12, Diverging: &partition.EpochEnd{Epoch: 3, End: 2}}, 1, 1},
		"a trimmed leader":                {lacked, FetchResponse{Beyond: true, LogStart: 9, HighWatermark: 12, Gap: Gap{0, 9, 4}}, 1, 0},
		"an epoch that it lacked":         {Distrust{Epoch: 4, Offset: 7, LastEpoch: 1}, reset, 2, 2},
		"an unknown end":                  {Distrust{Epoch: 4}, reset, 0, 0},
		"a proven election":               {Distrust{}, reset, none, 9},
		"a leader that had all":           {Distrust{Epoch: 4, Offset: 3, LastEpoch: 3}, reset, none, 9},
		"a leader with a later epoch":     {Distrust{Epoch: 5, Offset: 2, LastEpoch: 4}, reset, none, 9},
		"records of that leader":          {Distrust{Epoch: 3, Offset: 2, LastEpoch: 1}, reset, none, 9},
		"a leader that confirms the log":  {lacked, FetchResponse{LogStart: 2, HighWatermark: 3}, none, 2},
		"an unknown end, and no reset":    {Distrust{Epoch: 4}, FetchResponse{LogStart: 3, HighWatermark: 3}, none, 3},
	} {
		g, reports := guarded(t)
		g.r.Resign(6)
		g.r.Distrust(always(c.distrust))
		g.sched.RunFor(time.Second)
		respond := func() error {
			return g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: c.response, Behind: true})
		}
		err, from := respond(), int64(none)
		if len(*reports) > 0 {
			from = (*reports)[0].From
		}
		if v := g.r.View(); from != c.from || v.Start != c.start || (err != nil) != (from != none) {
			t.Errorf("%s: reported from offset %d, the log starts at %d: %v", name, from, v.Start, err)
		}
		if from == none {
			continue
		}
		g.r.Discard((*reports)[0])
		if err := respond(); err != nil || g.r.View().End != from {
			t.Errorf("%s: with permission, the log ends at %d: %v", name, g.r.View().End, err)
		}
	}
}

// The leader of epoch 9 inherits the uncommitted offset 2, and appends offsets 3 and 4.
func TestAFormerLeaderKnowsWhatItHasNotAcknowledged(t *testing.T) {
	for name, c := range map[string]struct {
		election           int32
		from               int64
		confirmed          bool // by a later leader
		reported, unlikely bool
	}{
		"the next election":     {election: 10, from: 3},
		"an inherited record":   {election: 10, from: 2, reported: true},
		"a later election":      {election: 11, from: 3, reported: true, unlikely: true},
		"after a leader had it": {election: 11, from: 3, confirmed: true, reported: true},
	} {
		g, reports := guarded(t)
		g.r.Lead(9, partition.Membership{Replicas: []partition.Member{{Broker: 2, Epoch: 1}}, InSync: []int32{1, 2}}, func(int32, error) {})
		g.send(-1, 0, 2, -1)
		g.sched.RunFor(time.Second)
		g.r.Resign(10)
		g.sched.RunFor(time.Second)
		if c.confirmed {
			_ = g.take(copied(t, g.r.View().Position(), 2))
		}
		g.r.Distrust(always(Distrust{Epoch: c.election, Offset: c.from, LastEpoch: 3}))
		err := g.r.shard.checkTruncation(g.r, &CopyRequest{From: g.r.View().Position()}, c.from)
		if (err != nil) != c.reported || (c.reported && (*reports)[0].Unlikely != c.unlikely) {
			t.Errorf("%s: got %v and %+v", name, err, *reports)
		}
	}
}
