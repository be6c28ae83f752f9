package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"cairn/test/internal/runner/catalog"
	"cairn/test/internal/runner/results"
	"cairn/test/internal/runner/schedule"
)

const (
	// gateLimit leaves one of the gate's 45 minutes for building the runner.
	gateLimit     = 44 * time.Minute
	suiteLimitMin = time.Hour
	// backgroundLimit allows for the time that a background suite waits for a CPU.
	backgroundLimit = 6 * time.Hour

	isolateScript = "test/check/isolate"
)

// lowestPriority runs its arguments. With autogroups, nice alone has no effect between sessions.
var lowestPriority = []string{"sh", "-c", `echo 19 2>/dev/null >/proc/self/autogroup; exec nice -n 19 "$@"`, "sh"}

// dispatcher executes the pending suites of a run. The main goroutine owns it, and each attempt has
// a goroutine that sends one completion.
type dispatcher struct {
	run     *results.Run
	options options
	suites  map[string]catalog.Suite // with the times that this machine has measured
	machine schedule.Machine
	began   time.Time // as if the run had never been interrupted
	source  string    // the directory in which the suites run
	env     []string
	running []schedule.Job
	ended   chan completion
}

type completion struct {
	suite  string
	result results.Attempt
	err    error
}

func newDispatcher(run *results.Run, history []*results.Run, o options) *dispatcher {
	d := &dispatcher{
		run: run, options: o, suites: map[string]catalog.Suite{},
		machine: schedule.Machine{CPUs: runtime.GOMAXPROCS(0)},
		began:   time.Now().Add(-run.Elapsed), ended: make(chan completion),
		env: []string{"TEST_CAIRN_BINARY=" + cmp.Or(os.Getenv("TEST_CAIRN_BINARY"), "bin/cairn")},
	}
	for _, s := range run.Suites {
		d.suites[s.Name] = results.Measured(s, history)
	}
	return d
}

func (d *dispatcher) printForecast() {
	jobs := d.waiting()
	var wall, cpu time.Duration
	for _, j := range jobs {
		basis := "measured"
		if d.suites[j.Name].Estimated {
			basis = "estimated"
		}
		fmt.Printf("%-13s %5.0f s %5.0f CPU s  %s\n", j.Name, j.Wall.Seconds(), j.CPU.Seconds(), basis)
		wall, cpu = wall+j.Wall, cpu+j.CPU
	}
	fmt.Printf("%.0f minutes one after the other, %.0f CPU minutes, about %.0f minutes on this machine if it is idle\n",
		wall.Minutes(), cpu.Minutes(), schedule.Forecast(jobs, d.machine.CPUs).Minutes())
}

// execute returns when no suite is pending, or when ctx has ended and no suite runs any more.
func (d *dispatcher) execute(ctx context.Context) error {
	lock, err := d.run.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	fmt.Printf("=== run %s of %s: %d of %d suites to go\n", d.run.ID(), d.run.Label, len(d.run.Pending()), len(d.run.Suites))
	if d.run.Gate { // one of its suites builds the binary
		return d.dispatch(ctx)
	}
	if err := d.prepare(ctx); err != nil {
		return err
	}
	if err := d.dispatch(ctx); err != nil {
		return err
	}
	if _, ok := d.run.Report(); !ok { // the copy may have a fuzzer's failing input
		return nil
	}
	return os.RemoveAll(d.source)
}

// prepare copies the source, builds the binary, and checks that suites can be isolated.
func (d *dispatcher) prepare(ctx context.Context) error {
	d.source = filepath.Join(d.run.Dir, "source")
	d.env = append(d.env, "TEST_CAIRN_IMAGES="+filepath.Join(d.source, "bin", "test-images"))
	if err := checkOut(d.run.Commit, d.source); err != nil {
		return err
	}
	script := "make build"
	if !d.run.Serial {
		script = isolateScript + " true && " + script
	}
	a := attempt{args: []string{"sh", "-c", script}, dir: d.source, log: filepath.Join(d.run.Dir, "prepare.log"), follow: true}
	result, err := a.run(ctx)
	if err == nil && result.Outcome != results.Passed {
		return fmt.Errorf("no suite has run, because this has failed: %s", script)
	}
	return err
}

func (d *dispatcher) dispatch(ctx context.Context) (failure error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		waiting := d.waiting()
		if i := schedule.Next(waiting, d.running, d.machine); i >= 0 && ctx.Err() == nil {
			d.start(ctx, waiting[i])
			d.machine.Busy = true // until a sample includes this job
			continue
		}
		if len(d.running) == 0 {
			return errors.Join(failure, d.save())
		}
		before := readTicks()
		select {
		case <-time.After(sampleInterval):
			d.machine.Busy = readTicks().busySince(before)
		case c := <-d.ended:
			d.running = slices.DeleteFunc(d.running, func(j schedule.Job) bool { return j.Name == c.suite })
			if ctx.Err() == nil { // an interrupted attempt does not count
				failure = d.record(c)
			}
		}
		if failure != nil {
			cancel()
		}
	}
}

// waiting returns the jobs to start. A retry runs alone, in case other suites caused the failure.
func (d *dispatcher) waiting() (jobs []schedule.Job) {
	for _, pending := range d.run.Pending() {
		s := d.suites[pending.Name]
		job := schedule.Job{Name: s.Name, Wall: s.Wall, CPU: s.CPU}
		switch {
		case slices.ContainsFunc(d.running, func(j schedule.Job) bool { return j.Name == s.Name }):
			continue
		case s.Alone, d.oneAtATime(), len(d.run.Attempts[s.Name]) > 0:
			job.Class = schedule.Alone
		case s.Background:
			job.Class = schedule.Background
		case d.run.Gate:
			job.Class = schedule.Ordered
		}
		jobs = append(jobs, job)
	}
	return jobs
}

func (d *dispatcher) oneAtATime() bool { return d.run.Serial && !d.run.Gate || len(d.run.Suites) == 1 }

func (d *dispatcher) start(ctx context.Context, job schedule.Job) {
	a := attempt{
		args: strings.Fields(d.suites[job.Name].Command), env: d.env, dir: d.source,
		log: d.run.Log(job.Name, len(d.run.Attempts[job.Name])), deadline: d.deadline(job),
		follow: d.oneAtATime() || job.Class == schedule.Ordered,
	}
	if job.Class == schedule.Background {
		a.args = slices.Concat(lowestPriority, a.args)
	}
	if !d.run.Serial {
		a.args = slices.Insert(a.args, 0, isolateScript)
	}
	fmt.Println("===", job.Name)
	d.running = append(d.running, job)
	go func() {
		result, err := a.run(ctx)
		d.ended <- completion{job.Name, result, err}
	}()
}

func (d *dispatcher) deadline(job schedule.Job) time.Time {
	from, limit := time.Now(), max(suiteLimitMin, 2*job.Wall)
	switch {
	case d.options.noLimit:
		return time.Time{}
	case d.run.Gate:
		from, limit = d.began, gateLimit
	case d.suites[job.Name].Background:
		limit = backgroundLimit
	}
	return from.Add(cmp.Or(d.options.limit, limit))
}

func (d *dispatcher) record(c completion) error {
	if c.err != nil {
		return fmt.Errorf("run the suite %s: %w", c.suite, c.err)
	}
	d.run.Attempts[c.suite] = append(d.run.Attempts[c.suite], c.result)
	result, _ := d.run.Result(c.suite)
	fmt.Printf("=== %s: %s in %.0f s\n", c.suite, result, c.result.Wall.Seconds())
	return d.save()
}

func (d *dispatcher) save() error {
	d.run.Elapsed = time.Since(d.began)
	return d.run.Save()
}
