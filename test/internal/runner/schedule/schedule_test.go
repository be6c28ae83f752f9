package schedule

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func job(class Class, wall, cpu int) Job {
	return Job{Class: class, Wall: time.Duration(wall) * time.Second, CPU: time.Duration(cpu) * time.Second}
}

func named(jobs []Job) []Job {
	for i := range jobs {
		jobs[i].Name = fmt.Sprint(i)
	}
	return jobs
}

var anyJobs = rapid.Map(rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Job {
	class := rapid.SampledFrom([]Class{Shared, Shared, Shared, Background, Ordered, Alone}).Draw(t, "class")
	return job(class, rapid.IntRange(1, 60).Draw(t, "wall"), rapid.IntRange(0, 120).Draw(t, "cpu"))
}), 0, 30), named)

// Jobs end in any order, because their figures may be wrong.
func TestEveryJobRunsWithinTheLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		waiting, cpus := anyJobs.Draw(t, "jobs"), rapid.IntRange(1, 8).Draw(t, "cpus")
		var running []Job
		for len(waiting) > 0 {
			m := Machine{CPUs: cpus, Busy: rapid.Bool().Draw(t, "busy")}
			if i := Next(waiting, running, m); i >= 0 {
				running = append(running, waiting[i])
				waiting = slices.Delete(waiting, i, i+1)
				checkLimits(t, running, m)
				continue
			}
			if len(running) == 0 {
				t.Fatalf("nothing runs while %v wait", waiting)
			}
			for _, class := range []Class{Shared, Background} {
				if has(waiting, class) && !has(running, class) && (class == Background || !has(running, Ordered)) {
					t.Fatalf("%v wait needlessly for %v", waiting, running)
				}
			}
			i := rapid.IntRange(0, len(running)-1).Draw(t, "ended")
			running = slices.Delete(running, i, i+1)
		}
	})
}

func checkLimits(t *rapid.T, running []Job, m Machine) {
	count, load, lightest := map[Class]int{}, 0, loadPerCPU
	for _, j := range running {
		count[j.Class]++
		if j.Class == Shared {
			load, lightest = load+j.load(), min(lightest, j.load())
		}
	}
	mayOverload := count[Shared] == 1 || (count[Shared] == 2 && lightest <= loadMin)
	switch {
	case count[Alone] > 0 && len(running) > 1:
		t.Fatalf("a job is not alone: %v", running)
	case count[Ordered] > 0 && count[Ordered]+count[Shared] > 1:
		t.Fatalf("an ordered job shares the foreground: %v", running)
	case count[Background] > 1, count[Shared] > 3*m.CPUs:
		t.Fatalf("too many jobs: %v", running)
	case m.Busy && running[len(running)-1].Class == Shared && count[Shared] > m.CPUs:
		t.Fatalf("a further job has started on a busy machine: %v", running)
	case load > m.CPUs*loadPerCPU && !mayOverload:
		t.Fatalf("a load of %d%%: %v", load, running)
	}
}

func TestForecastLiesBetweenTheFloorAndASerialRun(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		jobs, cpus := anyJobs.Draw(t, "jobs"), rapid.IntRange(1, 8).Draw(t, "cpus")
		var longest, busy, serial time.Duration
		for _, j := range jobs {
			longest, busy = max(longest, j.Wall), busy+j.CPU/time.Duration(cpus)
			serial += max(j.Wall, j.CPU/time.Duration(cpus)) + time.Second
		}
		if got := Forecast(jobs, cpus); got < max(longest, busy) || got > serial {
			t.Fatalf("got %v, want %v to %v", got, max(longest, busy), serial)
		}
	})
}

func TestDurationsOnTwoCPUs(t *testing.T) {
	light, half := job(Shared, 10, 1), job(Shared, 10, 10)
	for name, c := range map[string]struct {
		jobs    []Job
		seconds float64
	}{
		"six light jobs overlap":        {slices.Repeat([]Job{light}, 6), 10},
		"a seventh waits":               {slices.Repeat([]Job{light}, 7), 20},
		"the longest starts first":      {[]Job{half, half, job(Shared, 20, 20)}, 20},
		"background uses what is left":  {[]Job{half, job(Background, 10, 20)}, 15},
		"a light job joins a heavy one": {[]Job{job(Shared, 10, 18), light}, 10},
		"background joins ordered jobs": {[]Job{job(Ordered, 10, 10), job(Ordered, 10, 10), job(Background, 10, 20)}, 20},
		"alone":                         {[]Job{light, job(Alone, 10, 0), light}, 20},
	} {
		if got := Forecast(named(c.jobs), 2); got.Seconds() != c.seconds {
			t.Errorf("%s: got %v, want %v s", name, got, c.seconds)
		}
	}
}
