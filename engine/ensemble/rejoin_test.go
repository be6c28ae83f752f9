package ensemble

import (
	"testing"
	"time"

	"cairn/platform/vfs"
)

// offline is the outside for what is done to a node's directory while it does not run.
func (a *inFlight) offline(id uint64) (Config, Deps) {
	return Config{Dir: a.dirs[id], NodeID: id, Voters: a.voters, Limits: a.limits}, Deps{Runtime: a.runtime(id), FS: vfs.OS(), Random: seeded(1000 + id)}
}

// discard has a node discard what it holds.
func (a *inFlight) discard(id uint64) {
	a.t.Helper()
	a.stop(id)
	a.s.RunFor(5 * time.Second) // an operator is not quicker
	if err := Discard(a.offline(id)); err != nil {
		a.t.Fatal(err)
	}
	a.begin(id)
}

// Four of five disks were replaced, and the operator goes on from the fifth. The others discard
// what they hold, one by one, and join it: not each other, though most of them are still there.
func TestWhoDiscardsAnEnsembleDoesNotComeBackToIt(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(5); seed++ {
		a := newRequesting(t, seed, 1, 2, 3, 4, 5)
		a.begin(1, 2, 3, 4, 5)
		a.put("/old")
		a.has(5, "/old")
		a.s.RunFor(3 * time.Second)
		a.stop(1, 2, 3, 4, 5)
		for id := uint64(1); id <= 4; id++ {
			a.lose(id)
		}
		a.start(1, 2, 3, 4)
		a.serving(1, 2, 3, 4)
		a.s.RunFor(3 * time.Second)
		if _, err := Recover(a.offline(5)); err != nil {
			t.Fatal(err)
		}
		a.begin(5)
		for id := uint64(1); id <= 4; id++ {
			a.discard(id)
			a.has(id, "/old")
		}
		a.discard(2) // there is no other ensemble now
		a.has(2, "/old")
		a.has(5, "/old")
		for id := range a.nodes {
			a.stop(id)
		}
	}
}
