//go:build site

package site

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cairn/test/harness"
)

var (
	firstSeed = flag.Uint64("site.seed", 1, "the first seed")
	seedCount = flag.Uint64("site.seeds", 1, "the number of seeds")
	parallel  = flag.Int("site.parallel", 5, "how many sites run at once")
	only      = flag.String("site.faults", "", "run only these steps of a schedule, with commas between")
)

func TestMain(m *testing.M) {
	if flag.Parse(); *longTime > 0 {
		harness.NeedRelease(harness.PreviousRelease)
	}
	harness.MainIsolated(m, harness.Tool{Command: "mosquitto", Package: "mosquitto"})
}

// Each record arrives once, and no finding appears at any time. Routine operations are no faults.
func TestNoFaults(t *testing.T) {
	t.Parallel()
	s := startSite(t, !*notify, "")
	console := s.openConsole(roundTime)
	for range 5 {
		s.underLoad(s.advance)
	}
	for _, complaint := range console.close() {
		t.Error(complaint)
	}
	// These cause conditions while they last, but must leave no finding.
	s.underLoad(func() {
		s.manage("pause", s.singleTasks...)
		s.advance()
		s.manage("resume", s.singleTasks...)
	})
	s.underLoad(func() { s.manage("restart", s.connectors...) })
	for _, n := range s.Nodes {
		s.underLoad(func() { s.Stop(n); s.Start(n) })
	}
	if in := s.inboxes["bad"]; in != nil && len(in.Events()) > 0 {
		t.Errorf("routine operations have caused the notifications %v", in.Events())
	}
	s.finish()
}

func TestFaults(t *testing.T) {
	t.Parallel()
	// A run mostly waits, so go test's limit of one parallel test per CPU is too low.
	var wg sync.WaitGroup
	slots := make(chan struct{}, max(*parallel, 1))
	runs := 0
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		for _, kind := range []string{"failed", "slow", "single"} { // each on its own site, so that their waits overlap
			steps := slices.DeleteFunc(schedule(seed, faults[kind]), func(st step) bool {
				return *only != "" && !slices.Contains(strings.Split(*only, ","), st.name)
			})
			if len(steps) == 0 {
				continue
			}
			runs++
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				t.Run(fmt.Sprint(seed, "-", kind), func(t *testing.T) { runSeed(t, seed, kind, steps) })
			})
		}
	}
	if wg.Wait(); runs == 0 {
		t.Fatalf("-site.faults %s names none of the steps in test/suites/site/doc.go", *only)
	}
}

func runSeed(t *testing.T, seed uint64, kind string, steps []step) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("seed %d has failed. Replay it with:\ngo test -tags site ./test/suites/site -v -artifacts -run TestFaults -site.seed %d", seed, seed)
		}
	})
	settings := map[string]string{"single": frequentRetention}[kind]
	s, began := startSite(t, !*notify, settings), time.Now()
	s.openConsole(5 * time.Second)
	for _, st := range steps {
		t.Logf("%3.0f s: %v", time.Since(began).Seconds(), st)
		st.inject(s, st)
	}
	s.finish()
}

// step is a fault, with the choices that the seed has made for it. The seed does not decide how
// the processes interleave, so a replay has the same faults, but may hit other records.
type step struct {
	name   string
	inject func(*site, step)
	node   int        // the index of the node, for a fault of one node
	outage string     // a link that is down during the fault, or none
	random *rand.Rand // for further choices
}

func (st step) String() string {
	return fmt.Sprintf("%s (node %d, outage %q)", st.name, st.node+1, st.outage)
}

// faults are those of hardware that has failed, of hardware that is slow or too small, and of a
// single node that keeps running with a wrong clock, an older disk or no space.
var faults = map[string][]step{
	"failed": {
		{name: "kill-one", inject: (*site).killOne},
		{name: "kill-all", inject: (*site).killAll},
		{name: "cut-one", inject: (*site).cutOne},
		{name: "cut-all", inject: (*site).cutAll},
		{name: "flip", inject: (*site).flipBits},
		{name: "outage", inject: (*site).isolate},
		{name: "full", inject: (*site).fillDisks},
		{name: "restore", inject: (*site).restore},
	},
	"slow": {
		{name: "hang", inject: (*site).hangDisk},
		{name: "storm", inject: (*site).storm},
		{name: "memory", inject: (*site).limitMemory},
		{name: "descriptors", inject: (*site).limitDescriptors},
	},
	"single": {
		{name: "clock", inject: (*site).shiftClock},
		{name: "older", inject: (*site).restoreOlderDisk},
		{name: "full-one", inject: (*site).fillOneDisk},
	},
}

// schedule returns each fault once, in an order that depends only on the seed.
func schedule(seed uint64, faults []step) []step {
	steps := slices.Clone(faults)
	random := rand.New(rand.NewPCG(seed, 0))
	random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	outages := []string{"", "", "cloud", "hook", "plant"}
	for i := range steps {
		steps[i].node, steps[i].outage = random.IntN(nodeCount), outages[random.IntN(len(outages))]
		steps[i].random = rand.New(rand.NewPCG(seed, random.Uint64()))
	}
	return steps
}
