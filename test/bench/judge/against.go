package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/test/bench/frames"
	"cairn/test/bench/load"
	"cairn/test/bench/measure"
	"cairn/test/nodes/box"
)

const (
	againstRounds    = 24 // pairs of processes
	againstRoundsMin = 20
	againstTurns     = 8 // of each process in a round
	againstFetched   = 512
	textRecords      = 20 // of a compressed batch
	textBytes        = 500
)

// contest is a load that two builds serve in turn, and the most that the new one may cost.
type contest struct {
	part    string // its name for -only
	name    string
	target  float64 // that the interval of the ratio must end below
	prepare func(b *bench, at *box.Node) (load.Plan, error)
}

var contests = []contest{
	{"produce", "produce 1 KiB, acks=all", 1.05, func(b *bench, at *box.Node) (load.Plan, error) {
		return b.producePlan(at.Kafka, "bench", produceShapes[0]), b.createTopic(at, "bench", 1)
	}},
	{"compressed", "produce 20 records compressed by zstd, acks=all", 1.10, func(b *bench, at *box.Node) (load.Plan, error) {
		batch, err := frames.BatchOfText(textRecords, textBytes, 1)
		if err != nil {
			return load.Plan{}, err
		}
		return b.batchPlan(at.Kafka, "bench", batch, produceShapes[0]), b.createTopic(at, "bench", 1)
	}},
	{"fetch", "fetch by 64 KiB, page cache", 1.05, func(b *bench, at *box.Node) (load.Plan, error) {
		batch, err := frames.BatchOfBytes(fetchBatchBytes, 1)
		if err != nil {
			return load.Plan{}, err
		}
		return b.fetchPlan(at.Kafka, fetchBatchBytes, againstFetched), b.fill(at, fetchTopic, batch, againstFetched)
	}},
	{"getdata", "getData of 128 bytes, 64 sessions", 1.05, func(b *bench, at *box.Node) (load.Plan, error) {
		return b.getDataPlan(at.ZooKeeper, 64, false), createZnode(at)
	}},
}

// compare measures the processor time that a request costs in two builds, and prints the ratio of
// the new one to the other.
//
// Each round has a new process of either build, because two processes of one build differ as well:
// the interval has that in it. They serve in short turns, one right after the other, so that what
// else the machine does falls on both. Chance decides who is first in each pair of turns. A round
// gives one ratio.
func (b *bench) compare(out io.Writer, against string, rounds int, only string) error {
	for _, part := range strings.Split(only, ",") {
		if part != "" && !slices.ContainsFunc(contests, func(c contest) bool { return c.part == part }) {
			return fmt.Errorf("-only %s: with -against there are produce, compressed, fetch and getdata", part)
		}
	}
	if rounds < againstRoundsMin {
		return fmt.Errorf("-rounds %d: want at least %d", rounds, againstRoundsMin)
	}
	other := *b
	other.cairn = against
	facts := measure.Machine(b.dir)
	begin := time.Now()
	type line struct {
		contest
		ours, others measure.Figures
	}
	var lines []line
	for _, c := range contests {
		if only != "" && !slices.Contains(strings.Split(only, ","), c.part) {
			continue
		}
		fmt.Fprintf(os.Stderr, "%s …\n", c.name)
		l := line{contest: c}
		for range rounds {
			costs, err := b.round(c, &other)
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			l.ours, l.others = append(l.ours, costs[0]), append(l.others, costs[1])
		}
		lines = append(lines, l)
	}
	for _, fact := range append(facts, fmt.Sprintf("pairs: %d, begun %s, took %s", rounds, begin.UTC().Format(time.RFC3339), time.Since(begin).Round(time.Second))) {
		fmt.Fprintln(out, "- "+fact)
	}
	fmt.Fprint(out, "\nProcessor time of the server for a request in µs: median (min–max). Ratio: Hodges and Lehmann's estimate from the pairs, with its 95 % interval.\n\n")
	fmt.Fprint(out, "| load | this build | the other | ratio | target | verdict |\n|---|---|---|---|---|---|\n")
	for _, l := range lines {
		interval := measure.RatioInterval(l.ours.Ratios(l.others))
		verdict := "met"
		if interval.High >= l.target {
			verdict = "**MISSED**"
		}
		fmt.Fprintf(out, "| %s | %v | %v | %v | ends below %.2f | %s |\n", l.name, l.ours, l.others, interval, l.target, verdict)
	}
	return nil
}

// round is what a request of a contest costs a new process of this build and one of the other, in
// microseconds.
func (b *bench) round(c contest, other *bench) (costs [2]float64, err error) {
	dir, err := b.clear("against")
	if err != nil {
		return costs, err
	}
	var at [2]*box.Node
	var plans [2]load.Plan
	builds := [2]*bench{b, other}
	earlier := rand.IntN(2) // who comes first finds other memory free, and another place on the disk
	for _, i := range []int{earlier, 1 - earlier} {
		home := filepath.Join(dir, strconv.Itoa(i))
		if err := os.MkdirAll(home, 0o755); err != nil {
			return costs, err
		}
		if at[i], err = builds[i].startNode(home); err != nil {
			return costs, err
		}
		defer at[i].Kill()
		if plans[i], err = c.prepare(b, at[i]); err != nil {
			return costs, err
		}
		plans[i].WarmUp, plans[i].Measure = b.seconds(0.1), b.seconds(0.25)
	}
	var sums [2]loaded
	for range againstTurns {
		first := rand.IntN(2)
		for _, i := range []int{first, 1 - first} {
			got, err := b.run(at[i].PID(), plans[i])
			if err != nil {
				return costs, err
			}
			sums[i].cpu += got.cpu
			sums[i].Requests += got.Requests
		}
	}
	return [2]float64{sums[0].cpuPerRequest(), sums[1].cpuPerRequest()}, nil
}
