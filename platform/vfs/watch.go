package vfs

import (
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// runningMax limits the concurrent operations in one watched directory. Each blocks a thread for
	// as long as the disk hangs, so further operations wait as goroutines.
	runningMax = 128
	// lastUsageAfter is the age of an unfinished operation from which Usage returns its last result.
	lastUsageAfter = 500 * time.Millisecond
)

// Watch measures the age of the oldest unfinished operation in each of several directory trees. It
// reads no clock: operations age only by calls of Advance. So an operation costs two uncontended
// locks, and time in which the process did not run need not count.
type Watch struct {
	dirs   []*watchedDir
	wake   func()
	awake  atomic.Bool // wake was called since the last Advance
	writes atomic.Uint64
}

type watchedDir struct {
	watch *Watch
	path  string
	// opening keeps opens that wait for a descriptor from taking all of runningMax. They would block
	// the operations that free one.
	opening chan struct{}

	mu      sync.Mutex // protects the fields below and the cohorts; never held during I/O
	freed   sync.Cond  // signalled when an operation ends
	running int
	current *cohort   // the operations begun since the last Advance; nil if there were none
	older   []*cohort // oldest first; at most runningMax
	usage   map[string]Usage
	hung    chan struct{} // closed and replaced by each Advance that finds the directory hanging
}

// cohort counts the unfinished operations that began between the same two calls of Advance.
type cohort struct {
	dir     *watchedDir
	running int
	age     time.Duration
}

// NewWatch returns a Watch of the given directories. It calls wake, which must not block, at the
// first operation, and again at the first one after each Advance.
func NewWatch(dirs []string, wake func()) *Watch {
	w := &Watch{wake: wake}
	for _, dir := range dirs {
		d := &watchedDir{watch: w, path: path.Clean(dir), opening: make(chan struct{}, runningMax/2), usage: map[string]Usage{}}
		d.freed.L, d.hung = &d.mu, make(chan struct{})
		w.dirs = append(w.dirs, d)
	}
	return w
}

// Advance ages the operations that were already unfinished at the previous call. It returns the
// highest age in each directory, in the order of NewWatch, and whether no operation is unfinished.
func (w *Watch) Advance(elapsed time.Duration) (ages []time.Duration, idle bool) {
	w.awake.Store(false) // first, so that an operation which the loop misses calls wake
	ages, idle = make([]time.Duration, len(w.dirs)), true
	for i, d := range w.dirs {
		d.mu.Lock()
		for _, c := range d.older {
			c.age += elapsed
		}
		if d.current != nil {
			d.older, d.current = append(d.older, d.current), nil
		}
		d.older = slices.DeleteFunc(d.older, func(c *cohort) bool { return c.running == 0 })
		if len(d.older) > 0 {
			ages[i], idle = d.older[0].age, false
		}
		if d.hangs() {
			close(d.hung)
			d.hung = make(chan struct{})
		}
		d.mu.Unlock()
	}
	return ages, idle
}

// hangs reports whether an operation has reached lastUsageAfter. The caller holds the lock.
func (d *watchedDir) hangs() bool {
	return slices.ContainsFunc(d.older, func(c *cohort) bool { return c.running > 0 && c.age >= lastUsageAfter })
}

// dirOf returns the innermost watched directory that contains name, or nil.
func (w *Watch) dirOf(name string) (found *watchedDir) {
	name = path.Clean(name)
	for _, d := range w.dirs {
		if d.contains(name) && (found == nil || len(d.path) > len(found.path)) {
			found = d
		}
	}
	return found
}

func (d *watchedDir) contains(name string) bool {
	if d.path == "." {
		return !path.IsAbs(name)
	}
	rest, ok := strings.CutPrefix(name, d.path)
	return ok && (rest == "" || rest[0] == '/' || d.path == "/")
}

// Pending is an unfinished operation. The zero value is an operation that is not watched.
type Pending struct{ cohort *cohort }

// Begin registers I/O on the named file that bypasses fs, such as a library's. It has no effect
// unless fs is from Watch.Wrap. The caller must not use fs before it calls End.
func Begin(fs FS, name string) Pending {
	if w, ok := fs.(*trackedFS); ok {
		return w.begin(name)
	}
	return Pending{}
}

// BeginOn is like Begin, for a system call on a file's descriptor.
func BeginOn(d Descriptor) Pending {
	if windowed := windowedOf(d); windowed != nil {
		d = windowed.Descriptor
	}
	if f, ok := d.(*trackedDescriptor); ok {
		return f.dir.begin()
	}
	return Pending{}
}

// Writes counts the writes and flushes of files in the watched directories. It returns 0 unless fs is
// from Watch.Wrap.
func Writes(fs FS) uint64 {
	if w, ok := fs.(*trackedFS); ok {
		return w.watch.writes.Load()
	}
	return 0
}

// countWrite adds to Writes. The receiver may be nil.
func (d *watchedDir) countWrite() {
	if d != nil {
		d.watch.writes.Add(1)
	}
}

// begin registers an operation. The receiver may be nil.
func (d *watchedDir) begin() Pending {
	if d == nil {
		return Pending{}
	}
	d.mu.Lock()
	for d.running == runningMax {
		d.freed.Wait()
	}
	if d.current == nil {
		d.current = &cohort{dir: d}
	}
	c := d.current
	c.running++
	d.running++
	d.mu.Unlock()
	if w := d.watch; !w.awake.Load() && !w.awake.Swap(true) {
		w.wake()
	}
	return Pending{c}
}

// End must be called once, when the operation has returned.
func (p Pending) End() {
	if c := p.cohort; c != nil {
		c.dir.mu.Lock()
		c.running--
		c.dir.running--
		c.dir.mu.Unlock()
		c.dir.freed.Signal()
	}
}
