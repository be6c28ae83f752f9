package governor

import (
	"context"
	"log/slog"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"cairn/platform/host"
	"cairn/platform/vfs"
)

const (
	// The interval between samples is the time in which the free memory could be used up at
	// growthPerSecond, within these bounds. Without a busy task, it is at least intervalIdle.
	growthPerSecond                        = 256 << 20
	intervalMin, intervalIdle, intervalMax = 20 * time.Millisecond, time.Second, 5 * time.Second
	// unlimited stands for an amount of memory that is not measured.
	unlimited = math.MaxInt64 / 4
)

// Machine measures memory. It is a host.Root, except in tests.
type Machine interface {
	Headroom() (free, limit int64)
	AnonymousBytes(pid int) int64
	OOMKills() host.OOMKills
}

// Config configures a Governor.
type Config struct {
	Machine Machine
	// Heap is nil if the node does not have the process to itself.
	Heap *Heap
	// FS and Dir locate the data directory.
	FS  vfs.FS
	Dir string
	Log *slog.Logger
}

// Governor admits the tasks of one node. It is safe for concurrent use. A nil Governor admits all.
type Governor struct {
	cfg       Config
	began     time.Time
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc
	changed   chan struct{} // holds a value if a sample is due
	running   sync.WaitGroup
	marker    markerFile
	exclusive chan struct{} // holds a value during a Lease.Exclusive

	mu sync.Mutex // protects the fields below and all leases; /proc is read while it is held
	queue
	leases   map[*entry]*Lease
	sampling bool // the goroutine runs
	latest   sample
	spare    int64 // what busy tasks divide among them
	// suspect had started last before the node was killed, and waits until suspectUntil.
	suspect      string
	suspectUntil time.Duration
	// counters is the last reading of the kernel's kills, at countedAt.
	counters  host.OOMKills
	countedAt time.Duration
	stops     int64
}

// Open returns a governor, which finds out whether the kernel has killed the node's last process.
func Open(cfg Config) *Governor {
	g := &Governor{cfg: cfg, began: time.Now(), changed: make(chan struct{}, 1), exclusive: make(chan struct{}, 1), leases: map[*entry]*Lease{}}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	if left, found := g.marker.open(cfg); found {
		if cfg.Machine.OOMKills().Since(left.Counters) {
			g.noteKills(0, left.Kills+1)
			g.suspect, g.suspectUntil = left.Last, suspectFactor*backoff(g.kills)
			cfg.Log.Warn("the kernel has killed this node for lack of memory; starting its tasks one at a time", "kills", g.kills, "interval", g.gap())
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		g.wake()
	}
	return g
}

// Close records that the node has stopped in order.
func (g *Governor) Close() {
	if g == nil {
		return
	}
	g.mu.Lock()
	g.cancel() // under the lock, so that wake starts no goroutine afterwards
	g.mu.Unlock()
	g.running.Wait()
	g.cfg.Heap.release()
	g.marker.close()
}

func (g *Governor) now() time.Duration { return time.Since(g.began) }

// wake asks for a sample. The caller holds the lock.
func (g *Governor) wake() {
	if !g.sampling && g.ctx.Err() == nil {
		g.sampling, g.counters, g.countedAt = true, g.cfg.Machine.OOMKills(), g.now()
		g.running.Go(g.run)
		return
	}
	select {
	case g.changed <- struct{}{}:
	default:
	}
}

func (g *Governor) run() {
	for pause := g.govern(); pause > 0; pause = g.govern() {
		select {
		case <-time.After(pause):
		case <-g.changed:
		case <-g.ctx.Done():
			return
		}
	}
}

// govern takes a sample and acts on it. It returns the time until the next one, or 0 if none is needed.
func (g *Governor) govern() time.Duration {
	s := g.measure()
	if stops, delays := g.effectOf(s); (stops || delays) && g.cfg.Heap.collect(stops) { // garbage must not stop or delay a task
		s = g.measure()
	}
	spare := g.cfg.Heap.confine(s.available() - 2*s.reserve()) // garbage leaves room for children and new tasks

	g.mu.Lock()
	defer g.mu.Unlock()
	g.latest, g.spare = s, min(s.available(), spare)
	for _, l := range g.leases {
		l.measureChildren()
	}
	now := g.now()
	start, stop := g.step(now, s)
	g.mark(now)
	for _, e := range start {
		g.leases[e].admit(now)
	}
	if stop != nil {
		g.leases[stop].interrupt()
	}
	if g.sampling = len(g.entries) > 0 || g.kills > 0; !g.sampling {
		g.cfg.Heap.release()
		return 0
	}
	return g.interval(now, stop != nil)
}

// measure takes a sample. It repeats the last one if /proc cannot be read, as without free descriptors.
func (g *Governor) measure() (s sample) {
	if s.free, s.limit = g.cfg.Machine.Headroom(); s.limit == 0 {
		g.mu.Lock()
		defer g.mu.Unlock()
		if s = g.latest; s.limit == 0 {
			return sample{free: unlimited}
		}
		s.free = max(s.free, s.reserve()) // an old sample stops no task
		return s
	}
	s.own = g.cfg.Machine.AnonymousBytes(os.Getpid())
	return s
}

// effectOf reports whether a sample would stop a task, and whether it would keep one waiting.
func (g *Governor) effectOf(s sample) (stops, delays bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.now()
	return g.victim(now, s) != nil, slices.ContainsFunc(g.entries, func(e *entry) bool { return !e.running && e.need(now) > s.available() })
}

func (g *Governor) interval(now time.Duration, stopping bool) time.Duration {
	least, most := intervalIdle, intervalMax
	for _, e := range g.entries {
		if !e.running {
			most = intervalIdle
		} else if stopping || now < e.busyUntil || e.reserved(now) > 0 || e.Kind == Request {
			least = intervalMin
		}
	}
	milliseconds := min(g.latest.available()/(growthPerSecond/1000), most.Milliseconds())
	return max(time.Duration(milliseconds)*time.Millisecond, least)
}

// mark updates the marker. Its counters follow the kills that the node survives, but a kill outside
// its cgroup does not make an idle node write.
func (g *Governor) mark(now time.Duration) {
	if now-g.countedAt >= intervalMax {
		g.countedAt = now
		if k := g.cfg.Machine.OOMKills(); k.Group > g.counters.Group || k.Machine > g.counters.Machine && g.busy(now) > 0 {
			g.counters = k
		}
	}
	if g.kills > 0 || slices.ContainsFunc(g.entries, func(e *entry) bool { return e.Kind != Request }) {
		g.marker.set(marker{Counters: g.counters, Kills: g.kills, Last: g.last})
	} else {
		g.marker.set(marker{})
	}
}

// Status describes the memory of a node.
type Status struct {
	// LimitBytes is the nearest limit, or 0 if it is unknown. AvailableBytes is what further tasks
	// may take.
	LimitBytes, AvailableBytes int64
	// Waiting counts the tasks that wait now, and Stops the tasks that were ever stopped.
	Waiting int
	Stops   int64
	// Kills counts the recent out-of-memory kills of the node and its children.
	Kills int
}

// Status measures the node's memory.
func (g *Governor) Status() Status {
	if g == nil {
		return Status{}
	}
	s := g.measure()
	g.mu.Lock()
	defer g.mu.Unlock()
	status := Status{LimitBytes: s.limit, Stops: g.stops, Kills: g.kills, Waiting: len(g.filter(func(e *entry) bool { return !e.running }))}
	if s.limit > 0 {
		status.AvailableBytes = max(g.unreserved(g.now(), s), 0)
	}
	return status
}
