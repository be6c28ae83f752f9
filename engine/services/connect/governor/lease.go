package governor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// requestWait is how long a Request waits for memory.
const requestWait = 5 * time.Second

// ErrShort means that a task has ended, or could not start, for lack of memory.
var ErrShort = errors.New("this node is short of memory")

// Lease is a task's place in the queue. Its methods may be called on nil, which sets no limits.
type Lease struct {
	g        *Governor
	admitted chan struct{} // holds a value if the task may start

	// The governor's lock protects the fields below.
	entry    entry
	stop     context.CancelCauseFunc // of the current Run
	children map[int]func(error)     // by process ID; see Watch
	ownAtEnd int64                   // the node's memory when the task was told to stop
}

// Join adds a task to the queue, until Close.
func (g *Governor) Join(t Task) *Lease {
	if g == nil {
		return nil
	}
	l := &Lease{g: g, admitted: make(chan struct{}, 1), entry: entry{Task: t, since: g.now()}, children: map[int]func(error){}}
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.Name != "" && t.Name == g.suspect {
		l.entry.notBefore, g.suspect = g.suspectUntil, ""
	}
	g.entries, g.leases[&l.entry] = append(g.entries, &l.entry), l
	g.wake()
	return l
}

// Close removes the task from the queue.
func (l *Lease) Close() {
	if l == nil {
		return
	}
	g := l.g
	g.mu.Lock()
	defer g.mu.Unlock()
	g.entries = slices.DeleteFunc(g.entries, func(e *entry) bool { return e == &l.entry })
	delete(g.leases, &l.entry)
	g.wake()
}

// Run waits until the task is admitted, and returns the result of f. If the task must stop, f's
// context ends and the error wraps ErrShort. f may also return ErrShort itself. The task is then back
// in the queue, and Run may be called again.
func (l *Lease) Run(ctx context.Context, f func(context.Context) error) error {
	if l == nil {
		return f(ctx)
	}
	var timeout <-chan time.Time
	if l.entry.Kind == Request {
		timeout = time.After(requestWait)
	}
	select {
	case <-l.admitted:
	case <-timeout:
		return fmt.Errorf("%w: try again later, or pause a connector or a transform", ErrShort)
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	l.g.mu.Lock()
	if l.stop = stop; l.entry.cause != none {
		stop(ErrShort)
	}
	l.g.mu.Unlock()
	if err := f(ctx); !errors.Is(err, ErrShort) && !errors.Is(context.Cause(ctx), ErrShort) {
		return err
	}
	l.requeue()
	return ErrShort
}

// admit lets Run begin. The caller holds the lock.
func (l *Lease) admit(now time.Duration) {
	if l.ownAtEnd = 0; l.entry.ChildBytes > 0 {
		l.entry.busyUntil = now + busyTime // it loads its state
	}
	l.admitted <- struct{}{} // Run has taken the previous value before the task was queued again
}

// interrupt tells the task to stop. The caller holds the lock.
func (l *Lease) interrupt() {
	l.ownAtEnd = l.g.latest.own
	for _, stop := range l.children {
		if stop != nil && l.entry.cause == evicted {
			stop(ErrShort)
			return
		}
	}
	if l.stop != nil {
		l.stop(ErrShort)
	}
}

// requeue measures what the task has released, and makes it wait for that much.
func (l *Lease) requeue() {
	g := l.g
	g.cfg.Heap.collect(true)
	s := g.measure()
	g.mu.Lock()
	defer g.mu.Unlock()
	l.entry.cause = max(l.entry.cause, evicted)
	l.entry.requeue(g.now(), l.ownAtEnd-s.own)
	l.stop, g.latest = nil, s
	g.stops++
	g.wake()
}

// Waiting says why the task waits for memory, or returns "" if it does not. need is the memory that it
// waits for, or 0 if it only waits for its time.
func (l *Lease) Waiting() (why string, need int64) {
	if l == nil {
		return "", 0
	}
	g, e := l.g, &l.entry
	g.mu.Lock()
	defer g.mu.Unlock()
	now, s := g.now(), g.latest
	before := [...]string{
		evicted: "it was stopped before memory ran out; ", killed: "the kernel has killed its child process for lack of memory; ",
		rotated: "it takes turns with other tasks; ",
	}[e.cause]
	switch need = e.need(now); {
	case e.running:
	case s.limit > 0 && need > s.available():
		return fmt.Sprintf("%sit needs at least %d MiB of memory, and %d of the node's %d MiB are available",
			before, (need+1<<20-1)>>20, max(s.available(), 0)>>20, s.limit>>20), need
	case g.kills > 0:
		return fmt.Sprintf("%safter an out-of-memory kill, tasks start one at a time, at least %v apart", before, g.gap()), 0
	case now < e.notBefore:
		return fmt.Sprintf("%sit starts again in %v", before, (e.notBefore - now + time.Second).Truncate(time.Second)), 0
	case e.cause != none || now-e.since > requestWait:
		return before + "other tasks get the free memory first", need
	}
	return "", 0
}

// Watch counts a child process towards the task until forget is called. If stop is not nil, a shortage
// calls it instead of ending the task. It must make the child end without blocking. The task then
// either returns ErrShort or calls Continue.
//
// Pass true to forget if a signal has ended the child. It reports whether the kernel has sent that
// for lack of memory.
func (l *Lease) Watch(pid int, stop func(error)) (forget func(signaled bool) (outOfMemory bool)) {
	if l == nil {
		return func(bool) bool { return false }
	}
	g := l.g
	before := g.cfg.Machine.OOMKills()
	g.mu.Lock()
	defer g.mu.Unlock()
	l.children[pid] = stop
	return func(signaled bool) bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		if delete(l.children, pid); signaled {
			if after := g.cfg.Machine.OOMKills(); after.Since(before) {
				l.entry.cause, g.counters = killed, after
				g.noteKills(g.now(), g.kills+1)
				g.wake()
				return true
			}
		}
		return false
	}
}

// measureChildren keeps the last size of a child that has died. The caller holds the lock.
func (l *Lease) measureChildren() {
	var sum int64
	for pid := range l.children {
		sum += l.g.cfg.Machine.AnonymousBytes(pid)
	}
	if e := &l.entry; e.cause == none && (sum > 0 || len(l.children) == 0) {
		if sum > e.child+idleBytes {
			e.busyUntil = l.g.now() + busyTime
		}
		e.child = sum
	}
}

// Continue admits the replacement of a running task's child, or returns ErrShort.
func (l *Lease) Continue() error {
	if l == nil {
		return nil
	}
	available := l.Available(true)
	g, e := l.g, &l.entry
	g.mu.Lock()
	defer g.mu.Unlock()
	if available < e.ChildBytes || e.cause == rotated {
		return ErrShort
	}
	e.cause, l.ownAtEnd = none, 0
	return nil
}
