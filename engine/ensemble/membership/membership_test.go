package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	mrand "math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// node is one node's members under hand-made facts.
type node struct {
	*Members
	t         *testing.T
	facts     Raft
	tree      *znode.Tree
	requested []uint64
	logs
}

type logs struct {
	last     uint64
	progress []Progress
}

func (l *logs) Last() uint64      { return l.last }
func (l *logs) Committed() uint64 { return l.last }
func (l *logs) Each(f func(Progress)) {
	for _, p := range l.progress {
		f(p)
	}
}

func config(servers ...uint64) (c quorum.Config) {
	for _, id := range servers {
		c.Servers = append(c.Servers, quorum.Server{ID: int64(id), Host: fmt.Sprint("b", id), PeerPort: 2888, ElectionPort: 3888})
	}
	return c
}

// start makes server 1 of three, with an empty directory.
func start(t *testing.T) *node {
	t.Helper()
	silent := slog.New(slog.DiscardHandler)
	random := mrand.NewChaCha8([32]byte{1})
	disk, err := ReadDisk(Directory{FS: vfs.OS(), Path: t.TempDir(), Random: random, Log: silent})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t: t, tree: znode.New()}
	n.facts = Raft{Now: time.Second, ID: 1, Log: &n.logs}
	voters := []uint64{1, 2, 3}
	n.Members = New(Config{Server: 1, Voters: voters, Servers: config(voters...), Rules: 3, Heartbeat: 50 * time.Millisecond, Beat: time.Second}, Deps{
		Log: silent, Random: random, Request: func(server uint64, _ Purpose, _ []byte) { n.requested = append(n.requested, server) },
	}, &n.facts, disk)
	return n
}

// lead makes it the leader of three that have begun.
func lead(t *testing.T) *node {
	t.Helper()
	n := start(t)
	n.disk.Begun, n.disk.Raft = true, 1
	n.facts.Lead, n.facts.Ready, n.facts.Conf = 1, true, raftlog.ConfState{Voters: []uint64{1, 2, 3}}
	n.progress = []Progress{{ID: 1, Match: 9}, {ID: 2, Match: 9, Active: true}, {ID: 3, Match: 9, Active: true}}
	n.last = 9
	n.apply(n.Tend(0, false))
	return n
}

// apply is what the tree makes of a proposal.
func (n *node) apply(a Action) {
	n.t.Helper()
	if a.Propose == nil {
		n.t.Fatalf("nothing is proposed but %+v", a)
	}
	a.Propose.Flags |= znode.FlagInternal
	a.Propose.Rules = n.tree.Rules()
	if out := n.tree.Apply(a.Propose); out.Err != jute.OK {
		n.t.Fatal(out.Err)
	}
	n.Proposed()
	if err := n.Read(n.tree); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) receives(server uint64, a Response) Action {
	return n.HandleResponse(server, ForState, encode(a), nil)
}

func TestAnEmptyDirectoryBeginsAsTheOthersSay(t *testing.T) {
	for _, c := range []struct {
		name      string
		responses []Response // of the servers 2 and 3
		wait      time.Duration
		id        uint64 // 0: it waits
	}{
		{"all are empty", []Response{{State: StateEmpty}, {State: StateEmpty}}, 0, 1},
		{"most are empty, a moment ago", []Response{{State: StateEmpty}}, 0, 0},
		{"most are empty, for long", []Response{{State: StateEmpty}}, bootstrapWait, 1},
		{"one has begun and knows it", []Response{{State: StateFounder}}, 0, 1},
		{"another disk had its place", []Response{{State: StateMember, Raft: quorum.RaftID(1, 2), Founders: []uint64{2, 3}}}, 0, quorum.RaftID(1, 2)},
		{"somebody has begun without it", []Response{{State: StateEmpty}, {State: StateUnknownServer}}, bootstrapWait, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := start(t)
			if a := n.Poll(); a.Begin != nil || !slices.Equal(n.requested, []uint64{2, 3}) {
				t.Fatalf("%+v, and it asked %v", a, n.requested)
			}
			var a Action
			for i, response := range c.responses {
				if a = n.receives(uint64(2+i), response); a.Begin != nil {
					break
				}
			}
			n.facts.Now += c.wait
			if a.Begin == nil {
				a = n.Poll()
			}
			id := uint64(0)
			if a.Begin != nil {
				id = a.Begin.ID
			}
			if id != c.id || n.Limbo() != (c.id == 0) {
				t.Fatalf("it begins as %d, and %d is right: %+v", id, c.id, a)
			}
		})
	}
}

func TestWhoAsksIsTold(t *testing.T) {
	for _, c := range []struct {
		name     string
		request  Request
		tree     Tree
		alive    bool // the server that the question names
		state    State
		proposes bool
	}{
		{name: "a stranger", request: Request{Server: 9, Disk: "x"}, state: StateUnknownServer},
		{name: "an older build", request: Request{Server: 9, Disk: "x", Rules: 1}, tree: Tree{Rules: 2}, state: StateOlder},
		{name: "a place that is taken", request: Request{Server: 2, Disk: "x"}, alive: true, state: StateOccupied},
		{name: "a lost disk", request: Request{Server: 2, Disk: "x", From: Caller{Authenticated: true}}, state: StateWait, proposes: true},
		{name: "a raft id that is gone", request: Request{Server: 2, Disk: "x", Raft: quorum.RaftID(2, 7)}, tree: Tree{Serving: true}, state: StateRemoved},
		{name: "the same, and this tree may be old", request: Request{Server: 2, Disk: "x", Raft: quorum.RaftID(2, 7)}, state: StateWait},
		{name: "a wrong tree", request: Request{Server: 9, Disk: "x"}, tree: Tree{Wrong: true}, state: StateWait},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := lead(t)
			n.facts.ReadySince, n.facts.Now = time.Second, time.Minute
			n.progress[1].Active = c.alive
			if c.request.Raft != 0 {
				c.request.Ensemble = n.Ensemble()
			}
			b, act := n.HandleRequest(&c.request, c.tree)
			var a Response
			if err := json.Unmarshal(b, &a); err != nil {
				t.Fatal(err)
			}
			if a.State != c.state || (act.Propose != nil) != c.proposes {
				t.Fatalf("%s, %+v", a.State, act)
			}
		})
	}
}

// Raft's membership follows the configuration step by step, and the leader that is to go goes last.
func TestTheLeaderLetsRaftFollow(t *testing.T) {
	n := lead(t)
	q := jute.ReconfigRequest{Joining: "server.4=" + config(4).Servers[0].Text(), Leaving: "1", CurConfigID: -1}
	n.noteApplicant(4, "")
	e := &znode.Entry{Kind: znode.KindReconfig, Data: q.Append(nil)}
	if !n.Reconfigure(e, 0, false) {
		t.Fatal(jute.Code(e.Ops[0].Version))
	}
	n.apply(Action{Propose: e})
	added := quorum.RaftID(4, n.Roster().Given)
	next := func() Action {
		n.facts.Now += time.Second
		return n.Tend(0, false)
	}
	if a := next(); !slices.Equal(a.Change.Learners, []uint64{added}) || len(a.Change.Remove) > 0 {
		t.Fatalf("first the new one listens, and nobody goes: %+v", a)
	}
	if a := next(); !a.Change.Empty() || a.Resign {
		t.Fatalf("one change at a time: %+v", a)
	}
	n.facts.Conf.Learners = []uint64{added}
	n.progress = append(n.progress, Progress{ID: added, Match: 9, Active: true})
	n.Changed()
	if a := next(); !slices.Equal(a.Change.Promote, []uint64{added}) {
		t.Fatalf("it has the log, and does not vote: %+v", a)
	}
	n.facts.Conf = raftlog.ConfState{Voters: []uint64{1, 2, 3, added}}
	n.Changed()
	if a := next(); !a.Resign {
		t.Fatalf("the leader is to go, and hands over first: %+v", a)
	}
}

func TestForgottenPromisesRestrictTheVote(t *testing.T) {
	n := start(t)
	n.disk.Begun, n.disk.Raft, n.last = true, 1, 5
	n.facts.Conf.Voters = []uint64{1, 2, 3}
	if !n.Mute() || len(n.requested) != 2 {
		t.Fatalf("it votes before it has asked: %v", n.requested)
	}
	n.HandleResponse(2, ForPromises, encode(Response{Raft: 1, Promised: 5}), nil)
	if n.Comparison.MayVoteFor(1, 9) || len(n.Incidents.Unreported()) > 0 {
		t.Fatalf("one response of two: %+v", n.Incidents.Unreported())
	}
	n.HandleResponse(3, ForPromises, encode(Response{Raft: 1, Promised: 6}), nil)
	n.facts.Now += time.Hour
	if !n.Mute() || n.Comparison.MayVoteFor(1, 5) || !n.Comparison.MayVoteFor(1, 6) {
		t.Fatal("it must vote only for a log that has entry 6")
	}
	n.WriteDisk()
	again, err := ReadDisk(n.disk.in)
	if err != nil || !again.Begun || len(again.Incidents) != 1 || again.Incidents[0].Kind != quorum.IncidentRolledBack {
		t.Fatalf("opened once more it is %+v, %v", again, err)
	}
	if n.last = 6; n.Mute() {
		t.Fatal("it has the entry again, and still waits")
	}
}

// Every majority that includes this node must overlap with the voters that have responded.
func TestHowManyVotersMustRespond(t *testing.T) {
	for voters, needed := range map[int]int{2: 1, 3: 2, 4: 2, 5: 3, 7: 4} {
		n := start(t)
		n.disk.Begun, n.disk.Raft, n.last = true, 1, 5
		for id := range voters {
			n.facts.Conf.Voters = append(n.facts.Conf.Voters, uint64(id+1))
		}
		n.Mute()
		n.facts.Now += PromiseWait
		for responses := range needed {
			if n.Comparison.MayVoteFor(9, 9) {
				t.Fatalf("%d voters: it votes after %d responses", voters, responses)
			}
			id := uint64(responses + 2)
			n.HandleResponse(id, ForPromises, encode(Response{Log: &LogState{Raft: id, Votes: true, Term: 2, Index: 7}}), nil)
		}
		if !n.Mute() || n.Comparison.MayVoteFor(2, 6) || n.Comparison.MayVoteFor(1, 8) || !n.Comparison.MayVoteFor(2, 7) {
			t.Fatalf("%d voters: it must vote only for a log that reaches entry 7 of term 2", voters)
		}
	}
}

func TestADamagedFileIsNamed(t *testing.T) {
	in := Directory{FS: vfs.OS(), Path: t.TempDir(), Random: strings.NewReader(""), Log: slog.New(slog.DiscardHandler)}
	if err := vfs.WriteFile(in.FS, in.Path+"/"+diskFile, []byte("{")); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadDisk(in); err == nil || !strings.Contains(err.Error(), diskFile) {
		t.Fatal(err)
	}
	in.Path = t.TempDir()
	if _, err := ReadDisk(in); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
}

// A server asks several members to add it. Only the leader does, and the others must forget the
// request, because one of them may be the leader when the server is removed.
func TestAnOldRequestDoesNotUndoARemoval(t *testing.T) {
	n := lead(t)
	n.noteApplicant(4, config(4).Servers[0].Text())
	n.apply(n.proposeServers(config(1, 2, 3, 4), 1, "added by another leader"))
	n.apply(n.proposeServers(config(1, 2, 3), 2, "removed"))
	if a := n.admitApplicant(3); a.Propose != nil {
		t.Fatal(a.Act)
	}
}
