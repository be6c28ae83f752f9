package keyindex

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/storage/seglog"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// budget counts the memory that all indexes of a node use for one purpose.
type budget struct {
	limit int64
	used  atomic.Int64
}

// take reserves memory if that stays within the limit.
func (b *budget) take(bytes int64) bool {
	if b.used.Add(bytes) > b.limit {
		b.used.Add(-bytes)
		return false
	}
	return true
}

// Pool holds what the key indexes of a node share. Its methods may be called from any goroutine.
type Pool struct {
	limits  limits.KeyIndex
	runtime mailbox.Runtime
	log     *slog.Logger

	tables, heads, filters budget
	// building does the work that appends and queries may wait for, in short steps. merging does the
	// long work.
	building, merging lane

	rebuilds, failures, skipped, searches, written *observe.Counter

	mu      sync.Mutex // protects the fields below; Index.mu may be taken while it is held
	indexes []*Index   // the one that was served longest ago comes first
	removed []*files   // of indexes that were turned off

	working sync.RWMutex // held for reading by all background work, so that Close can wait for it
	closed  atomic.Bool
}

// NewPool returns an empty pool.
func NewPool(l limits.KeyIndex, runtime mailbox.Runtime, observer *observe.Observer) *Pool {
	m := observer.Metrics
	p := &Pool{
		limits: l, runtime: runtime, log: observer.Log,
		rebuilds: m.Counter("cairn_key_index_rebuilds_total"), failures: m.Counter("cairn_key_index_failures_total"),
		skipped: m.Counter("cairn_key_index_skipped_records_total"), searches: m.Counter("cairn_key_index_searches_total"),
		written: m.Counter("cairn_key_index_written_bytes_total"),
	}
	p.tables.limit, p.heads.limit, p.filters.limit = l.TableBytes, l.HeadBytes, l.FilterBytes
	p.building.pool, p.building.name, p.building.next = p, "build key index", p.nextBuild
	p.merging.pool, p.merging.name, p.merging.next = p, "merge key index", p.nextMerge
	m.Gauge("cairn_key_index_memory_bytes", func() float64 { return float64(p.Memory()) })
	return p
}

// Memory returns the bytes that the indexes keep in memory.
func (p *Pool) Memory() int64 {
	return p.tables.used.Load() + p.heads.used.Load() + p.filters.used.Load()
}

// Open returns the index of a log. It does no I/O: the files are loaded in the background.
func (p *Pool) Open(tp seglog.TopicPartition, topic seglog.ID, log Log) *Index {
	x := &Index{pool: p, tp: tp, topic: topic, end: log.View.StartOffset()}
	x.files.fs, x.files.cache, x.files.dir = log.View.Files()
	x.setLog(log)
	p.mu.Lock()
	p.indexes = append(p.indexes, x)
	p.mu.Unlock()
	p.building.kick()
	return x
}

// Close waits for the work in progress. The indexes must be closed first.
func (p *Pool) Close() {
	p.closed.Store(true)
	p.working.Lock()
	defer p.working.Unlock()
}

func (p *Pool) forget(x *Index, remove bool) {
	p.mu.Lock()
	p.indexes = slices.DeleteFunc(p.indexes, func(other *Index) bool { return other == x })
	if remove {
		p.removed = append(p.removed, &x.files)
	}
	p.mu.Unlock()
	p.building.kick() // other indexes may wait for its memory
}

func (p *Pool) now() time.Duration { return p.runtime.Clock().Now().Mono }

func (p *Pool) spawn(name string, work func()) {
	p.runtime.Spawn(name, func() {
		p.working.RLock()
		defer p.working.RUnlock()
		if !p.closed.Load() {
			work()
		}
	}, func() {})
}

// lane runs jobs one after another, for as long as there are any.
type lane struct {
	pool *Pool
	name string
	next func() (job func()) // nil if there is nothing to do
	// kicks counts the calls of kick that no search for a job has followed yet. The lane is running
	// if it is not 0.
	kicks atomic.Int64
}

// kick makes the lane look for a job.
func (l *lane) kick() {
	if l.kicks.Add(1) == 1 {
		l.pool.spawn(l.name, l.step)
	}
}

func (l *lane) step() {
	seen := l.kicks.Load()
	if job := l.next(); job != nil {
		job()
	} else if l.kicks.Add(-seen) == 0 {
		return
	}
	l.pool.spawn(l.name, l.step)
}

// step is the next piece of work for an index in the building lane. Greater steps are more urgent.
type step uint8

const (
	stepNone    step = iota
	stepFollow       // read the log, because there is enough for a run
	stepCatchUp      // read the log for a waiter
	stepLoad         // find the runs on disk
	stepFlush        // write a frozen table
	stepCleanUp      // remove files
)

func (x *Index) nextStep() step {
	switch {
	case len(x.garbage) > 0:
		return stepCleanUp
	case x.stalled == x.log.number || x.unavailable() != nil:
		return stepNone
	case !x.loaded:
		return stepLoad
	case len(x.tables) > 0 && x.tables[0].frozen && x.tables[0].to <= x.log.View.EndOffset():
		return stepFlush
	case x.end < x.log.View.EndOffset() && slices.ContainsFunc(x.waiters, func(w waiter) bool { return w.offset > x.end }):
		return stepCatchUp
	case x.end < x.log.Stable && x.fillsRun(x.unwritten(), x.log.Stable):
		return stepFollow
	}
	return stepNone
}

// unwritten returns the first offset that is neither in a run nor in a frozen table.
func (x *Index) unwritten() int64 {
	if t := x.lastOpen(); t != nil {
		return t.from
	}
	return x.end
}

// lastOpen returns the table that is not frozen, or nil.
func (x *Index) lastOpen() *table {
	if n := len(x.tables); n > 0 && !x.tables[n-1].frozen {
		return x.tables[n-1]
	}
	return nil
}

// nextBuild wakes the waiters that are satisfied, and returns the most urgent job.
func (p *Pool) nextBuild() func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.removed) > 0 { // before the index can be turned on and loaded again
		f := p.removed[0]
		p.removed = slices.Delete(p.removed, 0, 1)
		return f.removeAll
	}
	var largest *Index
	chosen, urgency, largestBytes, openBytes := -1, stepNone, int64(0), int64(0)
	for i, x := range p.indexes {
		x.mu.Lock()
		x.wakeSatisfied()
		if s := x.nextStep(); s > urgency {
			chosen, urgency = i, s
		}
		if t := x.lastOpen(); t != nil {
			if openBytes += t.bytes(); t.bytes() > largestBytes {
				largest, largestBytes = x, t.bytes()
			}
		}
		x.mu.Unlock()
	}
	if urgency < stepFlush && openBytes > p.tables.limit/2 {
		return largest.freeze
	}
	if chosen < 0 {
		return nil
	}
	x := p.indexes[chosen]
	if urgency != stepFollow { // rebuilds finish one by one, so that only one needs a table
		p.indexes = append(slices.Delete(p.indexes, chosen, chosen+1), x)
	}
	return x.build
}

func (x *Index) freeze() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if t := x.lastOpen(); t != nil {
		t.frozen = true
	}
}

// build carries out the index's next step.
func (x *Index) build() {
	x.mu.Lock()
	s, log, end, generation, garbage := x.nextStep(), x.log, x.end, x.generation, x.garbage
	capacity := x.pool.limits.RunRecords
	if t := x.lastOpen(); t != nil {
		capacity -= int64(len(t.entries))
	}
	var oldest *table
	if s == stepFlush {
		oldest = x.tables[0]
	}
	x.garbage = nil
	x.mu.Unlock()
	switch s {
	case stepCleanUp:
		for _, name := range garbage {
			x.files.remove(name)
		}
	case stepLoad:
		x.load(log, generation)
		x.pool.merging.kick()
	case stepFlush:
		x.flush(oldest, log)
		x.pool.merging.kick()
	case stepCatchUp:
		x.catchUp(log, generation, end, log.View.EndOffset(), int(capacity))
	case stepFollow:
		x.catchUp(log, generation, end, log.Stable, int(capacity))
	case stepNone:
	}
}

// nextMerge returns the next job of the merging lane.
func (p *Pool) nextMerge() func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, x := range p.indexes {
		x.mu.Lock()
		due := x.wantsMerge()
		x.mu.Unlock()
		if due {
			return x.reorganize
		}
	}
	return nil
}
