package topics

import (
	"errors"
	"testing"

	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

func TestADeletionOnAFullDiskIsRetried(t *testing.T) {
	for _, recreated := range []bool{false, true} {
		fs, full := vfs.NewMem(), vfs.NewPlan()
		g := openDirs(t, fs, vfs.WithErrors(fs, full), 1, []string{"/data"})
		g.feed(g.registration(incarnation))
		g.topics.Start()
		g.feed(g.topic("t", id(1), 0)...)
		g.write(g.leads("t", id(1)), 5)
		full.Arm(vfs.Fault{Ops: vfs.OpRename, Name: "t-0", Sticky: true, Err: vfs.ErrNoSpace})
		g.feed(mark("t", id(1)))
		g.sched.RunFor(2 * openRetryInterval)
		g.feed(gone("t")...)
		if g.count("t", "-0") != 1 {
			t.Fatalf("the deletion did not fail: %v", g.names())
		}
		if recreated {
			g.feed(g.topic("t", id(2), 0)...)
			g.sched.RunFor(2 * openRetryInterval)
			if _, err := g.topics.Lookup("t", 0); !errors.Is(err, seglog.ErrFull) {
				t.Errorf("the new partition is not reported as offline: %v", err)
			}
		}
		full.Disarm()
		g.sched.RunFor(2 * openRetryInterval)
		if !recreated {
			g.until("deleted", func() bool { return len(g.names()) == 0 })
		} else if end := g.leads("t", id(2)).View().End; end != 0 {
			t.Errorf("the new topic begins with %d records", end)
		}
		g.close()
	}
}
