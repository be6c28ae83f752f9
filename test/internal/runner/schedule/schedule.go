// Package schedule decides which suites run at the same time. It is pure: it has no clock, starts no
// goroutine and does no I/O.
//
// Most suites wait for timers of real processes, and miss their deadlines on an overloaded machine.
// They run together while their average loads fit the CPUs. One background job at a time uses the
// CPU time that they leave. The longest jobs start first, so that short ones fill the gaps at the end.
package schedule

import (
	"slices"
	"time"
)

// Loads are in percent of one CPU.
const (
	loadPerCPU = 100
	// loadMin is reserved even for a job that hardly uses a CPU, since it compiles and has bursts.
	loadMin = 33
)

// Class says how a job shares the machine.
type Class int

// The classes.
const (
	Shared     Class = iota // runs beside others, within the capacity of the CPUs
	Background              // has no deadlines in real time, and runs at the lowest priority
	Ordered                 // runs with no other job but one in the background
	Alone                   // runs with no other job
)

// Job is one attempt at a suite.
type Job struct {
	Name      string
	Class     Class
	Wall, CPU time.Duration // on an otherwise idle machine
}

// Machine is where the jobs run.
type Machine struct {
	CPUs int
	// Busy means that the CPUs are in use, whatever the jobs' averages say: by a burst, or by a
	// developer. Shared jobs then start only up to one per CPU.
	Busy bool
}

// Next returns the index of the waiting job to start now, or -1. If no job is running, it always
// chooses one. Jobs of the classes Ordered and Alone come last, in their given order.
func Next(waiting, running []Job, m Machine) int {
	next := -1
	for i, job := range waiting {
		if job.fits(running, m) && (next < 0 || job.urgency() > waiting[next].urgency()) {
			next = i
		}
	}
	return next
}

func (j Job) fits(running []Job, m Machine) bool {
	switch {
	case j.Class == Alone || has(running, Alone):
		return len(running) == 0
	case j.Class == Background:
		return !has(running, Background)
	case j.Class == Ordered || has(running, Ordered):
		return !has(running, Ordered) && !has(running, Shared)
	}
	sum, count := j.reservation(m.CPUs), 1
	for _, other := range running {
		if other.Class == Shared {
			sum += other.reservation(m.CPUs)
			count++
		}
	}
	return sum <= m.CPUs*loadPerCPU && (!m.Busy || count <= m.CPUs)
}

// reservation leaves room for one light job beside the heaviest, which would otherwise leave the
// CPUs idle whenever it waits.
func (j Job) reservation(cpus int) int {
	return min(max(j.load(), loadMin), cpus*loadPerCPU-loadMin)
}

func (j Job) load() int { return int(loadPerCPU * j.CPU / max(j.Wall, 1)) }

func (j Job) urgency() time.Duration {
	if j.Class == Ordered || j.Class == Alone {
		return -1
	}
	return j.Wall
}

func has(jobs []Job, class Class) bool {
	return slices.ContainsFunc(jobs, func(j Job) bool { return j.Class == class })
}
