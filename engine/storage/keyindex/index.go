package keyindex

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cairn/engine/storage/seglog"
)

// ErrUnavailable means that the index could not be read or written. A later attempt may succeed.
var ErrUnavailable = errors.New("the key index is unavailable")

// retryInterval is how long an index reports a failure before it tries again.
const retryInterval = 5 * time.Second

// failureMemory is how long Status reports a failure if nothing has made the index try again.
const failureMemory = 10 * time.Minute

// Log is a snapshot of a partition.
type Log struct {
	View seglog.View
	// Stable is the last stable offset: all records below it are committed, and their transactions
	// are decided.
	Stable int64

	number uint64 // counts the snapshots
}

// Index is the key index of one partition. Find, Verify and Status may be called from any goroutine.
// The other methods are for the goroutine that owns the log, and do no I/O.
type Index struct {
	pool  *Pool
	files files
	tp    seglog.TopicPartition
	topic seglog.ID

	mu     sync.Mutex // protects the fields below; no I/O is done while it is held
	log    Log
	loaded bool
	losses []loss // set by load
	// runs and then tables cover consecutive offsets, from the log start offset or below up to end.
	// The slice of runs is copied on write. All tables but the last are frozen.
	runs   []*run
	tables []*table
	end    int64
	// generation changes when entries are discarded. Work that began before is then void.
	generation uint64
	heads      heads
	// resolved holds what the runs say about the keys of waiting appends. It is valid until a table
	// is dropped, which changes resolvedIn.
	resolved   map[Key]head
	resolvedIn uint64
	waiters    []waiter
	garbage    []string // files to remove

	stalled    uint64 // the number of a snapshot with which no progress is possible
	failure    error  // why the latest attempt to extend the index failed
	retryAt    time.Duration
	mergeDue   bool // the runs have changed since a merge was last considered
	mergeAfter time.Duration
	cleaned    int64 // the log's compacted offset when the runs were last compared with the log
}

// waiter waits until the index reaches an offset, or fails.
type waiter struct {
	offset int64
	adds   bool // it also needs memory for new entries
	wake   func()
}

// Publish tells the index that the log has grown, or that its start or its stable offset has moved.
func (x *Index) Publish(log Log) {
	x.mu.Lock()
	before := x.log.View.StartOffset()
	x.setLog(log)
	work := len(x.waiters) > 0 || x.nextStep() != stepNone || x.pool.tables.used.Load() > x.pool.tables.limit/2
	if start := log.View.StartOffset(); start != before {
		x.expire(start)
		work = true
	}
	merge := x.wantsMerge()
	x.mu.Unlock()
	if work {
		x.pool.building.kick()
	}
	if merge {
		x.pool.merging.kick()
	}
}

func (x *Index) setLog(log Log) {
	log.number = x.log.number + 1
	x.log = log
}

// Rewind tells the index that the log was truncated or reset, or that records which were passed to
// Add could not be written. It must be called before the log grows again.
func (x *Index) Rewind(log Log) {
	x.mu.Lock()
	x.setLog(log)
	x.discardFrom(log.View.EndOffset())
	x.expire(log.View.StartOffset())
	x.wakeAll()
	x.mu.Unlock()
	x.pool.building.kick()
}

// Rest releases the memory that only speeds up appends.
func (x *Index) Rest() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.heads.reset(&x.pool.heads)
}

// Resign releases the memory that only a leader needs.
func (x *Index) Resign() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.heads.reset(&x.pool.heads)
	for _, r := range x.runs {
		x.unloadFilter(r)
	}
}

// Close ends all work on the index. It must be called before the log is closed or deleted. If remove
// is true, the files are removed in the background.
func (x *Index) Close(remove bool) {
	x.files.close()
	x.mu.Lock()
	x.discardFrom(0)
	x.heads.reset(&x.pool.heads)
	x.wakeAll()
	x.mu.Unlock()
	x.pool.forget(x, remove)
}

// discardFrom discards the runs and tables that have offsets at or beyond the given one.
func (x *Index) discardFrom(offset int64) {
	x.generation++
	x.heads.reset(&x.pool.heads)
	if i := slices.IndexFunc(x.tables, func(t *table) bool { return t.to > offset }); i >= 0 {
		x.dropTables(i, len(x.tables))
	}
	if i := slices.IndexFunc(x.runs, func(r *run) bool { return r.to > offset }); i >= 0 {
		x.replaceRuns(i, len(x.runs), nil)
	}
	x.resolved, x.resolvedIn = nil, x.resolvedIn+1
	switch x.end = x.log.View.StartOffset(); {
	case len(x.tables) > 0:
		x.end = x.tables[len(x.tables)-1].to
	case len(x.runs) > 0:
		x.end = x.runs[len(x.runs)-1].to
	}
}

// expire discards the runs and tables that lie below the log start offset.
func (x *Index) expire(start int64) {
	x.heads.reset(&x.pool.heads) // a key may have lost its last record
	for len(x.runs) > 0 && x.runs[0].to <= start {
		x.replaceRuns(0, 1, nil)
	}
	for len(x.tables) > 0 && x.tables[0].to <= start {
		x.dropTables(0, 1)
	}
	x.end = max(x.end, start)
}

func (x *Index) dropTables(from, to int) {
	for _, t := range x.tables[from:to] {
		x.pool.tables.used.Add(-t.bytes())
	}
	x.tables = slices.Delete(x.tables, from, to)
	x.resolved, x.resolvedIn = nil, x.resolvedIn+1
}

func (x *Index) replaceRuns(from, to int, with []*run) {
	for _, r := range x.runs[from:to] {
		x.unloadFilter(r)
		x.garbage = append(x.garbage, r.name)
	}
	x.runs = slices.Concat(x.runs[:from], with, x.runs[to:])
}

// openTable returns the table that takes the next entries, with room for n more. The caller must
// then call extended.
func (x *Index) openTable(n int) *table {
	runRecords := int(x.pool.limits.RunRecords)
	last := len(x.tables) - 1
	if last < 0 || x.tables[last].frozen || len(x.tables[last].entries)+n > runRecords {
		if last >= 0 {
			x.tables[last].frozen = true
		}
		x.tables = append(x.tables, &table{from: x.end, to: x.end})
	}
	t := x.tables[len(x.tables)-1]
	before := t.bytes()
	t.reserve(n, runRecords)
	x.pool.tables.used.Add(t.bytes() - before)
	return t
}

// extended moves the end of the index and of its open table.
func (x *Index) extended(t *table, end, logBytes int64) {
	x.end, t.to, t.logBytes = end, end, t.logBytes+logBytes
	t.frozen = x.fillsRun(t.from, end)
}

// fillsRun reports whether a range of offsets is large enough for a run.
func (x *Index) fillsRun(from, to int64) bool {
	v, l := &x.log.View, &x.pool.limits
	recordBytes := v.Size() / max(v.EndOffset()-v.FirstOffset(), 1)
	return to-from >= l.RunRecords || (to-from)*recordBytes >= l.RunLogBytes
}

// isStale reports whether an error only means that the snapshot was out of date. The work is then
// repeated with the next snapshot.
func (x *Index) isStale(err error, log Log) bool {
	if !errors.Is(err, seglog.ErrOutOfRange) && !x.files.closed.Load() {
		return false
	}
	x.stalled = log.number
	return true
}

func (x *Index) fail(err error) {
	if x.failure == nil {
		x.pool.log.Warn("cannot update the key index; will retry", "topic", x.tp.Topic, "partition", x.tp.Partition, "error", err)
	}
	x.pool.failures.Inc()
	x.failure, x.retryAt = err, x.pool.now()+retryInterval
}

// unavailable returns an error if the index is closed, or has failed recently.
func (x *Index) unavailable() error {
	switch {
	case x.files.closed.Load():
		return seglog.ErrClosed
	case x.failure != nil && x.pool.now() < x.retryAt:
		return fmt.Errorf("%w: %w", ErrUnavailable, x.failure)
	}
	return nil
}

// readFailed handles an error from reading a run, and reports whether the read should be repeated.
// A corrupt run is discarded, and with it all later entries.
func (x *Index) readFailed(r *run, err error) (repeat bool) {
	x.mu.Lock()
	defer x.pool.building.kick()
	defer x.mu.Unlock()
	if !slices.Contains(x.runs, r) {
		return true // merged or discarded meanwhile
	}
	if !errors.Is(err, errCorrupt) {
		return false
	}
	x.pool.log.Warn("rebuilding a corrupt key index from the log", "file", r.name, "from_offset", r.from, "cause", err)
	x.pool.rebuilds.Inc()
	x.discardFrom(r.from)
	return true
}

// satisfies reports whether a waiter need not wait.
func (x *Index) satisfies(w waiter) bool {
	return x.loaded && x.end >= w.offset && (!w.adds || x.pool.tables.used.Load() < x.pool.tables.limit)
}

func (x *Index) wakeAll() {
	for _, w := range x.waiters {
		w.wake()
	}
	x.waiters = nil
}

// wakeSatisfied wakes the waiters that need not wait any longer.
func (x *Index) wakeSatisfied() {
	if len(x.waiters) > 0 && x.unavailable() != nil {
		x.wakeAll()
	}
	x.waiters = slices.DeleteFunc(x.waiters, func(w waiter) bool {
		done := x.satisfies(w)
		if done {
			w.wake()
		}
		return done
	})
}

// Status describes an index.
type Status struct {
	// Behind is the number of committed offsets that are not indexed yet, if they are more than a
	// follower normally leaves. Otherwise it is 0.
	Behind int64
	// Err is the error of the latest attempt to extend the index, or nil.
	Err error
}

// Status returns the state of the index.
func (x *Index) Status() Status {
	x.mu.Lock()
	defer x.mu.Unlock()
	var s Status
	if x.pool.now() < x.retryAt+failureMemory {
		s.Err = x.failure
	}
	if behind := x.log.Stable - x.end; x.loaded && behind > 4*x.pool.limits.RunRecords {
		s.Behind = behind
	}
	return s
}
