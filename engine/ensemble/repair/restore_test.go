package repair

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
)

var errLost = errors.New("nobody knows")

// backup gives the frames of a small tree.
func backup(t *testing.T) (frames [][]byte) {
	t.Helper()
	from := znode.New()
	for _, path := range []string{"/a", "/b"} {
		op := jute.Op{Type: jute.OpCreate, Path: path, Data: make([]byte, 4000), ACL: jute.OpenACL()}
		if out := from.Apply(&znode.Entry{Kind: znode.KindOp, Flags: znode.FlagInternal, Rules: from.Rules(), Ops: []jute.Op{op}}); out.Err != jute.OK {
			t.Fatal(out.Err)
		}
	}
	cut, err := from.CutBackup()
	if err != nil {
		t.Fatal(err)
	}
	defer cut.Close()
	var all strings.Builder
	for more := true; more; {
		var b []byte
		b, more = cut.Next(nil, 1000)
		all.Write(b)
	}
	next := dump.Frames(strings.NewReader(all.String()))
	for {
		frame, err := next()
		if err == io.EOF {
			return frames
		}
		if err != nil {
			t.Fatal(err)
		}
		frames = append(frames, append([]byte{}, frame...))
	}
}

// Parts whose outcome nobody knows are looked for in the tree: each comes to it once, whether it
// was lost or not.
func TestARestoreOutlivesLostAnswers(t *testing.T) {
	frames := backup(t)
	if len(frames) < 2 {
		t.Fatal("too few parts to show anything")
	}
	for _, fate := range []string{"all is well", "answers are lost", "parts are lost"} {
		t.Run(fate, func(t *testing.T) {
			tree, now, parts, tries := znode.New(), time.Second, frames, 0
			r, next := NewRestore(7, now, errLost)
			for steps := 0; next != End; steps++ {
				if steps > 100 {
					t.Fatalf("no end: %+v", r)
				}
				switch next {
				case Read:
					if len(parts) == 0 {
						next = r.Read(nil, io.EOF)
						break
					}
					next, parts = r.Read(parts[0], nil), parts[1:]
				case Propose:
					tries++
					if fate == "parts are lost" && tries%2 == 1 {
						next = r.Proposed(now, tree, znode.Outcome{}, errLost, false)
						break
					}
					e := r.Entry()
					e.Flags, e.Rules = znode.FlagInternal, tree.Rules()
					out := tree.Apply(&e)
					if fate == "answers are lost" {
						next = r.Proposed(now, tree, znode.Outcome{}, errLost, false)
						break
					}
					next = r.Proposed(now, tree, out, nil, false)
				case Look:
					next = r.Looked(now, tree, nil)
				case Wait:
					now = max(now, r.Wake())
					next = r.Due(now)
				}
			}
			if _, uncertain, err := r.End(); err != nil || uncertain || tree.Restored() != 7 {
				t.Fatalf("%v, uncertain: %v, the tree is of restore %d", err, uncertain, tree.Restored())
			}
			if _, _, ok := tree.Peek("/b"); !ok {
				t.Fatal("/b is not there")
			}
		})
	}
}

func TestARestoreEnds(t *testing.T) {
	begin := func() (*Restore, *znode.Tree) {
		r, _ := NewRestore(7, 0, errLost)
		r.Read([]byte("x"), nil)
		return r, znode.New()
	}
	r, _ := begin()
	if r.Due(restoreTimeout) != Propose { // it has something to do
		t.Fatal("it gives up a part that it has not tried")
	}
	if r.Due(restoreTimeout) != End {
		t.Fatal("it waits for ever")
	}
	if _, uncertain, err := r.End(); !errors.Is(err, errLost) || uncertain {
		t.Fatal(err, uncertain)
	}
	r, tree := begin()
	r.Due(0)
	if r.Proposed(0, tree, znode.Outcome{Err: jute.BadArguments}, nil, false) != End {
		t.Fatal("it goes on with what is no backup")
	}
	if _, _, err := r.End(); !errors.Is(err, ErrNoBackup) {
		t.Fatal(err)
	}
	r, tree = begin()
	r.part = 1 // and nothing of it is staged
	r.Due(0)
	if r.Proposed(0, tree, znode.Outcome{}, nil, false) != End {
		t.Fatal("it goes on without its parts")
	}
	if _, _, err := r.End(); !errors.Is(err, ErrOvertaken) {
		t.Fatal(err)
	}
}

// A follower whose tree is wrong asks for a snapshot, and takes one that its log continues.
func TestAWrongTreeIsReplaced(t *testing.T) {
	facts := &membership.Raft{Now: time.Second, ID: 2, Lead: 1, Conf: raftlog.ConfState{Voters: []uint64{1, 2, 3}}}
	trees := NewTrees(2, facts)
	trees.Note(DigestEvery, 7)
	if trees.AcceptsDivergence(3, DigestEvery, 8) || trees.AcceptsDivergence(1, DigestEvery, 7) || !trees.AcceptsDivergence(1, DigestEvery, 8) {
		t.Fatal("the leader's word counts, and only if the tree has that digest")
	}
	trees.Distrust(DigestEvery, 8, DigestEvery+5, false)
	want, due := trees.Wants(time.Second)
	if _, again := trees.Wants(time.Second); !due || again || want != (Want{DigestEvery, 8, DigestEvery + 5}) {
		t.Fatalf("it asks for %+v, due: %v, and at once again: %v", want, due, again)
	}
	old := &Snapshot{Meta: raftlog.SnapshotMeta{SnapshotID: raftlog.SnapshotID{Index: DigestEvery}}}
	recent := &Snapshot{Meta: raftlog.SnapshotMeta{SnapshotID: raftlog.SnapshotID{Index: DigestEvery + 9}}}
	trees.Noted()
	trees.Came(old)
	if got, _ := trees.Heal(2 * DigestEvery); got != nil {
		t.Fatal("it takes a snapshot from before the difference")
	}
	trees.Came(recent)
	if got, _ := trees.Heal(DigestEvery + 8); got != nil {
		t.Fatal("it takes a tree that is ahead of its log")
	}
	if got, _ := trees.Heal(DigestEvery + 9); got != recent {
		t.Fatal("it does not take the right one")
	}
	trees.Trust()
	if _, due := trees.Wants(0); due {
		t.Fatal("it asks though its tree is right")
	}
}
