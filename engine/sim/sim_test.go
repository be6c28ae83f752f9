package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"cairn/engine/ensemble/zkserver"
	"cairn/platform/timetest"
)

var (
	seeds   = flag.Int("sim.seeds", 0, "how many seeds; 0 is the workload's default")
	from    = flag.Uint64("sim.from", 1, "the first seed")
	seconds = flag.Int("sim.seconds", 4, "virtual seconds of faults for each seed")
	traces  = flag.String("sim.trace", "", "a directory for the whole traces of the seeds, with what the boxes log")
)

// shortSeeds is the number of seeds with -short. The first four include every kind of fault.
const shortSeeds = 4

// skipIfShort leaves a test of the simulation itself, or of a long scenario, to the long run.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("runs without -short")
	}
}

// TestMain gives the simulation one processor and no garbage collector of its own accord: a
// goroutine that a step wakes does not run before the step is over.
func TestMain(m *testing.M) {
	flag.Parse()
	if dir, err := filepath.Abs(*traces); err == nil && *traces != "" {
		*traces = dir // each run changes the working directory
	}
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(math.MaxInt64)
	m.Run()
	if replaySkipped {
		fmt.Println(notReplayable)
	}
}

// simulate runs one seed in a bubble of its own.
func simulate(t *testing.T, cfg config) *world {
	t.Helper()
	cryptotest.SetGlobalRandom(t, cfg.seed)
	t.Chdir(timetest.TempDir(t))
	var w *world
	synctest.Test(t, func(t *testing.T) {
		w = newWorld(t, cfg)
		w.run()
	})
	w.judge() // outside of the bubble: the search for a linearization takes real time
	runtime.GC()
	return w
}

// report fails the test with what is needed to look into it.
func (w *world) report(t *testing.T) {
	t.Helper()
	if w.failure == "" {
		return
	}
	last := func(lines []string) string { return strings.Join(lines[max(0, len(lines)-recentMax):], "\n") }
	t.Errorf("seed %d, %s\n\nthe last faults:\n%s\n\nthe last steps:\n%s\n\nreplay: %s",
		w.cfg.seed, w.failure, last(w.faults.history), last(w.recent), w.replayCommand())
	if !hasOverlay(t) {
		t.Log("this build lacks the runtime overlay, so a replay may differ from this run")
	}
}

// eachSeed runs what the flags ask for, in worlds of one kind. count adds what a run has to tell to
// the total, which is returned.
func eachSeed(t *testing.T, cfg config, count func(w *world, total map[string]int)) map[string]int {
	total := map[string]int{}
	began := time.Now()
	cfg.seconds, cfg.trace = *seconds, *traces != ""
	n := cmp.Or(*seeds, defaultSeeds(cfg))
	for seed := *from; seed < *from+uint64(n); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cfg.seed = seed
			w := simulate(t, withOutages(cfg))
			if *traces != "" {
				name := filepath.Join(*traces, fmt.Sprint(w.testName(), seed))
				if err := errors.Join(os.MkdirAll(*traces, 0o700), os.WriteFile(name, []byte(w.lines.String()), 0o600)); err != nil {
					t.Error(err)
				}
			}
			t.Log(w.summary())
			w.report(t)
			w.checkReplay(t)
			for name, n := range w.faults.counts {
				total[name] += n
			}
			total["steps"] += w.steps
			count(w, total)
		})
	}
	t.Logf("%d seeds of %d s in %v: %v", n, *seconds, time.Since(began).Round(time.Millisecond), total)
	return total
}

// defaultSeeds is the number of seeds that a workload runs without -sim.seeds.
func defaultSeeds(cfg config) int {
	switch {
	case cfg.founds:
		return bootstrapSeeds
	case cfg.progress:
		return progressSeeds
	case cfg.single:
		return min(seedsDefault, singleFaultSeeds)
	case !testing.Short():
		return seedsDefault
	case cfg.journal || cfg.events || cfg.shares || cfg.ordinary:
		return 2
	}
	return min(seedsDefault, shortSeeds)
}

// testName is the test that runs such a world for any seed.
func (w *world) testName() string {
	switch {
	case w.cfg.progress:
		return "TestProgress"
	case w.cfg.life:
		return "TestOrdinaryLife"
	case w.cfg.single:
		return "TestSingleFault"
	case w.cfg.journal:
		return "TestJournal"
	case w.cfg.ordinary:
		return "TestOrdinaryUse"
	case w.cfg.shares:
		return "TestShareGroups"
	case w.cfg.events:
		return "TestConditionalAppends"
	case w.kafka != nil:
		return "TestBrokers"
	case w.cfg.mqtt:
		return "TestMQTT"
	case w.bootstrap != nil:
		return "TestFounding"
	}
	return "TestSeeds"
}

// Nodes die, lose power, are cut off, stand still and come back, while clients work: no rule of
// theirs is ever broken, no two nodes disagree, and all serve again when it is over.
func TestSeeds(t *testing.T) {
	eachSeed(t, config{}, func(w *world, total map[string]int) {
		total["snapshots carried"] += w.snapshots
		total["tails damaged"] += w.powerCuts
		for _, c := range w.clients {
			total["sessions expired"] += c.expired
		}
		total["operations"] += len(w.record.History().Ops)
	})
}

// Servers that answer a read before the session's own earlier write is applied are found out, in
// every run, without any fault's help.
func TestABugIsFound(t *testing.T) {
	skipIfShort(t)
	for seed := uint64(201); seed <= 203; seed++ {
		broken := func(cfg zkserver.Config) zkserver.Config { return cfg.WithEarlyReads(t) }
		w := simulate(t, config{seed: seed, seconds: 3, calm: true, server: broken})
		if w.broken["reads"] == 0 {
			t.Errorf("seed %d: servers answer reads early: rules broken %v, %q", seed, w.broken, w.failure)
		}
		w = simulate(t, config{seed: seed, seconds: 3, calm: true})
		w.report(t)
	}
}
