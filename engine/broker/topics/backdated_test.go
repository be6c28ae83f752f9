package topics

import (
	"testing"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/platform/vfs"
)

// leaderWithoutQuorum leads t-0, and cannot write to the tree.
func leaderWithoutQuorum(t *testing.T, fs *vfs.Mem, epoch int32) *trimRig {
	files := &dated{Mem: fs}
	g := &trimRig{rig: openDirs(t, fs, files, 1, []string{"/data"}), znodes: map[string]catalog.Change{}, err: catalog.ErrNoQuorum}
	files.written = g.sched.Clock().Now().Wall
	g.topics.trimming.owner.deps.Tree = g
	g.feed(g.registration(incarnation), otherBroker, g.held("t", id(1), 0, node, 2)[0])
	g.topics.Start()
	g.lead(epoch, node)
	return g
}

func (g *trimRig) writeBackdated() {
	at := time.Unix(1, 0)
	if err := g.appendBatch(g.replica(), claiming(g.t, batch.None, at, at), nil); err != nil {
		g.t.Fatal(err)
	}
}

// wantBackdated lets retention run a few times, and checks the log start offset and the stored count.
func (g *trimRig) wantBackdated(start, count int64) {
	g.t.Helper()
	g.sched.RunFor(16 * time.Minute)
	if s, c := g.view().Start, g.topics.trimming.stored().Deleted.Backdated; s != start || c != count {
		g.t.Errorf("the log starts at %d with %d records reported, want %d and %d", s, c, start, count)
	}
}

func TestBackdatedRecordsAreCountedAfterRestart(t *testing.T) {
	g := leaderWithoutQuorum(t, vfs.NewMem(), 1)
	g.writeBackdated()
	g.wantBackdated(0, 0)
	g.close()

	g = leaderWithoutQuorum(t, g.fs, 2)
	g.wantBackdated(0, 0)
	g.writeBackdated()
	g.wantBackdated(0, 0)
	g.err = nil
	g.wantBackdated(2, 2)
	g.close()
}

func TestBackdatedRecordsAreCountedByNextLeader(t *testing.T) {
	g := leaderWithoutQuorum(t, vfs.NewMem(), 1)
	g.err = nil
	g.writeBackdated()
	g.follows(2, 2, node)
	g.wantBackdated(0, 0)
	g.lead(3, node)
	g.wantBackdated(1, 1)
	g.close()
}

func TestBackdatedRecordsDoNotBlockRetention(t *testing.T) {
	for name, value := range map[string]string{"retention.ms": "1200000", "retention.bytes": "0"} {
		t.Run(name, func(t *testing.T) {
			g := leaderWithoutQuorum(t, vfs.NewMem(), 1)
			g.writeBackdated()
			g.wantBackdated(0, 0)
			g.feed(g.configured(map[string]string{name: value}))
			g.wantBackdated(1, 0)
			g.close()
		})
	}
}

func TestBackdatedRecordsOfASteadyProducerAreDeleted(t *testing.T) {
	g := leaderWithoutQuorum(t, vfs.NewMem(), 1)
	g.err = nil
	for range 30 {
		g.writeBackdated()
		g.sched.RunFor(time.Minute)
	}
	if start := g.view().Start; start < 15 {
		t.Errorf("the log starts at %d of 30", start)
	}
	g.wantBackdated(30, 30)
	g.close()
}
