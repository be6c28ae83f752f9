package ensemble

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/platform/vfs"
)

// fork lets the rolled-back and the lagging node continue without the acknowledged writes.
func (s *site) fork(writes int) {
	s.t.Helper()
	s.start(s.older, s.lagging)
	s.until("the two nodes serve", func() bool { return s.nodes[s.older].Serving() && s.nodes[s.lagging].Serving() })
	for n := range writes {
		s.put(fmt.Sprint("/new", n))
	}
}

// rejoins requires the diverged node to take on the other history, keep its own, and report the loss.
func (s *site) rejoins() {
	s.t.Helper()
	reported := func() bool {
		for id := range s.nodes {
			if len(s.incidents(id, quorum.IncidentDiverged)) == 0 {
				return false
			}
		}
		return true
	}
	if !s.run(15*time.Second, reported) {
		s.t.Fatalf("no loss is reported: %+v", s.nodes[s.intact].Status())
	}
	s.put("/after")
	s.has(s.intact, "/after")
	s.voting(s.intact, 1, 2, 3)
	if _, _, ok := s.nodes[s.intact].get("/acknowledged0"); ok {
		s.t.Fatal("the diverged node still serves its own history")
	}
	got := s.incidents(s.lagging, quorum.IncidentDiverged)
	if len(got) != 1 || got[0].Server != s.intact || len(got[0].Others) != 2 || !holds(s.t, got[0].Kept, "/acknowledged0") {
		s.t.Fatalf("node %d has diverged, and the incidents are %+v", s.intact, got)
	}
}

// holds reports whether a file at or below root contains the text.
func holds(t *testing.T, root, text string) (found bool) {
	t.Helper()
	err := filepath.WalkDir(root, func(name string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			b, _ := os.ReadFile(name)
			found = found || bytes.Contains(b, []byte(text))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// The two histories have all combinations of lengths, and some are only in snapshots.
func TestADivergedNodeRejoins(t *testing.T) {
	seed := uint64(200)
	for _, lost := range []int{3, 70} {
		for _, later := range []int{0, 10, 130} {
			for _, running := range []bool{false, true} {
				seed++
				t.Run(fmt.Sprint(lost, later, running), func(t *testing.T) {
					s := newSite(t, seed, seed%4 < 2, lost)
					s.stop(s.older)
					s.dirs[s.older] = s.copied
					if s.cut[s.intact] = running; !running {
						s.stop(s.intact)
					}
					s.s.RunFor(time.Second) // no heartbeat is under way any more
					s.fork(later)
					if later > 100 { // the leader then has no entries before its snapshot
						s.s.RunFor(4 * time.Second)
						s.stop(s.older, s.lagging)
						s.fork(1)
					}
					if clear(s.cut); !running {
						s.start(s.intact)
						s.until("it stops", func() bool { return s.nodes[s.intact].Serving() || s.nodes[s.intact].Failed() != nil })
						if err := s.nodes[s.intact].Failed(); !errors.Is(err, ErrDiverged) {
							t.Fatalf("the diverged node ends with %v", err)
						}
					}
					s.rejoins()
					s.stop(1, 2, 3)
					s.begin(1, 2, 3)
					if len(s.incidents(s.older, quorum.IncidentDiverged)) != 1 {
						t.Fatal("a restart has cleared the report")
					}
				})
			}
		}
	}
}

// The diverged node has the higher term, as after a fork by an earlier release, and may win an
// election. The two others must not both give up their logs on its word.
func TestOneNodeCannotMakeTheMajorityRejoin(t *testing.T) {
	for seed := range seedCount(6) {
		s := newSite(t, 300+seed, true, 3)
		s.powerCut()
		s.editLog(s.intact, func(log *raftlog.Log, r *raftlog.Recovered) error {
			last, term := r.Entries[len(r.Entries)-1].Index, uint64(10*forkTerms)
			return log.Append(raftlog.Batch{
				Entries: []raftlog.Entry{{Index: last + 1, Term: term}}, HardState: &raftlog.HardState{Term: term, Commit: last + 1},
				Promises: raftlog.Promises{s.older: last + 100}, // more than the other history has
			})
		})
		s.fork(3)
		s.s.RunFor(time.Second)
		ids := [2]uint64{s.nodes[s.older].RaftID(), s.nodes[s.lagging].RaftID()}
		if seed%2 == 0 { // after a restart, the comparison of logs makes it the leader
			s.stop(s.older, s.lagging)
			s.start(s.older, s.lagging)
		}
		s.start(s.intact)
		s.rejoins()
		if now := [2]uint64{s.nodes[s.older].RaftID(), s.nodes[s.lagging].RaftID()}; now != ids {
			t.Fatalf("seed %d: the raft ids %x have become %x", 300+seed, ids, now)
		}
		s.has(s.intact, "/new2")
		s.stop(1, 2, 3)
	}
}

// editLog changes the log of a stopped node.
func (a *inFlight) editLog(id uint64, edit func(*raftlog.Log, *raftlog.Recovered) error) {
	a.t.Helper()
	log, r, err := raftlog.Open(raftlog.Config{Dir: a.dirs[id]}, raftlog.Deps{FS: vfs.OS()}, func(raftlog.SnapshotMeta, io.Reader) error { return nil })
	if err == nil {
		err = errors.Join(edit(log, r), log.Flush(), log.Close())
	}
	if err != nil {
		a.t.Fatal(err)
	}
}

// An earlier release stored the leader's snapshot although raft ignored it, and then panicked at
// every start. A crash just after a snapshot has arrived leaves the same files.
func TestAContradictingSnapshotOnDiskIsFoundAtStart(t *testing.T) {
	for _, c := range []struct{ lost, later int }{{70, 45}, {3, 45}} {
		s := newSite(t, 7, true, c.lost)
		s.powerCut()
		s.fork(c.later)
		s.s.RunFor(time.Second)
		if c.lost > c.later { // the received snapshot must be the newest
			for _, name := range filesIn(t, s.dirs[s.intact], "snap/*") {
				os.Remove(name)
			}
		}
		name := filesIn(t, s.dirs[s.lagging], "snap/*.snap")[0]
		b, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(filepath.Join(s.dirs[s.intact], "snap", filepath.Base(name)), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		s.start(s.intact)
		s.rejoins()
	}
}

// A node saves the commit index only with the next entry, so it cannot tell whether its last write
// was acknowledged.
func TestTheLastWriteBeforeAForkIsKept(t *testing.T) {
	s := newSite(t, 8, true, 1)
	s.powerCut()
	s.editLog(s.intact, func(log *raftlog.Log, r *raftlog.Recovered) error {
		r.HardState.Commit = r.Entries[len(r.Entries)-1].Index - 1
		return log.Append(raftlog.Batch{HardState: &r.HardState})
	})
	s.fork(1)
	s.begin(s.intact)
	s.s.RunFor(time.Second)
	if got := s.incidents(s.lagging, quorum.IncidentUnconfirmed); len(got) != 1 || !holds(t, got[0].Kept, "/acknowledged0") {
		t.Fatalf("the incidents are %+v", got)
	}
}

func TestWhichEntriesContradictTheCommittedLog(t *testing.T) {
	c := conflicts{loop: &loop{disk: &storage{MemoryStorage: raft.NewMemoryStorage()}}, committed: 3}
	for index := uint64(1); index <= 4; index++ {
		c.disk.MemoryStorage.Append([]*pb.Entry{{Index: new(index), Term: new(2 * index)}})
	}
	c.disk.Compact(2)
	for index, possible := range map[uint64][2]uint64{1: {0, 4}, 2: {4, 4}, 3: {6, 6}, 4: {6, 9}} {
		for term := range uint64(10) {
			if got := c.contradicts(index, term); got != (term < possible[0] || term > possible[1]) {
				t.Errorf("index %d in term %d: contradicts %t", index, term, got)
			}
		}
	}
}
