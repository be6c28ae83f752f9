package topics

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"cairn/engine/broker/logrepair"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// aheadOfLeader is a node with 5 + 3 committed records in epoch 0, which follows broker 2 in epoch 2.
// It returns the epochs in which the node asks for an election.
func aheadOfLeader(t *testing.T) (*rig, *[]int32) {
	g, contested := started(t, vfs.NewMem(), 81), new([]int32)
	g.topics.holding.owner.deps.Contest = func(_ catalog.UUID, _, epoch int32) error {
		*contested = append(*contested, epoch)
		return nil
	}
	g.feed(append(g.held("t", id(1), 0, node, 2), otherBroker)...)
	g.write(g.leads("t", id(1)), 5)
	g.write(g.leads("t", id(1)), 3)
	g.feed(g.ledElsewhere("t", 2, []int32{2}, nil))
	return g, contested
}

func (g *rig) brokerEpoch() int64 {
	return g.topics.holding.owner.deps.Catalog.Current().Broker(node).Epoch
}

// divergeAt gives the follower two responses, in which the leader's epoch 0 ends at an offset.
func (g *rig) divergeAt(offset, highWatermark int64) {
	g.t.Helper()
	g.topics.holding.owner.resolutions.start = func(work func()) { work() }
	for range 2 {
		r, done := g.replicaOf("t"), false
		c := &replica.CopyRequest{From: r.View().Position(), Behind: true, BrokerEpoch: g.brokerEpoch(), Done: func(*replica.CopyRequest) { done = true }}
		c.HighWatermark, c.Diverging = highWatermark, &partition.EpochEnd{End: offset}
		r.Copy(c)
		g.until("the response is applied", func() bool { return done })
		if c.Err != nil && !errors.Is(c.Err, partition.ErrDiverged) {
			g.t.Fatal(c.Err)
		}
	}
	g.sched.RunFor(time.Second)
}

func (g *rig) wantEnd(end int64, reports ...damage.State) {
	g.t.Helper()
	got := g.replicaOf("t").View().End
	var states []damage.State
	for _, r := range g.topics.Damage() {
		states = append(states, r.State)
	}
	if got != end || fmt.Sprint(states) != fmt.Sprint(reports) {
		g.t.Fatalf("the log ends at %d, want %d; reports %+v, want %v", got, end, g.topics.Damage(), reports)
	}
}

func TestCommittedRecordsCauseAnElectionAndAreThenSetAside(t *testing.T) {
	g, contested := aheadOfLeader(t)
	g.divergeAt(5, 5)
	g.wantEnd(8)
	g.feed(g.ledElsewhere("t", 4, []int32{2}, nil))
	g.divergeAt(5, 5)
	g.wantEnd(5, damage.Lost)
	if fmt.Sprint(*contested) != "[2]" {
		t.Errorf("elections were requested in epochs %v", *contested)
	}

	report, want := g.topics.Damage()[0], g.records(3)
	batch.Stamp(want, 5, 0)
	kept, err := vfs.ReadFile(g.fs, report.Path+"/00000000000000000005.log", 1<<20)
	if err != nil || !bytes.Equal(kept, want) || !strings.Contains(report.Cause, "node 2 became leader without offsets 5 to 7") {
		t.Fatalf("kept %d of %d bytes, %v; %+v", len(kept), len(want), err, report)
	}
	g = openNode(t, g.fs.CrashStrict(), 82)
	if got := g.topics.Damage(); len(got) != 1 || got[0] != report {
		t.Fatalf("after a power cut: %+v", got)
	}
	if len(g.topics.AcceptDiverged("other")) != 0 || len(g.topics.AcceptDiverged("t")) != 1 {
		t.Fatal("the loss is not accepted by its topic's name")
	}
	g = openNode(t, g.fs.CrashStrict(), 83)
	if len(g.topics.Damage()) != 0 || g.count("t", "-stray") != 1 {
		t.Errorf("after the acknowledgement: %+v, directories %v", g.topics.Damage(), g.names())
	}
}

func TestNoElectionIsRequestedBeforeTheLeadersDeletionsAreDurable(t *testing.T) {
	g, contested := aheadOfLeader(t)
	g.topics.holding.owner.resolutions.start = func(work func()) { work() }
	r := g.replicaOf("t")
	// The first response moves the start offset, and the second is from an earlier registration.
	for i, age := range []int64{0, 1, 0} {
		c := &replica.CopyRequest{From: r.View().Position(), Behind: true, BrokerEpoch: g.brokerEpoch() - age, Done: func(*replica.CopyRequest) {}}
		c.HighWatermark, c.LogStart, c.Diverging = 5, 5, &partition.EpochEnd{End: 5}
		r.Copy(c)
		g.sched.RunFor(time.Second)
		if len(*contested) != i/2 || r.View().Start != 5 {
			t.Errorf("after %d responses: elections in the epochs %v, start offset %d", i+1, *contested, r.View().Start)
		}
	}
	g.wantEnd(8)
}

func TestALeaderThatHasCommittedKeepsItsLeadership(t *testing.T) {
	g, contested := aheadOfLeader(t)
	g.divergeAt(5, 6)
	g.wantEnd(5, damage.Lost)
	if len(*contested) != 0 {
		t.Errorf("elections were requested in epochs %v", *contested)
	}
}

func TestACorruptEpochIsNoLoss(t *testing.T) {
	g, _ := aheadOfLeader(t)
	g.topics.holding.owner.deps.ReadIntact = func(int32, catalog.UUID, int32, int64) (seglog.Intact, error) {
		same := g.records(3)
		batch.Stamp(same, 5, 1)
		return seglog.Intact{Batches: same}, nil
	}
	g.divergeAt(5, 8)
	g.wantEnd(5)
}

// After a power cut, the high watermark is that of an old checkpoint.
func TestRecordsAboveTheHighWatermark(t *testing.T) {
	for _, c := range []struct {
		unproven catalog.Unproven
		reports  []damage.State
	}{{catalog.Unproven{}, nil}, {catalog.Unproven{Epoch: 2, Offset: 5}, []damage.State{damage.Lost}}, {catalog.Unproven{Epoch: 2, Offset: 6}, nil},
		{catalog.Unproven{Epoch: 2, Offset: 6, LastEpoch: -1}, []damage.State{damage.Lost}},
		{catalog.Unproven{Epoch: 2, Offset: 5, After: 0, Later: &catalog.Unproven{Epoch: 2, Offset: 6}}, nil},
		{catalog.Unproven{Epoch: 2, Offset: 5, After: 1, Later: &catalog.Unproven{Epoch: 2, Offset: 6}}, []damage.State{damage.Lost}},
		{catalog.Unproven{Epoch: 2, Offset: 5, Compared: true}, []damage.State{damage.Repaired}}} {
		g, _ := aheadOfLeader(t)
		g = openNode(t, g.fs.CrashStrict(), 84)
		state := catalog.PartitionState{Leader: 2, LeaderEpoch: 2, LeaderBrokerEpoch: 7, ISR: []int32{2}, Unproven: c.unproven}
		g.feed(append(g.held("t", id(1), 0, node, 2), otherBroker, g.registration(incarnation), catalog.Change{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(state)})...)
		g.topics.Start()
		if v := g.replicaOf("t").View(); v.HighWatermark != 0 || v.End != 8 {
			t.Fatalf("high watermark %d, log end offset %d", v.HighWatermark, v.End)
		}
		g.divergeAt(5, 9)
		g.wantEnd(5, c.reports...)
	}
}

func TestAFullDiskKeepsTheRecordsUntilTheLossIsAccepted(t *testing.T) {
	g, _ := aheadOfLeader(t)
	u, _ := g.fs.Usage("/data")
	g.fs.SetCapacity(u.Device, u.Total-u.Free+1<<20)
	g.divergeAt(5, 6)
	g.wantEnd(8, damage.Waiting)
	g.feed(g.ledElsewhere("t", 3, []int32{2}, nil))
	g.wantEnd(8) // the next leader may have the records
	g.divergeAt(5, 6)
	g.topics.AcceptDiverged("t")
	g.divergeAt(5, 6)
	g.wantEnd(5, damage.Lost)
}

func TestARestartedBrokerIsToldWhatItHadFlushed(t *testing.T) {
	for _, powerCut := range []bool{false, true} {
		g := started(t, vfs.NewMem(), 85)
		state := func(isr ...int32) catalog.Change {
			s := catalog.PartitionState{Leader: node, LeaderBrokerEpoch: g.epoch, ISR: isr, Directories: map[int32]catalog.UUID{node: catalog.UUID(g.dir.ID())}}
			return catalog.Change{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(s)}
		}
		step := func(c catalog.Change) {
			g.feed(c)
			g.sched.RunFor(time.Second)
		}
		g.feed(append(g.held("t", id(1), 0, node, 2), otherBroker)...)
		g.write(g.leads("t", id(1)), 5)
		step(state(node, 2))
		step(state(node))
		g.write(g.leads("t", id(1)), 3)
		step(catalog.Change{Kind: catalog.Deleted, Path: catalog.BrokerPath(2)})
		if powerCut {
			g = openNode(t, g.fs.CrashStrict(), 86)
			g.feed(append(g.held("t", id(1), 0, node, 2), g.registration(incarnation))...)
			g.feed(state(node))
			g.topics.Start()
			g.until("everything is open", func() bool { return g.opened == 1 })
		}
		var sent []Flushed
		g.topics.holding.owner.deps.SendFlushed = func(_ *catalog.Broker, list []Flushed) { sent = append(sent, list...) }
		step(catalog.Change{Path: catalog.BrokerPath(2), Data: catalog.EncodeBroker(&catalog.Broker{ID: 2, Incarnation: catalog.UUID{10}}), Czxid: 500})
		if len(sent) != 1 || sent[0].Offset != 5 || sent[0].End != 5 {
			t.Errorf("power cut %v: sent %+v, want offset 5", powerCut, sent)
		}
		if kept := g.dir.PeerOffsets.Read(); kept != nil {
			t.Errorf("power cut %v: still stored: %s", powerCut, kept)
		}
	}
}

func TestARollbackIsReported(t *testing.T) {
	for _, c := range []struct {
		offset, end int64
		want        string
	}{{8, 8, ""}, {8, 9, "behind: at startup, it lacked 1 record"}, {10, 12, "rolled-back: at startup, it lacked 2 records"}} {
		g, _ := aheadOfLeader(t)
		g = openNode(t, g.fs.CrashStrict(), 86)
		g.feed(append(g.held("t", id(1), 1, node, 2), otherBroker, g.registration(incarnation))...)
		g.topics.Start()
		g.replicaOf("t")
		marked := false
		g.topics.holding.owner.deps.RolledBack = func() { marked = true }
		g.topics.CheckFlushed([]Flushed{{id(1), 0, c.offset, c.end, catalog.UUID(g.dir.ID())}})
		g.sched.RunFor(time.Second)
		got := ""
		for _, r := range g.topics.Damage() {
			got += string(r.Kind) + ": " + r.Cause
		}
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("offsets %d and %d: %q, want %q", c.offset, c.end, got, c.want)
		}
		if marked != (c.offset > 8) {
			t.Errorf("offsets %d and %d: marked as rolled back: %t", c.offset, c.end, marked)
		}
	}
}

func TestDivergedRecordsGoOnlyIfTheyAreKeptSomewhere(t *testing.T) {
	for name, c := range map[string]struct {
		records       int // of the leader's batch; the follower's has five, from offset 0
		offset        int64
		read, contest error
		want          outcome
		reports       int
	}{
		"the same batch":            {records: 5, want: truncate},
		"another batch":             {records: 4, want: elect},
		"at another offset":         {records: 5, offset: 1, want: elect},
		"an unreachable leader":     {read: io.EOF, want: retry},
		"an outdated leader":        {read: logrepair.ErrOutdated, want: elect},
		"an unreachable controller": {contest: io.EOF, want: retry},
	} {
		g := writtenLeader(t)
		o, p := g.part()
		o.deps.Contest = func(catalog.UUID, int32, int32) error { return c.contest }
		o.deps.ReadIntact = func(_ int32, _ catalog.UUID, _ int32, offset int64) (got seglog.Intact, _ error) {
			if c.records > 0 && offset == 4 {
				got.Batches = g.records(c.records)
				batch.Stamp(got.Batches, c.offset, 1)
			}
			return got, c.read
		}
		v := p.replica.View()
		w := resolution{deps: &o.deps, to: &o.reports.tails, view: v.Log, self: node, leader: 2}
		w.Position, w.BrokerEpoch = v.Position(), g.brokerEpoch()
		if got := w.run(); got != c.want || len(g.topics.Damage()) != c.reports {
			t.Errorf("%s: outcome %d, with the reports %v", name, got, g.topics.Damage())
		}
	}
}
