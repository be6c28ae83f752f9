package ensemble

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
)

// A change that removes the leader is answered by the node that was asked, though the next leader's
// word is quicker than that of what was decided.
func TestTheLeaderIsRemovedThroughAnother(t *testing.T) {
	a := newRequesting(t, 9, 1, 2, 3)
	a.begin(1, 2, 3)
	a.put("/a")
	a.s.RunFor(3 * time.Second)
	leader, follower, _ := a.followers(t)
	a.slowBulk = 20 * time.Millisecond
	var fault error
	responded := false
	follower.Reconfigure(jute.ReconfigRequest{Leaving: fmt.Sprint(leader.cfg.NodeID), CurConfigID: -1}, func(out Applied, err error) {
		if fault, responded = err, true; err == nil && out.Err != jute.OK {
			fault = out.Err
		}
	})
	a.until("the change is answered", func() bool { return responded })
	if fault != nil {
		t.Fatal(fault)
	}
	a.until("another leads", func() bool { return follower.Status().Leader != leader.cfg.NodeID && follower.Status().Leader != 0 })
}

// A server that was away while another one moved knows no better than that one where it is.
func TestAnOldConfigurationTellsNobodyWhereToGo(t *testing.T) {
	a := newRequesting(t, 11, 1, 2, 3)
	a.begin(1, 2, 3)
	a.put("/a")
	a.s.RunFor(3 * time.Second)
	a.stop(3)
	line := serverLine(2)
	line.PeerPort++
	a.reconfig("server.2="+line.Text(), "")
	a.s.RunFor(time.Second)
	port := func() int { s, _ := a.places[2].Server(2); return s.PeerPort }
	if port() != line.PeerPort {
		t.Fatal("the test shows nothing")
	}
	a.stop(1)
	a.deaf[[2]uint64{2, 3}], a.deaf[[2]uint64{3, 2}] = true, true // they ask each other, and nobody leads
	a.start(3)
	a.s.RunFor(3 * time.Second)
	if port() != line.PeerPort {
		t.Errorf("server 2 is to be reached at port %d again, and the configuration says %d", port(), line.PeerPort)
	}
	if s, _ := a.places[3].Server(2); s.PeerPort != line.PeerPort {
		t.Errorf("server 3 looks for server 2 at port %d, and it is at %d", s.PeerPort, line.PeerPort)
	}
	clear(a.deaf)
	a.serving(2, 3)
	if port() != line.PeerPort {
		t.Errorf("with a leader, server 2 is to be reached at port %d", port())
	}
}

// place says whether a server is to observe or to vote.
func (a *inFlight) place(id uint64, observer bool) {
	a.t.Helper()
	line := serverLine(id)
	line.Observer = observer
	a.reconfig(fmt.Sprintf("server.%d=%s", id, line.Text()), "")
}

// voters waits until a node sees that these servers vote, and no others.
func (a *inFlight) voting(id uint64, want ...uint64) {
	a.t.Helper()
	a.until(fmt.Sprint("voters are ", want), func() bool {
		got := slices.Clone(a.nodes[id].Status().Voters)
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

// Nodes that are all empty begin together; one that comes late, and was not there at the founding,
// is given a place.
func TestTheBootstrap(t *testing.T) {
	a := newRequesting(t, 3, 1, 2, 3)
	a.start(1)
	a.s.RunFor(20 * time.Second)
	if a.nodes[1].Serving() || a.nodes[1].Status().Term != 0 {
		t.Fatalf("one of three began alone: %+v", a.nodes[1].Status())
	}
	a.start(2)
	a.serving(1, 2)
	a.put("/a")
	if id := a.nodes[1].RaftID(); id != 1 {
		t.Fatalf("a founder has raft id %x", id)
	}
	a.start(3)
	a.serving(3)
	a.voting(3, 1, 2, 3)
	a.has(3, "/a")
	if id := a.nodes[3].RaftID(); quorum.IncarnationOf(id) == 0 {
		t.Fatalf("a box that was not there at the founding has raft id %x", id)
	}
	a.stop(1)
	a.put("/b") // server 3 votes
	a.has(3, "/b")
}

// Nodes that begin in one moment know different ones of the others as founders. Whom the leader has
// not met another may have told to begin: its place is not given away in that moment.
func TestNoFounderIsSentAway(t *testing.T) {
	for seed := range seedCount(40) {
		a := newRequesting(t, 2300+seed, 1, 2, 3, 4, 5)
		for id := range uint64(5) {
			a.start((id+seed)%5 + 1)
			a.s.RunFor(time.Duration(a.s.Rand().IntN(4)) * time.Millisecond)
		}
		a.s.RunFor(5 * time.Second)
		for id, b := range a.nodes {
			if !b.Serving() || b.Failed() != nil {
				t.Fatalf("seed %d: box %d has raft id %x: %+v", 2300+seed, id, b.RaftID(), b.Status())
			}
		}
		a.stop(1, 2, 3, 4, 5)
	}
}

// Founders that answered each other are founders, whatever stops them before they have begun.
func TestAFounderThatStopsBeforeItBegins(t *testing.T) {
	for ms := 0; ms < 300; ms += 25 {
		a := newRequesting(t, 40+uint64(ms), 1, 2, 3)
		a.start(1, 2, 3)
		a.s.RunFor(time.Duration(ms) * time.Millisecond)
		a.stop(3)
		a.s.RunFor(time.Second)
		a.start(3)
		a.serving(1, 2, 3)
		a.put("/a")
		a.has(3, "/a")
		a.voting(3, 1, 2, 3)
	}
}

// Whoever lost its disk never takes part under the id under which it had acknowledged what is gone.
// While a majority of empty disks could begin anew, one server with data is enough to keep them
// from it.
func TestEmptyDisksDoNotBeginBesideAnEnsemble(t *testing.T) {
	a := newRequesting(t, 5, 1, 2, 3)
	a.begin(1, 2, 3)
	a.put("/a")
	a.has(1, "/a")
	a.s.RunFor(3 * time.Second) // the disks are known
	a.stop(1, 2, 3)
	a.lose(2)
	a.lose(3)
	a.start(1, 2, 3)
	a.s.RunFor(30 * time.Second)
	for id, b := range a.nodes {
		if st := b.Status(); b.Serving() || st.Role == "leader" {
			t.Fatalf("box %d serves from an ensemble that lost most of its disks: %+v", id, st)
		}
	}
	got := make(chan Cluster, 1)
	a.nodes[2].Cluster(func(c Cluster, err error) { got <- c })
	a.s.RunFor(time.Second)
	if c := <-got; c.Problem == "" {
		t.Fatalf("no trouble is seen: %+v", c)
	}
}

// A wiped voter does not help to elect a leader that lacks what it had acknowledged.
func TestAWipedVoterDoesNotVote(t *testing.T) {
	a := newRequesting(t, 6, 1, 2, 3)
	a.begin(1, 2, 3)
	a.s.RunFor(3 * time.Second)
	leader := a.leader(t).cfg.NodeID
	behind := leader%3 + 1
	third := behind%3 + 1
	a.stop(behind)
	a.put("/a") // on the leader and the third alone
	a.stop(leader, third)
	a.lose(third)
	a.start(behind, third) // neither has it: they must not lead without the old leader
	a.s.RunFor(30 * time.Second)
	if a.nodes[behind].Serving() || a.nodes[third].Serving() {
		t.Fatal("an acknowledged write was lost")
	}
	a.start(leader)
	a.serving(leader, behind, third)
	a.has(behind, "/a")
	a.has(third, "/a")
	a.voting(leader, 1, 2, 3)
}

// A number that another node has, which is alive, is not given to a second one.
func TestTwoNodesWithOneNumber(t *testing.T) {
	a := newRequesting(t, 7, 1, 2, 3)
	a.begin(1, 2, 3)
	a.s.RunFor(3 * time.Second)
	id := a.leader(t).cfg.NodeID%3 + 1
	before := a.nodes[id].RaftID()
	name := a.names[id]
	twin := a.open(t, id, tempDir(t)) // asks as the same server, which goes on
	a.names[id] = name
	a.s.RunFor(20 * time.Second)
	a.put("/a")
	a.has(id, "/a")
	if twin.Serving() || !a.nodes[id].Serving() || a.nodes[id].RaftID() != before {
		t.Fatalf("the twin: %+v; the first: %+v", twin.Status(), a.nodes[id].Status())
	}
	twin.close()
}

// An observer that does not hear the leader any more sends its clients away, though it never votes.
func TestAnObserverThatIsCutOff(t *testing.T) {
	a := newRequesting(t, 11, 1, 2, 3)
	a.begin(1, 2, 3)
	a.observe(4)
	a.serving(4)
	a.cut[4] = true
	a.until("it stops serving", func() bool { return !a.nodes[4].Serving() })
	a.put("/meanwhile")
	clear(a.cut)
	a.serving(4)
	a.has(4, "/meanwhile")
	a.voting(4, 1, 2, 3)
}

// A directory that was copied back from an older state is noticed when the leader speaks, and its
// node joins anew.
func TestADirectoryThatWasSetBack(t *testing.T) {
	a := newRequesting(t, 8, 1, 2, 3)
	a.begin(1, 2, 3)
	a.put("/a")
	a.s.RunFor(3 * time.Second)
	id := a.leader(t).cfg.NodeID%3 + 1
	a.stop(id)
	old := tempDir(t)
	if err := os.CopyFS(filepath.Join(old, "copy"), os.DirFS(a.dirs[id])); err != nil {
		t.Fatal(err)
	}
	a.start(id)
	a.serving(id)
	for n := range 20 {
		a.put(fmt.Sprint("/n", n))
	}
	a.has(id, "/n19")
	before := a.nodes[id].RaftID()
	a.stop(id)
	a.dirs[id] = filepath.Join(old, "copy")
	a.start(id)
	a.until("it notices", func() bool { return a.nodes[id].Failed() != nil })
	if err := a.nodes[id].Failed(); !errors.Is(err, ErrRejoin) || !errors.Is(err, ErrForgot) {
		t.Fatal(err)
	}
	a.stop(id)
	a.start(id)
	a.serving(id)
	a.voting(id, 1, 2, 3)
	a.has(id, "/n19")
	if after := a.nodes[id].RaftID(); after == before {
		t.Fatalf("raft id %x again", after)
	}
	if _, err := os.Stat(filepath.Join(a.dirs[id], membership.AsideDir, "wal")); err != nil {
		t.Fatalf("the old log was not kept: %v", err)
	}
}

// Of five, three have acknowledged a write: the leader, which dies, one whose directory is then set
// back, and one more. The one that was set back must not make a leader of the two that lack the
// write.
func TestAVoterThatWasSetBackDoesNotVote(t *testing.T) {
	reported := 0
	for seed := uint64(20); seed < 32; seed++ {
		a := newRequesting(t, seed, 1, 2, 3, 4, 5)
		a.start(1, 2, 3, 4, 5)
		a.serving(1, 2, 3, 4, 5)
		a.s.RunFor(3 * time.Second)
		leader := a.leader(t).cfg.NodeID
		next := func(id uint64) uint64 { return id%5 + 1 }
		back := next(leader)
		knows := next(back)
		lack1, lack2 := next(knows), next(next(knows))
		a.stop(back)
		old := filepath.Join(tempDir(t), "copy")
		if err := os.CopyFS(old, os.DirFS(a.dirs[back])); err != nil {
			t.Fatal(err)
		}
		a.start(back)
		a.serving(back)
		a.stop(lack1, lack2)
		a.put("/acknowledged")
		a.has(back, "/acknowledged")
		a.has(knows, "/acknowledged")
		a.s.RunFor(2 * time.Second)
		a.stop(leader, back)
		a.dirs[back] = old
		a.cut[knows] = true
		a.start(lack1, lack2)
		a.s.RunFor(3 * time.Second) // two of five: they stand for election again and again
		clear(a.cut)
		a.slow = seed%2 == 0 // as long as a node waits at most, or not at all
		a.start(back)
		a.s.RunFor(membership.PromiseWait - 50*time.Millisecond)
		a.slow = false
		for _, respond := range a.responses {
			respond()
		}
		a.responses = nil
		a.serveWithin(30 * time.Second)
		a.has(lack1, "/acknowledged")
		a.has(back, "/acknowledged")
		a.s.RunFor(time.Second)
		reported += len(a.incidents(knows, quorum.IncidentRolledBack))
	}
	if reported == 0 {
		t.Error("no box was told: the test shows less")
	}
}

// An answer may come late and tell of what the node has acknowledged since it asked: that is no
// more than it has.
func TestAnAnswerThatComesLate(t *testing.T) {
	a := newRequesting(t, 12, 1, 2, 3)
	a.begin(1, 2, 3)
	a.put("/a")
	a.s.RunFor(3 * time.Second)
	id := a.leader(t).cfg.NodeID%3 + 1
	a.stop(id)
	a.slow = true
	a.start(id)
	a.serving(id)
	a.put("/b")
	a.has(id, "/b")
	a.s.RunFor(3 * time.Second) // the leader tells of it
	if len(a.responses) == 0 {
		t.Fatal("nobody was asked: the test shows nothing")
	}
	a.slow = false
	for n := range a.responses { // as if it was given now
		a.responses[n]()
	}
	a.late(id)
	a.s.RunFor(time.Second)
	if err := a.nodes[id].Failed(); err != nil {
		t.Fatal(err)
	}
}

// late puts the question of a node that starts once more to the others, and gives it their answers.
func (a *inFlight) late(id uint64) {
	b := a.nodes[id]
	request, err := json.Marshal(membership.Request{Server: id, Disk: "same", Raft: b.RaftID()})
	if err != nil {
		a.t.Fatal(err)
	}
	for other, from := range a.nodes {
		if other != id {
			from.HandleRequest(Caller{Server: id}, request, func(response []byte) {
				b.inbox.Post(message{kind: msgResponse, nodeID: other, extras: &extras{response: response, purpose: membership.ForPromises}})
			})
		}
	}
}

// What a leader has in its own log, and nobody else, is no promise: the next leader's log may be
// shorter and take its place. A node that restarts with that has forgotten nothing.
func TestALogThatWasOverwrittenIsNotForgotten(t *testing.T) {
	a := newRequesting(t, 9, 1, 2, 3)
	a.begin(1, 2, 3)
	leader := a.leader(t).cfg.NodeID
	a.talks = leader
	for n := range 20 {
		a.nodes[leader].Propose(Write{Entry: op(0, create(fmt.Sprint("/alone", n), "", jute.Persistent))}, func(Applied, error) {})
	}
	a.s.RunFor(3 * time.Second) // it tells of its log several times
	if _, _, ok := a.nodes[leader].get("/alone0"); ok {
		t.Fatal("a write is committed that nobody else has")
	}
	a.stop(leader)
	a.talks = 0
	a.put("/after")
	a.start(leader)
	a.serving(leader)
	a.has(leader, "/after")
	a.stop(leader)
	a.start(leader)
	a.until("the box serves again, or says why it does not", func() bool { return a.nodes[leader].Serving() || a.nodes[leader].Failed() != nil })
	if err := a.nodes[leader].Failed(); err != nil {
		t.Fatal(err)
	}
}

// A configuration grows from one voter to three and to five, each by one change, under writes, and
// shrinks again; the raft ids of those who left are not used when they come back.
func TestOneBecomesThreeBecomesFive(t *testing.T) {
	a := newRequesting(t, 9, 1)
	a.limits = smallLimits()
	a.limits.CatchUpEntries, a.limits.SnapshotEntries, a.limits.SnapshotLogBytes = 20, 200, 16<<10
	a.start(1)
	a.serving(1)
	for n := range 300 { // who joins is brought a snapshot, and the one that there is does not name it
		a.putBytes(fmt.Sprint("/n", n), 8000)
	}
	a.voters = []uint64{1, 2, 3, 4, 5}
	a.start(2, 3, 4, 5)
	a.s.RunFor(2 * time.Second)
	if a.nodes[1].Status().Snapshot.Index == 0 {
		t.Fatal("there is no snapshot: the test shows less")
	}
	a.put("/alone")
	line := func(id uint64) string { return fmt.Sprintf("server.%d=%s", id, serverLine(id).Text()) }
	a.reconfig(line(2)+","+line(3), "")
	a.serving(2, 3)
	a.voting(1, 1, 2, 3)
	a.put("/three")
	a.reconfig(line(4)+","+line(5), "")
	a.serving(4, 5)
	a.voting(1, 1, 2, 3, 4, 5)
	a.put("/five")
	a.stop(2, 3)
	a.put("/two-away")
	a.reconfig("", "2,3")
	a.voting(1, 1, 4, 5)
	old := map[uint64]bool{}
	a.s.RunFor(membership.LeaveGrace + 5*time.Second)
	for _, id := range []uint64{1, 4, 5} {
		a.has(id, "/two-away")
		old[a.nodes[id].RaftID()] = true
	}
	a.start(2) // it has its old log, and no place
	a.until("it is told so", func() bool { return errors.Is(a.nodes[2].Failed(), ErrRemoved) })
	a.stop(2)
	a.start(2)
	a.s.RunFor(2 * time.Second)
	a.reconfig(line(2), "")
	a.serving(2)
	a.voting(2, 1, 2, 4, 5)
	a.has(2, "/two-away")
	if id := a.nodes[2].RaftID(); old[id] || quorum.IncarnationOf(id) < 3 {
		t.Fatalf("raft id %x", id)
	}
}
