package updates

import (
	"fmt"
	"slices"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/base/plural"
	"cairn/engine/control/rollout"
)

const (
	// attemptsMax limits a node's interrupted installations, in case installing is what crashes it.
	attemptsMax = 5
	// offlineGrace is how long the job waits for a node after a power cut. That node may also have most
	// of a download.
	offlineGrace = 5 * time.Minute
)

// member is a node as the leader has just seen it. The state is valid if the node is alive.
type member struct {
	rollout.Node
	state nodeState
}

// timers has the durations that the leader has observed. They begin again with each leader.
type timers struct{ sinceAttempt, offline time.Duration }

// decision is the next step of a job.
type decision struct {
	state, text string // as in v1.ClusterUpdate
	// needed has the files that some node still lacks. If install is not nil, the first is that node's.
	needed  []v1.UpdateFile
	install *member
}

func wait(format string, args ...any) decision {
	return decision{state: v1.UpdateRunning, text: fmt.Sprintf(format, args...)}
}

func fail(err error) decision { return decision{state: v1.UpdateFailed, text: err.Error()} }

// decide is pure.
func (j *job) decide(members []member, t timers) decision {
	r := rollout.Rollout{Version: j.version(), Since: t.sinceAttempt}
	var nodes []rollout.Node
	for _, m := range members {
		if err := j.check(&m); err != nil {
			return fail(err)
		}
		n := j.nodeOf(&m)
		last := len(j.Attempts) > 0 && j.Attempts[len(j.Attempts)-1] == n.Number
		// A node that is back without the update was interrupted, and gets it again.
		if m.state.Installing || (n.Alive && !n.Kept) || (last && !n.Alive) {
			r.Updating, r.Node = true, n.Number
			n.Kept = false
		}
		nodes = append(nodes, n)
	}
	step := r.Next(nodes)
	offline := slices.IndexFunc(nodes, func(n rollout.Node) bool { return !n.Alive })
	switch {
	case slices.ContainsFunc(nodes, func(n rollout.Node) bool { return n.Failure != "" }):
		return decision{state: v1.UpdateRolledBack, text: step.Why}
	case step.Action == rollout.Done:
		return decision{state: v1.UpdateDone, text: fmt.Sprintf("the cluster runs version %s on %s", r.Version, plural.Count(len(nodes), "node"))}
	case step.Action == rollout.Wait:
		return wait("%s", step.Why)
	case offline >= 0 && t.offline < offlineGrace:
		return wait("node %d is offline", nodes[offline].Number)
	case step.Action == rollout.Stop:
		return decision{state: v1.UpdateFailed, text: step.Why}
	}
	return j.install(members, step.Node)
}

func (j *job) check(m *member) error {
	switch s := m.state.Machine; {
	case !m.Alive:
	case s == nil:
		return rollout.NoImage(m.Number)
	case s.NeedsRecoveryKey && j.Serial != 0 && s.Version != j.version():
		return fmt.Errorf("node %d would stay locked after its reboot, because neither a peer nor a TPM can unlock it", m.Number)
	case !slices.Contains(j.boards(), s.Board):
		return rollout.NoFile(m.Number, s.Board, j.boards())
	}
	return nil
}

// nodeOf counts a rollback only if the node has installed this job's file. An earlier failure of the
// same version does not keep the owner from trying again.
func (j *job) nodeOf(m *member) rollout.Node {
	n := m.Node
	if !n.Alive {
		return n
	}
	s := m.state.Machine
	n.Version, n.Kept, n.Needed = s.Version, s.Kept, m.state.Needed
	if m.state.Installed == j.ID && !m.state.Installing && s.Version != j.version() {
		n.Failure = "it was given another version meanwhile"
		if s.Failure != nil {
			n.Failure = s.Failure.Why
		}
	}
	return n
}

func (j *job) install(members []member, node int32) decision {
	if others := slices.DeleteFunc(slices.Clone(j.Attempts), func(n int32) bool { return n == node }); len(j.Attempts)-len(others) >= attemptsMax {
		return fail(fmt.Errorf("the installation on node %d was interrupted %d times", node, attemptsMax))
	}
	d := wait("updating node %d to version %s", node, j.version())
	d.install = &members[slices.IndexFunc(members, func(m member) bool { return m.Number == node })]
	for _, m := range slices.Concat([]member{*d.install}, members) {
		if !m.Alive || m.state.Machine.Version == j.version() {
			continue
		}
		if f := j.Files[slices.Index(j.boards(), m.state.Machine.Board)]; !slices.Contains(d.needed, f) {
			d.needed = append(d.needed, f)
		}
	}
	return d
}

// closed returns why no node may begin its update now, or "".
func (j *job) closed(now time.Time, synchronised bool) string {
	switch window, _ := rollout.ParseWindow(j.Window); { // validate has accepted it
	case j.Window != "" && !synchronised:
		return "the clock is not synchronised, so the site cannot tell when the window " + j.Window + " opens"
	case !window.Open(now):
		return "the update is ready, and waits for the window " + j.Window
	}
	return ""
}
