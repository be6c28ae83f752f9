package sim

import (
	"fmt"
	"runtime"
	"testing"
	"time"
)

const (
	// closeMax is the virtual time in which all processes must close. It exceeds every timeout that a
	// closing node may have to wait for.
	closeMax = time.Minute
	// closeStepsMax ends a livelock, in which virtual time stands still.
	closeStepsMax = 1 << 20
)

// awaitClosed steps until all ended processes have closed. The bubble's clock follows the scheduler's,
// which stops when nothing is scheduled. So a timer keeps both running, for goroutines that wait for
// a backoff or a deadline after the last event loop has ended.
func (w *world) awaitClosed() {
	var keepTime func()
	keepTime = func() { w.sched.After(100*time.Millisecond, "closing", keepTime) }
	keepTime()
	for began, steps := w.now(), 0; len(w.ending) > 0; steps++ {
		if took := w.now() - began; took > closeMax || steps > closeStepsMax {
			stacks := make([]byte, 1<<20)
			panic(fmt.Sprintf("seed %d: node %d has not closed after %v and %d steps; earlier failure: %q\n\n%s",
				w.cfg.seed, w.ending[0].nodeID.id, took, steps, w.failure, stacks[:runtime.Stack(stacks, true)]))
		}
		w.step()
	}
}

func TestTheLastProcessMayWaitForATimeout(t *testing.T) {
	var last process
	w := simulate(t, config{seed: 1, calm: true, amid: func(w *world) {
		last.nodeID = w.nodes[1]
		w.ending = append(w.ending, &last)
		time.AfterFunc(closeMax/2, func() {
			w.sched.Pass()
			defer w.sched.Pass()
			last.closed = true
		})
	}})
	if w.report(t); !last.closed {
		t.Error("the run has ended before its last process")
	}
}
