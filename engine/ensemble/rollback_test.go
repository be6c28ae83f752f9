package ensemble

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// site is an ensemble of three in which only two nodes have the writes below /acknowledged, and one
// of those two has an older copy of its files.
type site struct {
	*inFlight
	older, intact, lagging uint64
	copied                 string // the older copy
	writes                 int
}

// newSite copies the directory of the leader or of a follower, stops a third node, and then writes.
func newSite(t *testing.T, seed uint64, olderLeads bool, writes int) *site {
	t.Helper()
	s := &site{inFlight: newRequesting(t, seed, 1, 2, 3), writes: writes}
	s.limits = smallLimits()
	s.limits.BallastBytes = 0
	s.begin(1, 2, 3)
	s.put("/before")
	s.s.RunFor(3 * time.Second)
	s.older = s.leader(t).cfg.NodeID
	s.intact, s.lagging = s.older%3+1, (s.older+1)%3+1
	if !olderLeads {
		s.older, s.intact = s.intact, s.older
	}
	s.copied = s.copyOf(s.older)
	s.stop(s.lagging)
	for n := range writes {
		s.put(fmt.Sprint("/acknowledged", n))
	}
	return s
}

func (a *inFlight) copyOf(id uint64) string {
	a.t.Helper()
	to := filepath.Join(tempDir(a.t), "copy")
	if err := os.CopyFS(to, os.DirFS(a.dirs[id])); err != nil {
		a.t.Fatal(err)
	}
	return to
}

// rollBack replaces the files or directories with the given names by their older copies.
func (s *site) rollBack(names ...string) {
	s.t.Helper()
	for _, name := range names {
		to := filepath.Join(s.dirs[s.older], name)
		if err := errors.Join(os.RemoveAll(to), os.Rename(filepath.Join(s.copied, name), to)); err != nil {
			s.t.Fatal(err)
		}
	}
}

// powerCut stops the two running nodes, and rolls back all files of one.
func (s *site) powerCut() {
	s.stop(s.older, s.intact)
	s.s.RunFor(time.Second)
	s.dirs[s.older] = s.copied
}

// run advances the time until f holds, and reopens the nodes that ask for it.
func (a *inFlight) run(limit time.Duration, f func() bool) bool {
	a.t.Helper()
	for end := a.s.Clock().Now().Mono + limit; a.s.Clock().Now().Mono < end; a.s.RunFor(50 * time.Millisecond) {
		for _, id := range slices.Sorted(maps.Keys(a.nodes)) {
			if err := a.nodes[id].Failed(); errors.Is(err, ErrRejoin) {
				a.stop(id)
				a.start(id)
			} else if err != nil {
				a.t.Fatalf("node %d: %v", id, err)
			}
		}
		if f() {
			return true
		}
	}
	return false
}

// serveWithin requires all running nodes to serve within the limit.
func (a *inFlight) serveWithin(limit time.Duration) {
	a.t.Helper()
	all := func() bool {
		return !slices.ContainsFunc(slices.Collect(maps.Values(a.nodes)), func(b *node) bool { return !b.Serving() })
	}
	if a.run(limit, all) {
		return
	}
	for id, b := range a.nodes {
		a.t.Logf("node %d: %+v", id, b.Status())
	}
	a.t.Fatalf("not all nodes serve within %v", limit)
}

func (s *site) nothingIsLost() {
	s.t.Helper()
	for id := range s.nodes {
		for n := range s.writes {
			if _, _, ok := s.nodes[id].get(fmt.Sprint("/acknowledged", n)); !ok {
				s.t.Fatalf("node %d has lost write %d of %d", id, n, s.writes)
			}
		}
	}
}

// incidents returns the incidents of a kind that a node's tree has.
func (a *inFlight) incidents(id uint64, kind quorum.IncidentKind) (all quorum.Incidents) {
	_ = a.nodes[id].View(func(t *znode.Tree, _ *Watches) {
		data, _, _ := t.Peek(quorum.PathIncidents)
		all = quorum.ParseIncidents(data)
	})
	return slices.DeleteFunc(all, func(i quorum.Incident) bool { return i.Kind != kind })
}

func TestOlderFilesLoseNoWriteAfterAPowerCut(t *testing.T) {
	subsets := [][]string{{"wal", "snap", "member.json", "member.json.copy"}, {"wal", "snap"}, {"wal"}, {"snap"}, {"member.json"}}
	for seed := range 5 * seedCount(8) {
		s := newSite(t, 100+seed, seed%2 == 0, []int{1, 20, 130}[seed%3])
		s.stop(s.older, s.intact)
		s.rollBack(subsets[seed%5]...)
		s.start(s.older, s.lagging)
		s.run(time.Duration(s.s.Rand().IntN(int(membership.DefaultVoterWait/time.Second)))*time.Second, func() bool { return false })
		s.start(s.intact)
		s.serveWithin(10 * time.Second)
		s.nothingIsLost()
		if lost := s.incidents(s.intact, quorum.IncidentDiverged); len(lost) > 0 {
			t.Fatalf("seed %d: %+v", 100+seed, lost)
		}
		s.stop(1, 2, 3)
	}
}

// The switch needs longer to boot than the nodes wait for each other.
func TestTheWaitForVotersBeginsWithTheNetwork(t *testing.T) {
	s := newSite(t, 1, true, 5)
	s.powerCut()
	s.cut[1], s.cut[2], s.cut[3] = true, true, true
	s.start(1, 2, 3)
	s.s.RunFor(2 * membership.DefaultVoterWait)
	s.cut[s.older], s.cut[s.lagging] = false, false
	s.s.RunFor(5 * time.Second)
	clear(s.cut)
	s.serveWithin(3 * time.Second)
	s.nothingIsLost()
}

// Doctor must name only the absent node.
func TestWaitingVotersReachEachOther(t *testing.T) {
	s := newSite(t, 8, true, 5)
	s.powerCut()
	s.start(s.lagging, s.intact)
	s.s.RunFor(membership.DefaultVoterWait / 2)
	for _, id := range []uint64{s.lagging, s.intact} {
		var got Cluster
		s.nodes[id].Cluster(func(c Cluster, _ error) { got = c })
		s.s.RunFor(100 * time.Millisecond)
		if got.Leader != 0 || len(got.Members) != 3 {
			t.Fatalf("node %d is not waiting: %+v", id, got)
		}
		for _, m := range got.Members {
			if m.Alive == (m.Server == s.older) {
				t.Errorf("node %d: node %d is alive: %v", id, m.Server, m.Alive)
			}
		}
	}
}

// The lagging node was only unreachable, and has not restarted.
func TestARunningNodeThatLagsDoesNotEndTheWait(t *testing.T) {
	s := newSite(t, 2, true, 0)
	s.begin(s.lagging)
	s.s.RunFor(5 * time.Second)
	s.cut[s.lagging], s.writes = true, 1
	s.put("/acknowledged0")
	s.powerCut()
	clear(s.cut)
	s.start(s.older)
	s.s.RunFor(15 * time.Second)
	s.start(s.intact)
	s.serveWithin(3 * time.Second)
	s.nothingIsLost()
}

// Two processes end at once, and only one returns. ZooKeeper's clients expect a quorum within seconds.
func TestAVoterThatSawTheOthersEndShortensTheWait(t *testing.T) {
	for _, leaderStays := range []bool{false, true} {
		s := newSite(t, 8, leaderStays, 0)
		s.begin(s.lagging)
		s.s.RunFor(5 * time.Second)
		s.stop(s.lagging, s.intact)
		s.nodes[s.older].Gone(s.lagging)
		s.nodes[s.older].Gone(s.intact)
		s.s.RunFor(10 * time.Second)
		s.start(s.lagging)
		s.serveWithin(5 * time.Second)
		s.stop(s.older, s.lagging)
	}
}

// A campaign is scheduled when the leader's connection closes, even on a node that may not campaign yet.
func TestAComparingNodeDoesNotSpinOnItsCampaign(t *testing.T) {
	s := newSite(t, 9, true, 5)
	s.stop(s.older, s.intact)
	s.start(s.lagging)
	s.s.RunFor(time.Second)
	began := s.s.Clock().Now().Mono
	s.nodes[s.lagging].onLoop(func(o *owner) { o.elections.campaignAt = began })
	for range 100 {
		s.s.Step()
	}
	if s.s.Clock().Now().Mono == began {
		t.Fatal("the raft loop never waits")
	}
}

func TestHealthyRestartsDoNotWait(t *testing.T) {
	s := newSite(t, 3, true, 5)
	s.s.RunFor(4 * time.Second)
	for _, id := range []uint64{s.older, s.intact} { // the third node is down
		s.stop(id)
		s.s.RunFor(3 * time.Second)
		s.start(id)
		s.serveWithin(2 * time.Second)
		s.s.RunFor(4 * time.Second)
	}
	s.stop(s.older, s.intact)
	s.start(1, 2, 3)
	s.serveWithin(2 * time.Second)
	s.stop(s.leader(t).cfg.NodeID) // directly after the restart
	s.s.RunFor(1500 * time.Millisecond)
	s.serveWithin(time.Second)
	s.nothingIsLost()
	for id, b := range s.nodes {
		if _, _, ok := b.get(quorum.PathIncidents); ok || b.Status().Term >= forkTerms {
			t.Fatalf("node %d reports an incident or a fork: %+v", id, b.Status())
		}
	}
}

func TestTwoHealthyNodesServeWithoutTheThird(t *testing.T) {
	s := newSite(t, 4, true, 5)
	s.stop(s.older, s.intact)
	s.start(s.older, s.lagging)
	s.s.RunFor(5 * time.Second)
	var problem string
	s.nodes[s.older].Cluster(func(c Cluster, _ error) { problem = c.Problem })
	s.s.RunFor(time.Second)
	if want := fmt.Sprintf("compare its log with nodes [%d]", s.intact); !strings.Contains(problem, want) {
		t.Fatalf("the wait is explained as %q", problem)
	}
	s.serveWithin(17 * time.Second)
	s.start(s.intact)
	s.serveWithin(2 * time.Second)
	s.nothingIsLost()
	s.s.RunFor(2 * time.Second)
	if data, _, ok := s.nodes[s.intact].get(quorum.PathIncidents); ok {
		t.Fatalf("a late node causes the incidents %s", data)
	}
}

// The other nodes' logs hold the promises, so a power cut does not erase the evidence. The node with
// the older files is still needed for the quorum, so it must not give up its log.
func TestARolledBackNodeIsNamedAfterAPowerCut(t *testing.T) {
	for _, olderLeads := range []bool{true, false} {
		s := newSite(t, 5, olderLeads, 5)
		s.s.RunFor(2 * time.Second)
		s.put("/later")
		s.powerCut()
		s.start(s.older, s.intact)
		s.serveWithin(25 * time.Second)
		s.nothingIsLost()
		s.s.RunFor(time.Second)
		if got := s.incidents(s.intact, quorum.IncidentRolledBack); len(got) != 1 || got[0].Server != s.older {
			t.Fatalf("node %d was rolled back, and the incidents are %+v", s.older, got)
		}
		if !s.nodes[s.older].Status().RolledBack || s.nodes[s.intact].Status().RolledBack {
			t.Errorf("the status must show the rollback on node %d alone", s.older)
		}
	}
}

// A node that has learned what it has lost elects no leader without that, however long it takes.
func TestAKnownLossDoesNotTimeOut(t *testing.T) {
	s := newSite(t, 6, true, 5)
	s.s.RunFor(2 * time.Second)
	s.put("/later")
	s.powerCut()
	s.start(s.older, s.intact)
	s.s.RunFor(time.Second)
	s.stop(s.intact)
	s.start(s.lagging)
	if s.run(3*membership.DefaultVoterWait, s.nodes[s.lagging].Serving) {
		t.Fatal("a leader was elected without the acknowledged writes")
	}
	s.start(s.intact)
	s.serveWithin(5 * time.Second)
	s.nothingIsLost()
}

// The node restarts so quickly that the leader still counts on its acknowledgements. The leader has no
// quorum without it, and could never readmit it if it gave up its log.
func TestARolledBackNodeThatTheQuorumNeedsKeepsItsLog(t *testing.T) {
	s := newSite(t, 7, false, 5)
	id := s.nodes[s.older].RaftID()
	s.stop(s.older)
	s.dirs[s.older] = s.copied
	s.start(s.older)
	s.serveWithin(30 * time.Second)
	s.s.RunFor(5 * time.Second)
	s.nothingIsLost()
	if got := s.incidents(s.intact, quorum.IncidentRolledBack); len(got) != 1 || s.nodes[s.older].RaftID() != id {
		t.Fatalf("raft id %x has become %x, and the incidents are %+v", id, s.nodes[s.older].RaftID(), got)
	}
}
