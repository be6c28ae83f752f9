package governor

import (
	"cmp"
	"slices"
	"time"
)

const (
	// taskBytes is what a task needs to start, apart from a child process. An idle one keeps idleBytes,
	// and one with a backlog about busyBytes, even with the smallest buffers.
	taskBytes, idleBytes, busyBytes = 1 << 20, 256 << 10, 3 << 20
	// busyTime is how long a task counts as busy after it has asked for its share.
	busyTime = 5 * time.Second
	// startTime is how long the memory of a task that has started stays reserved, until samples show it.
	// A child process that was stopped gets turnTime to load its state.
	startTime = time.Second
	// stopTime is how long a task has to release its memory before the next one is stopped.
	stopTime = 500 * time.Millisecond
	// turnTime is how long a task runs before it yields to one that has waited as long. Its turns
	// double up to turnMax, in case it spends one on loading its state.
	turnTime, turnMax = 30 * time.Second, 8 * time.Minute
	// calmTime is how long a task or a node must run for its earlier shortages to be forgotten.
	calmTime = 10 * time.Minute

	// The delay after a shortage doubles from backoffMin to backoffMax. The gap between the starts of
	// two tasks ends at gapMax.
	backoffMin, backoffMax, gapMax = 2 * time.Second, 5 * time.Minute, 30 * time.Second
	// A measured need is trusted for probeFactor backoffs. Then the task tries again, since its input or
	// the rest of the node may have caused it.
	probeFactor = 15
	// suspectFactor lengthens the backoff of the task that had started last before a kill.
	suspectFactor = 4
)

func backoff(strikes int) time.Duration {
	return min(backoffMin<<min(max(strikes-1, 0), 16), backoffMax)
}

// Kind tells what it costs to stop a task.
type Kind int

// The kinds, in the order in which they start.
const (
	// Request serves a client that waits, such as a preview. It fails instead of starting again.
	Request Kind = iota
	// Live may miss input while it does not run. It stops last, and takes no turns.
	Live
	// Deferrable reads input that waits for it.
	Deferrable
)

// Task describes what asks for memory.
type Task struct {
	Name string
	Kind Kind
	// ChildBytes is the memory with which its child process starts, if it has one.
	ChildBytes int64
}

// sample is a measurement in bytes. own is the anonymous memory of the node's process.
type sample struct{ limit, free, own int64 }

// reserve is kept free for the executable's pages, and for growth between two samples.
func (s sample) reserve() int64 { return min(max(s.limit/16, 5<<20), 16<<20) }

func (s sample) available() int64 { return s.free - s.reserve() }

// cause says why a task has lost its admission.
type cause int

const (
	none    cause = iota
	evicted       // memory was about to run out
	killed        // the kernel has killed its child
	rotated       // its turn was over
)

// entry is a task in the queue. Its times are monotonic.
type entry struct {
	Task
	running bool
	since   time.Duration // when it began to run or to wait
	// cause is set while a running task is stopping, and stays until it runs again.
	cause cause
	// measured is the memory that it was seen to need. It applies until probeAt.
	measured           int64
	notBefore, probeAt time.Duration
	strikes, turns     int
	busyUntil          time.Duration
	child              int64 // the last measurement of its child processes
	// contested is how much more it could have had without the other tasks, when it was last stopped.
	contested int64
}

func (e *entry) need(now time.Duration) int64 {
	if now < e.probeAt {
		return max(e.measured, taskBytes+e.ChildBytes)
	}
	return taskBytes + e.ChildBytes
}

// size is the memory that stopping the task would free. Go cannot attribute the heap to a task, so
// that part is an estimate until the task has stopped.
func (e *entry) size(now time.Duration) int64 {
	if now < e.busyUntil {
		return e.child + busyBytes
	}
	return e.child + idleBytes
}

// reserved is the memory that a starting task has yet to take.
func (e *entry) reserved(now time.Duration) int64 {
	if age := now - e.since; e.running && (age < startTime || e.measured > 0 && e.ChildBytes > 0 && age < turnTime) {
		return max(e.need(e.since)-e.child, 0)
	}
	return 0
}

// queue decides which tasks run. It is pure.
type queue struct {
	entries             []*entry
	nextStart, nextStop time.Duration
	// kills counts the recent out-of-memory kills, and is 0 again at calmAt.
	kills  int
	calmAt time.Duration
	// last is the task that has started last since such a kill.
	last string
}

// noteKills makes tasks start one at a time.
func (q *queue) noteKills(now time.Duration, kills int) {
	q.kills, q.calmAt = kills, now+calmTime+probeFactor*backoff(kills)
	if now >= q.nextStart { // otherwise frequent kills would keep every task from starting
		q.nextStart = now + q.gap()
	}
}

func (q *queue) gap() time.Duration { return min(backoff(q.kills), gapMax) }

// step returns the tasks that start now, and the one that must stop, if any.
func (q *queue) step(now time.Duration, s sample) (start []*entry, stop *entry) {
	if now >= q.calmAt {
		q.kills, q.last = 0, ""
	}
	why := evicted
	if stop = q.victim(now, s); stop == nil {
		start, stop = q.admit(now, s)
		why = rotated
	}
	if stop != nil {
		stop.cause, stop.contested, q.nextStop = why, s.available(), now+stopTime
		for _, e := range q.filter(func(e *entry) bool { return e != stop && e.running && e.Kind == Deferrable }) {
			stop.contested += e.child
		}
	}
	return start, stop
}

// victim returns the task to stop if memory is about to run out. Small tasks go on if other programs
// have taken the memory, because stopping them would not help.
func (q *queue) victim(now time.Duration, s sample) *entry {
	if s.available() >= 0 || now < q.nextStop {
		return nil
	}
	candidates := q.filter(func(e *entry) bool {
		return e.running && e.cause == none && (e.size(now) >= busyBytes || s.own >= s.limit/2)
	})
	if candidates == nil {
		return nil
	}
	weight := func(e *entry) int64 {
		if e.Kind == Live {
			return e.child
		}
		return e.size(now)
	}
	return slices.MaxFunc(candidates, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(weight(a), weight(b)), cmp.Compare(a.since, b.since))
	})
}

// unreserved returns the memory that further tasks may take.
func (q *queue) unreserved(now time.Duration, s sample) int64 {
	available := s.available()
	for _, e := range q.entries {
		available -= e.reserved(now)
	}
	return available
}

// admit starts the waiting tasks that fit, oldest first. Smaller ones may overtake a task, except
// while others yield their turn to it.
func (q *queue) admit(now time.Duration, s sample) (start []*entry, stop *entry) {
	waiting := q.filter(func(e *entry) bool { return !e.running && now >= e.notBefore })
	slices.SortStableFunc(waiting, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.since, b.since))
	})
	claimed := false // an older task gets the next turn
	for _, e := range waiting {
		switch missing := e.need(now) - q.unreserved(now, s); {
		case q.paced(now, e):
		case missing <= 0:
			e.running, e.since, e.cause, e.child, start = true, now, none, 0, append(start, e)
			if q.kills > 0 && e.Kind != Request {
				q.nextStart, q.last = now+q.gap(), e.Name
			}
		case now-e.since >= turnTime && !claimed:
			var begun bool
			if stop, claimed, begun = q.rotate(now, missing); begun {
				return start, stop
			}
		}
	}
	return start, nil
}

// paced reports whether a task must wait because tasks start one at a time.
func (q *queue) paced(now time.Duration, e *entry) bool {
	if e.Kind == Request {
		return q.kills > 0 && slices.ContainsFunc(q.entries, func(e *entry) bool { return e.running && e.Kind == Request })
	}
	return now < q.nextStart
}

// rotate reports whether stopping tasks would free the missing memory, and whether their turns are over.
// It then returns the next one to stop, unless another is still stopping.
func (q *queue) rotate(now time.Duration, missing int64) (stop *entry, helps, begun bool) {
	var all, due int64
	stopping := now < q.nextStop
	for _, e := range q.filter(func(e *entry) bool { return e.running && e.Kind == Deferrable }) {
		size := e.size(now)
		if all += size + e.reserved(now); e.cause != none {
			if now < q.nextStop+turnTime { // otherwise it hangs
				stopping, due = true, due+size
			}
		} else if now-e.since >= min(turnTime<<min(e.turns, 8), turnMax) {
			if due += size; stop == nil || cmp.Or(cmp.Compare(size, stop.size(now)), cmp.Compare(stop.since, e.since)) > 0 {
				stop = e
			}
		}
	}
	if stopping || due < missing {
		stop = nil
	}
	return stop, all >= missing, due >= missing
}

// requeue makes a task wait that has stopped for its cause, and has released that much of the heap.
func (e *entry) requeue(now time.Duration, heap int64) {
	if now-e.since >= calmTime {
		e.strikes, e.turns = 0, 0
	}
	e.running, e.since, e.busyUntil, e.measured = false, now, 0, e.child+max(heap, 0)
	if e.cause == rotated {
		e.turns, e.probeAt = e.turns+1, now+calmTime
		return
	}
	e.strikes++
	growth := e.measured / 4      // it was still growing
	if e.contested >= taskBytes { // it may fit in a turn of its own
		growth = min(growth, e.contested-idleBytes)
	}
	e.measured, e.contested = e.measured+growth, 0
	e.notBefore, e.probeAt = now+backoff(e.strikes), now+turnTime+probeFactor*backoff(e.strikes)
}

func (q *queue) filter(keep func(*entry) bool) (list []*entry) {
	for _, e := range q.entries {
		if keep(e) {
			list = append(list, e)
		}
	}
	return list
}

func (q *queue) busy(now time.Duration) (count int64) {
	for _, e := range q.entries {
		if now < e.busyUntil {
			count++
		}
	}
	return count
}
