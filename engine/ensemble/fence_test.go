package ensemble

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble/membership"
)

// recoveredThird returns three stopped nodes, of which the third has been recovered.
func recoveredThird(t *testing.T, seed uint64) *inFlight {
	a := newRequesting(t, seed, 1, 2, 3)
	a.begin(1, 2, 3)
	a.put("/old")
	a.has(3, "/old")
	a.s.RunFor(3 * time.Second)
	a.stop(1, 2, 3)
	if _, err := Recover(a.offline(3)); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a *inFlight) mustRestart(ids ...uint64) {
	a.t.Helper()
	for _, id := range ids {
		a.until("a restart", func() bool { return errors.Is(a.nodes[id].Failed(), ErrRejoin) })
	}
	a.stop(ids...)
	a.start(ids...)
}

func (a *inFlight) survey(id uint64) membership.Survey {
	result := make(chan membership.Survey, 1)
	a.nodes[id].onLoop(func(o *owner) { o.survey(result) })
	a.until("a survey", func() bool { return len(result) > 0 })
	return <-result
}

func TestOldMajorityThatStartsTogetherRejoins(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(5); seed++ {
		a := recoveredThird(t, seed)
		a.begin(3)
		a.put("/new")
		a.start(1, 2)
		if a.run(4*time.Second, func() bool { return a.nodes[1].Status().Leader+a.nodes[2].Status().Leader != 0 }) {
			t.Fatal("the old ensemble has a leader")
		}
		a.mustRestart(1, 2)
		a.serving(1, 2)
		a.has(1, "/new")
		a.has(2, "/new")
		a.stop(1, 2, 3)
	}
}

func TestOldMajorityThatHasServedWaitsForAnAdmin(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(5); seed++ {
		a := recoveredThird(t, seed)
		a.start(1, 2)
		a.serveWithin(time.Minute)
		a.begin(3)
		a.mustRestart(1, 2)
		a.stop(3) // the fence does not depend on it
		a.s.RunFor(time.Minute)
		a.begin(3)
		a.s.RunFor(time.Minute)
		for id := uint64(1); id <= 2; id++ {
			if c := a.cluster(id); c.Leader != 0 || !strings.Contains(c.Problem, "fenced") || a.survey(id).CheckRejoin() != nil {
				t.Fatalf("node %d: %+v", id, c)
			}
			a.discard(id)
			a.has(id, "/old")
		}
		a.stop(1, 2, 3)
	}
}

func TestRecoveryNeedsTheNewestLogAndNoQuorum(t *testing.T) {
	a := newRequesting(t, 1, 1, 2, 3, 4, 5)
	want := func(id uint64, refusal string) {
		t.Helper()
		s := a.survey(id)
		if err := s.CheckRecovery(); (err == nil) != (refusal == "") || (err != nil && !strings.Contains(err.Error(), refusal)) {
			t.Errorf("node %d: got %v, want %q", id, err, refusal)
		}
		if s.CheckRejoin() == nil {
			t.Errorf("node %d may discard its log", id)
		}
	}
	a.begin(1, 2, 3, 4, 5)
	a.s.RunFor(3 * time.Second)
	want(5, "has a quorum")
	a.stop(5)
	a.put("/late")
	a.has(4, "/late")
	a.stop(1, 2, 3, 4)
	a.start(4, 5)
	want(5, "node 4 has a newer log")
	want(4, "")
	a.start(3)
	want(4, "majority of the voters is reachable")
	a.stop(3, 4, 5)
}
