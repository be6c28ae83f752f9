package schedule

import (
	"slices"
	"time"
)

// Forecast simulates a run without failures or bursts, in steps of a second, and returns its
// duration. A job slows down in proportion to the CPU time that it lacks.
func Forecast(jobs []Job, cpus int) (total time.Duration) {
	waiting, progress := slices.Clone(jobs), map[string]float64{}
	idle := Machine{CPUs: cpus}
	var running []Job
	for ; len(waiting)+len(running) > 0; total += time.Second {
		for i := Next(waiting, running, idle); i >= 0; i = Next(waiting, running, idle) {
			running = append(running, waiting[i])
			waiting = slices.Delete(waiting, i, i+1)
		}
		speed := speeds(running, cpus)
		for _, j := range running {
			progress[j.Name] += speed[j.Class]
		}
		running = slices.DeleteFunc(running, func(j Job) bool { return progress[j.Name] >= j.Wall.Seconds() })
	}
	return total
}

// speeds gives the CPUs to the classes by priority, and returns the share of its demand that each gets.
func speeds(running []Job, cpus int) (speed [Alone + 1]float64) {
	var demand [Alone + 1]float64
	for _, j := range running {
		demand[j.Class] += float64(j.CPU) / float64(max(j.Wall, 1))
	}
	free := float64(cpus)
	for _, class := range []Class{Alone, Ordered, Shared, Background} {
		speed[class] = 1
		if demand[class] > free {
			speed[class] = free / demand[class]
		}
		free = max(free-demand[class], 0)
	}
	return speed
}
