package ensemble

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// resignMax is how long a leader waits for a leadership transfer, unless the election timeout is
// longer. Raft aborts the transfer after one election timeout.
const resignMax = time.Second

// resignation is a leadership transfer in progress. In the meantime, writes are queued for the next
// leader.
type resignation struct {
	done  []func()
	until time.Duration
}

// Resign transfers leadership to the most up-to-date voter, so that stopping this node does not
// cost an election timeout. The done callback is called as soon as this node is not the leader, or
// after one second (up to eight while nodes are slow) if the transfer fails. The callback runs on the
// ensemble's goroutine, or on the caller's if the ensemble has stopped, and must not block.
func (e *Ensemble) Resign(done func()) {
	if err := e.send(message{kind: msgResign, extras: &extras{resigned: done}}); err != nil {
		done()
	}
}

func (v *elections) resign(done func()) {
	to := v.successor()
	if !v.raft.Leads() || to == raft.None {
		done()
		return
	}
	v.startTransfer(to, done)
}

// startTransfer starts a leadership transfer to the given raft id, and queues new writes until the
// transfer ends.
func (v *elections) startTransfer(to uint64, done func()) {
	if len(v.leaving.done) == 0 {
		v.writes.submitNow() // submit first, because raft drops proposals during a transfer
		v.leaving.until = v.now.Mono + max(resignMax, electionTicks*v.tickInterval())
		v.node.TransferLeader(to)
	}
	v.leaving.done = append(v.leaving.done, done)
	v.writes.paused = true
}

// successor returns the reachable voter with the longest log, excluding voters that are about to be
// demoted or removed. It prefers voters that can run the Kafka controller.
func (v *elections) successor() (best uint64) {
	if !v.raft.Leads() {
		return raft.None
	}
	var match uint64
	controls := false
	v.node.WithProgress(func(id uint64, kind raft.ProgressType, pr tracker.Progress) {
		if kind != raft.ProgressTypePeer || id == v.raft.ID || !v.active(id, &pr) || pr.IsLearner || v.members.Goes(id) {
			return
		}
		can := v.members.Succession.CanControl(id, pr.Match)
		longer := pr.Match > match || (pr.Match == match && id < best)
		if best == raft.None || (can && !controls) || (can == controls && longer) {
			best, match, controls = id, pr.Match, can
		}
	})
	return best
}

// resigned ends a leadership transfer, successful or not, and calls the waiting callbacks.
func (v *elections) resigned() {
	waiting := v.leaving.done
	v.leaving, v.writes.paused = resignation{}, false
	for _, done := range waiting {
		done()
	}
	v.again = v.again || len(waiting) > 0 // resume the queued writes
}

// awaitSuccessor abandons a leadership transfer that has timed out. This node remains the leader.
func (v *elections) awaitSuccessor() {
	if len(v.leaving.done) > 0 && v.now.Mono >= v.leaving.until {
		v.resigned()
	}
}
