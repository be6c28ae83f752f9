package ensemble

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/storage/damage"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

// garble inverts bytes of a file: more than a checksum can correct.
func garble(t *testing.T, name string, position int) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for i := position; i < position+8; i++ {
		b[i] ^= 0xff
	}
	if err := os.WriteFile(name, b, 0o640); err != nil {
		t.Fatal(err)
	}
}

func filesIn(t *testing.T, dir, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(names) == 0 {
		t.Fatalf("no %s in %s: %v", pattern, dir, err)
	}
	return names
}

// garbleEntry corrupts the entry that has created a znode.
func (a *inFlight) garbleEntry(id uint64, path string) {
	a.t.Helper()
	for _, name := range filesIn(a.t, a.dirs[id], "wal/*") {
		b, _ := os.ReadFile(name)
		if at := strings.Index(string(b), path); at >= 0 {
			garble(a.t, name, at)
			return
		}
	}
	a.t.Fatalf("node %d has no entry for %s", id, path)
}

// filled starts three nodes that hold the znodes /znode-00 and following.
func filled(t *testing.T, seed uint64, znodes int, snapshotEntries uint64) *inFlight {
	t.Helper()
	a := newRequesting(t, seed, 1, 2, 3)
	a.limits = smallLimits()
	a.limits.SnapshotEntries = snapshotEntries
	a.begin(1, 2, 3)
	a.fill(znodes)
	return a
}

func (a *inFlight) fill(znodes int) {
	a.t.Helper()
	for i := range znodes {
		a.putBytes(fmt.Sprintf("/znode-%02d", i), 100)
	}
	a.s.RunFor(time.Second)
}

// recovered runs until the nodes serve with all znodes, and reopens those that ask for it.
func (a *inFlight) recovered(znodes int, ids ...uint64) {
	a.t.Helper()
	a.until("the nodes serve", func() bool {
		return !slices.ContainsFunc(ids, func(id uint64) bool { return !a.nodes[id].Serving() && a.nodes[id].Failed() == nil }) ||
			slices.ContainsFunc(ids, func(id uint64) bool { return a.nodes[id].Failed() != nil })
	})
	for _, id := range ids {
		if err := a.nodes[id].Failed(); err != nil {
			if !errors.Is(err, ErrRejoin) {
				a.t.Fatal(err)
			}
			a.stop(id)
			a.start(id)
			a.recovered(znodes, ids...)
			return
		}
	}
	for _, id := range ids {
		for i := range znodes {
			a.has(id, fmt.Sprintf("/znode-%02d", i))
		}
	}
}

func (a *inFlight) verify(id uint64) (result damage.Result) {
	a.t.Helper()
	done := false
	a.nodes[id].Verify(func() damage.Result { return damage.Result{} }, func(r damage.Result) { result, done = r, true })
	a.until("the files are verified", func() bool { return done })
	return result
}

func (a *inFlight) allIn(id uint64, state damage.State) bool {
	reports := a.nodes[id].Damage()
	return len(reports) > 0 && !slices.ContainsFunc(reports, func(r damage.Report) bool { return r.State != state })
}

// Every file of every node is corrupt at once, and there is no quorum.
func TestRunningNodesRepairTheirFilesFromMemory(t *testing.T) {
	a := filled(t, 1, 70, 30)
	a.cut[1], a.cut[2] = true, true
	for id := uint64(1); id <= 3; id++ {
		names := slices.Concat(filesIn(t, a.dirs[id], "snap/*"), filesIn(t, a.dirs[id], "wal/*")[:1], filesIn(t, a.dirs[id], "member.json"))
		for _, name := range names {
			garble(t, name, 30)
		}
		if found := a.verify(id).Reports; len(found) != len(names) {
			t.Fatalf("node %d: %d files are corrupt, and it reports %+v", id, len(names), found)
		}
		a.until("the files are repaired", func() bool { return a.allIn(id, damage.Repaired) })
		if again := a.verify(id); len(again.Reports) > 0 || len(filesIn(t, a.dirs[id], "quarantine/*")) != len(names) {
			t.Fatalf("node %d after the repair: %+v", id, again)
		}
	}
	clear(a.cut)
	a.stop(1, 2, 3)
	a.start(1, 2, 3)
	a.recovered(70, 1, 2, 3)
	for id, b := range a.nodes {
		if len(b.Damage()) > 0 || b.RaftID() != id {
			t.Errorf("node %d has raft id %d and reports %+v", id, b.RaftID(), b.Damage())
		}
	}
}

func TestALeaderReplacesACorruptSnapshotBeforeSendingIt(t *testing.T) {
	a := filled(t, 2, 0, 30)
	a.stop(3)
	a.fill(40)
	a.stop(1, 2)
	a.begin(1, 2) // their memory now begins at their snapshots
	for _, id := range []uint64{1, 2} {
		for _, name := range filesIn(t, a.dirs[id], "snap/*") {
			garble(t, name, 100)
		}
	}
	a.start(3)
	a.recovered(40, 3)
	if leader := a.leader(t).Status().NodeID; !a.allIn(leader, damage.Repaired) {
		t.Errorf("the leader reports %+v", a.nodes[leader].Damage())
	}
}

func TestCorruptLogsSupplyEachOtherWithoutAQuorum(t *testing.T) {
	a := filled(t, 3, 30, 1000)
	a.putBytes("/a-long-entry", 10*supplyPieceBytes)
	a.put("/last")
	a.stop(1, 2, 3)
	a.garbleEntry(1, "/znode-05")
	a.garbleEntry(1, "/a-long-entry")
	a.garbleEntry(2, "/znode-06")
	a.garbleEntry(3, "/znode-20")
	a.start(1, 2, 3)
	a.recovered(30, 1, 2, 3)
	for id, b := range a.nodes {
		if a.has(id, "/a-long-entry"); b.RaftID() != id || !a.allIn(id, damage.Repaired) {
			t.Errorf("node %d has raft id %d and reports %+v", id, b.RaftID(), b.Damage())
		}
	}
}

// Node 3 lacks an entry that only the corrupt node and an offline one have acknowledged.
func TestACorruptNodeWaitsForTheOnlyGoodCopy(t *testing.T) {
	a := filled(t, 4, 5, 1000)
	a.stop(3)
	a.put("/acknowledged")
	a.put("/last")
	a.stop(1, 2)
	a.garbleEntry(1, "/acknowledged")
	a.start(1, 3)
	a.s.RunFor(time.Minute)
	if a.nodes[3].Serving() || a.nodes[1].Failed() != nil || !a.allIn(1, damage.Waiting) {
		t.Fatalf("node 3: %+v\nnode 1: %v, %+v", a.nodes[3].Status(), a.nodes[1].Failed(), a.nodes[1].Damage())
	}
	a.start(2)
	a.recovered(5, 1, 2, 3)
	a.has(1, "/acknowledged")
	a.has(3, "/acknowledged")
}

func TestANodeThatLostItsVoteRejoinsUnderANewID(t *testing.T) {
	a := filled(t, 5, 10, 1000)
	a.stop(1)
	a.garbleEntry(1, "/znode-09")
	a.start(1)
	a.recovered(10, 1, 2, 3)
	if b := a.nodes[1]; b.RaftID() == 1 || !a.allIn(1, damage.Repaired) || len(filesIn(t, a.dirs[1], "aside/wal/*")) == 0 {
		t.Errorf("raft id %d, reports %+v", b.RaftID(), b.Damage())
	}
}

func TestCorruptNodesNeverFoundANewEnsemble(t *testing.T) {
	a := filled(t, 6, 10, 1000)
	a.stop(1)
	a.garbleEntry(1, "/znode-09")
	a.start(1)
	a.until("node 1 gives up its log", func() bool { return a.nodes[1].Failed() != nil })
	a.stop(1, 2, 3)
	a.lose(2)
	a.start(1, 2)
	a.s.RunFor(time.Minute)
	if a.nodes[1].Serving() || a.nodes[2].Serving() {
		t.Fatal("two empty nodes have founded an ensemble while node 3 holds the data")
	}
}

func TestASingleNodeWithoutAGoodCopyRefusesToStart(t *testing.T) {
	cfg := Config{Dir: tempDir(t), NodeID: 1, Limits: smallLimits()}
	b := openThreads(t, cfg)
	for i := range 70 {
		b.must(op(0, create(fmt.Sprintf("/znode-%02d", i), "data", 0)))
	}
	for deadline := time.Now().Add(2 * time.Minute); b.Status().Snapshot.Index == 0 && time.Now().Before(deadline); {
		b.await()
		runtime.Gosched()
	}
	b.close()
	a := &inFlight{t: t, dirs: map[uint64]string{1: cfg.Dir}}
	a.garbleEntry(1, "/znode-03") // the snapshot holds it
	b = openThreads(t, cfg)
	if _, _, ok := b.get("/znode-03"); !ok || len(b.Damage()) != 1 {
		t.Fatalf("found: %v, reports %+v", ok, b.Damage())
	}
	b.close()
	a.garbleEntry(1, "/znode-65")
	_, err := Open(cfg, Deps{Runtime: mailbox.NewThreads(clock.System()), Random: rand.Reader, FS: vfs.OS(), Syncer: b.syncer})
	for _, want := range []string{filepath.Join(cfg.Dir, "wal"), "at byte", "cairn restore"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error does not say %q: %v", want, err)
		}
	}
}
