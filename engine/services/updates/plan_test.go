package updates

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/control/rollout"
	"cairn/platform/appliance/status"
)

// Machines install, reboot and finish their trials at random moments, and power cuts interrupt some
// installations. Each has a failure of the same version from an earlier job.
func TestEachNodeInstallsOnceAndARollbackStops(t *testing.T) {
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 0))
		j := &job{ID: "job", ClusterUpdateRequest: v1.ClusterUpdateRequest{Files: []v1.UpdateFile{{Version: "new", Board: "pi"}}}}
		members := make([]member, 1+random.IntN(5))
		for i := range members {
			machine := &status.Status{Version: "old", Board: "pi", Kept: true, Failure: &status.Failure{Version: "new", Why: "earlier"}}
			members[i] = member{rollout.Node{Number: int32(i + 1), Alive: true, Votes: true}, nodeState{Machine: machine, Installed: "earlier"}}
		}
		bad, cuts, busy, rolledBack := int32(1+random.IntN(2*len(members))), 3, false, false
		d := wait("")
		for step := 0; step < 1e4 && d.state == v1.UpdateRunning; step++ {
			d = j.decide(members, timers{})
			if m := d.install; m != nil {
				if busy || rolledBack || m.state.Installed == j.ID {
					t.Fatalf("seed %d: node %d installs after %v", seed, m.Number, j.Attempts)
				}
				j.Attempts, m.state.Installing, busy = append(j.Attempts, m.Number), true, true
			}
			m := &members[random.IntN(len(members))]
			switch s := &m.state; {
			case !m.Alive:
				m.Alive = true
			case s.Installing && s.Installed != j.ID && cuts > 0 && random.IntN(3) == 0:
				s.Installing, m.Alive, busy, cuts = false, false, false, cuts-1
			case s.Installing && s.Installed != j.ID:
				s.Installed = j.ID
			case s.Installing:
				s.Installing, m.Alive, s.Machine = false, false, &status.Status{Version: "new", Board: "pi"}
			case !s.Machine.Kept && m.Number == bad:
				m.Alive, rolledBack, s.Machine = false, true, &status.Status{Version: "old", Board: "pi", Kept: true, Failure: &status.Failure{Version: "new", Why: "no centre"}}
			case !s.Machine.Kept:
				s.Machine.Kept, busy = true, false
			}
		}
		done := d.state == v1.UpdateDone && !busy && len(j.Attempts) == len(members)+3-cuts
		if stopped := d.state == v1.UpdateRolledBack && strings.Contains(d.text, "no centre"); stopped != (int(bad) <= len(members)) || stopped == done {
			t.Fatalf("seed %d: %+v after %v", seed, d, j.Attempts)
		}
	}
}

func TestAnOrderRebootsNoMachineThatWouldStayLocked(t *testing.T) {
	j := &job{ID: "job", Serial: 1, ClusterUpdateRequest: v1.ClusterUpdateRequest{Files: []v1.UpdateFile{{Version: "new"}}}}
	if d := j.decide([]member{{rollout.Node{Alive: true}, nodeState{Machine: &status.Status{Kept: true, NeedsRecoveryKey: true}}}}, timers{}); d.state != v1.UpdateFailed {
		t.Errorf("%+v", d)
	}
}

func TestAWindowNeedsTheClock(t *testing.T) {
	j, night := &job{ClusterUpdateRequest: v1.ClusterUpdateRequest{Window: "02:00-04:00Z"}}, time.Date(2027, 1, 5, 3, 0, 0, 0, time.UTC)
	if j.closed(night, true) != "" || new(job).closed(night, false) != "" {
		t.Error("the update waits without a reason")
	}
	if !strings.Contains(j.closed(night, false), "not synchronised") || !strings.Contains(j.closed(night.Add(time.Hour), true), "waits for the window") {
		t.Error("the update does not wait")
	}
}
