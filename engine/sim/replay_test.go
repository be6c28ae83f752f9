package sim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var (
	replayAll    = flag.Bool("sim.replay", false, "run every seed again in a new process, and fail if replay cannot be checked")
	needsOverlay = flag.Bool("sim.overlay", false, "fail if replay cannot be checked")
	isReplay     = flag.Bool("sim.once", false, "run no seed again")
)

// replayEvery is the distance between the seeds that run twice without -sim.replay.
const replayEvery = 20

const notReplayable = "replay was not checked: this build lacks the runtime overlay, which make test and test/check/sim add where it fits"

// replaySkipped tells TestMain to print notReplayable.
var replaySkipped bool

// hasOverlay reports whether the runtime has the overlay of test/internal/replay. With it, the global
// random source changes only with a bubble's time.
func hasOverlay(t *testing.T) (constant bool) {
	synctest.Test(t, func(*testing.T) {
		first := rand.Uint64()
		constant = first == rand.Uint64()
	})
	return constant
}

func requireOverlay(t *testing.T) {
	t.Helper()
	if hasOverlay(t) {
		return
	}
	if *replayAll || *needsOverlay {
		t.Fatal(notReplayable)
	}
	replaySkipped = true
	t.Skip(notReplayable)
}

// summary identifies a run's trace.
func (w *world) summary() string {
	return fmt.Sprintf("%s seed %d: trace %016x of %d steps", w.testName(), w.cfg.seed, w.hash, w.steps)
}

func (w *world) replayCommand() string {
	return fmt.Sprintf("test/check/sim 1 %d %d %s%s", w.cfg.seconds, w.cfg.seed, w.testName(), w.single.replayFlag())
}

// checkReplay runs some seeds again, alone in a new process as replayCommand does.
func (w *world) checkReplay(t *testing.T) {
	if *isReplay || (!*replayAll && w.cfg.seed%replayEvery != 1) {
		return
	}
	t.Run("replay", func(t *testing.T) {
		requireOverlay(t)
		self, err := os.Executable()
		if err != nil {
			t.Fatal(err)
		}
		args := fmt.Sprintf("-test.run=^%s$ -test.v -sim.once -sim.seeds=1 -sim.from=%d -sim.seconds=%d%s",
			w.testName(), w.cfg.seed, w.cfg.seconds, w.single.replayFlag())
		// A seed that fails must replay too, so the exit status does not decide.
		out, err := exec.CommandContext(t.Context(), self, strings.Fields(args)...).CombinedOutput()
		if !strings.Contains(string(out), w.summary()) {
			t.Errorf("%s, but a second run differs (error: %v):\n%s\ncompare the files of two runs of: %s -sim.trace=DIRECTORY",
				w.summary(), err, out, w.replayCommand())
		}
	})
}

// The seed decides the trace, and recording the nodes' logs does not change it.
func TestASeedReplays(t *testing.T) {
	requireOverlay(t)
	hash := func(seed uint64, trace bool) uint64 {
		w := simulate(t, config{seed: seed, seconds: 2, brokers: true, trace: trace})
		w.report(t)
		if w.kafka.acks == 0 {
			t.Errorf("seed %d: no record was acknowledged", seed)
		}
		return w.hash
	}
	first, other, again := hash(101, false), hash(103, false), hash(101, true)
	if first != again || first == other {
		t.Errorf("a seed has the traces %x and %x, and another seed has %x", first, again, other)
	}
}

// Each choice that the runtime usually makes at random is the same in every bubble.
func TestTheRuntimeReplays(t *testing.T) {
	requireOverlay(t)
	const count = 50
	for name, choose := range map[string]func(chosen chan<- int){
		"map": func(chosen chan<- int) {
			m := map[int]bool{}
			for i := range count {
				m[i] = true
			}
			for i := range m {
				chosen <- i
			}
		},
		"select": func(chosen chan<- int) {
			for range count {
				<-time.After(time.Second)
				select {
				case chosen <- 0:
				case chosen <- 1:
				}
			}
		},
		"timers": func(chosen chan<- int) {
			for i := range count {
				time.AfterFunc(time.Second, func() { chosen <- i })
			}
		},
	} {
		var runs [2][count]int
		for run := range runs {
			synctest.Test(t, func(*testing.T) {
				chosen := make(chan int, count)
				choose(chosen)
				for i := range count {
					runs[run][i] = <-chosen
				}
			})
		}
		if runs[0] != runs[1] || slices.IsSorted(runs[0][:]) {
			t.Errorf("%s: expected the same shuffled order twice, and got %v", name, runs)
		}
	}
}
