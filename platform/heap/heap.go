package heap

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// Bounds of GOGC:
//
//   - percentMin is the lower bound. The cost of a collection grows with the live heap, so with a
//     lower value a large heap of small objects would be marked too often.
//   - percentBuilding is the lower bound during startup, while the node loads its data. Loading
//     needs extra memory for the data being read, and happens only once, so more frequent
//     collections are acceptable.
//   - percentMax is the upper bound, and the runtime's default. It is exceeded only for a tiny live
//     heap, which may accumulate garbageMin bytes of garbage.
const (
	percentMin      = 20
	percentBuilding = 10
	percentMax      = 100
)

// garbageMin is the number of bytes of garbage allowed even for a tiny live heap, unless the limit
// passed to Keep is lower. Without this minimum, a server with 4 MiB of live data would collect ten
// times a second under load, which costs a tenth of its CPU time.
const garbageMin = 16 << 20

// A process that allocates slowly does not need all of garbageMin. It gets what it allocates in
// collectEvery, but at least garbageLeast.
const (
	collectEvery = 2 * time.Second
	garbageLeast = 4 << 20
)

// allocatedMetric is the total of all allocations so far, in bytes.
const allocatedMetric = "/gc/heap/allocs:bytes"

// liveMetric is the size of the live heap after the last collection, in bytes.
const liveMetric = "/gc/heap/live:bytes"

// Keeper adjusts GOGC after each garbage collection until it is stopped.
type Keeper struct {
	garbageMax uint64
	// percent is the current GOGC, and the next two fields are from the last collection. They need no
	// lock: Keep sets them first, and afterwards only the finalizer goroutine accesses them.
	percent   int
	allocated uint64
	at        time.Time

	stopped   atomic.Bool
	built     atomic.Bool
	tight     atomic.Bool
	rest      *time.Timer // idle timer: fires when no collection has run for restAfter
	restAfter time.Duration
	// settled is true if the idle timer has forced the next collection. That collection must not
	// restart the timer, or an idle process would keep collecting.
	settled atomic.Bool
}

// idle is true from the Keeper's idle timer until the next collection.
var idle atomic.Bool

// restAfter is the time without a collection after which the process counts as idle. An idle
// process allocates less than garbageMin in that time.
const restAfter = 30 * time.Second

// periodicMin is just below the two minutes after which the runtime forces a collection.
const periodicMin = 115 * time.Second

// Keep starts adjusting GOGC so that garbage stays below about garbageMax bytes or a fifth of the
// live heap, whichever is greater. Both bounds are halved until Keeper.Built signals the end of
// startup. A small heap may accumulate a few megabytes of garbage. Because GOGC is process-wide,
// only one Keeper may run at a time.
//
// After 30 seconds without a collection, the Keeper returns unused heap and the mapped pages of the
// executable to the operating system. While the process stays idle, it does so again after each
// periodic collection.
func Keep(garbageMax uint64) *Keeper { return keep(garbageMax, restAfter) }

func keep(garbageMax uint64, restAfter time.Duration) *Keeper {
	k := &Keeper{garbageMax: garbageMax, restAfter: restAfter}
	k.rest = time.AfterFunc(math.MaxInt64, k.atRest) // collected starts it, once k.rest is set
	k.collected()
	return k
}

// atRest returns memory to the operating system. The idle timer calls it when no collection has run
// for restAfter.
func (k *Keeper) atRest() {
	if k.stopped.Load() {
		return
	}
	idle.Store(true)
	k.settled.Store(true)
	if !settle(restMin) {
		k.settled.Store(false)
	}
	ReleaseIfIdle()
}

// ReleaseIfIdle unmaps the pages of the executable if the Keeper considers the process idle. Call it
// after a periodic task that runs much code. Such a task can map 15 MB in a millisecond, because each
// page fault maps 64 KiB.
func ReleaseIfIdle() {
	if idle.Load() {
		_ = releaseProgram() // on failure the pages just stay mapped
	}
}

// Built is called when startup has finished loading data, so the live heap will grow only slowly
// from now on. It does nothing on a nil Keeper.
func (k *Keeper) Built() {
	if k != nil {
		k.built.Store(true)
	}
}

// tightPart is the factor by which the allowed garbage shrinks under memory pressure.
const tightPart = 4

// Tight sets whether the machine is under memory pressure. Under pressure only a quarter of the
// usual garbage is allowed, and each call returns unused memory to the operating system. Tight does
// nothing on a nil Keeper.
func (k *Keeper) Tight(is bool) {
	if k == nil {
		return
	}
	k.tight.Store(is)
	if is {
		Settle() // if Settle does not force a collection, GOGC changes after the next regular collection
	}
}

// Stop stops the Keeper and leaves GOGC at its current value.
func (k *Keeper) Stop() {
	k.stopped.Store(true)
	k.rest.Stop()
	idle.Store(false)
}

// sentinel is an unreachable object whose finalizer signals that a collection has run.
type sentinel struct{ keeper *Keeper }

// collected adjusts GOGC to the live heap, and arranges to be called after the next collection.
func (k *Keeper) collected() {
	if k.stopped.Load() {
		return
	}
	garbageMax, least := k.garbageMax, percentMin
	if !k.built.Load() {
		garbageMax, least = garbageMax/2, percentBuilding
	}
	allocated, now := read(allocatedMetric), time.Now()
	most, rest := garbageFor(allocated-k.allocated, now.Sub(k.at)), k.restFor(now)
	k.allocated, k.at = allocated, now
	if k.tight.Load() {
		garbageMax, most = garbageMax/tightPart, most/tightPart
	}
	if percent := percentFor(live(), garbageMax, most, least); percent != k.percent {
		k.percent = percent
		debug.SetGCPercent(percent)
	}
	if !k.settled.CompareAndSwap(true, false) {
		idle.Store(false)
		k.rest.Reset(rest)
	}
	runtime.SetFinalizer(&sentinel{k}, func(s *sentinel) { s.keeper.collected() })
}

// restFor returns the delay of the idle timer after a collection. The runtime's periodic collection
// does not end an idle period, but maps much of the executable, which is therefore released at once.
func (k *Keeper) restFor(now time.Time) time.Duration {
	if idle.Load() && now.Sub(k.at) >= periodicMin {
		return 0
	}
	return k.restAfter
}

// garbageFor returns the garbage that a tiny heap may accumulate, given the bytes allocated between
// the last two collections.
func garbageFor(allocated uint64, elapsed time.Duration) uint64 {
	needed := float64(allocated) * float64(collectEvery) / float64(max(elapsed, 1))
	return uint64(min(max(needed, garbageLeast), garbageMin))
}

// percentFor returns the GOGC that limits garbage to garbageMax bytes, given the size of the live
// heap. The third argument is the number of bytes of garbage that even a tiny heap may accumulate,
// and the fourth is the lowest GOGC to return.
func percentFor(live, garbageMax, small uint64, least int) int {
	if live == 0 {
		return percentMax
	}
	percent := max(percentMax, 100*small/live)
	return max(int(min(100*garbageMax/live, percent)), least)
}

func live() uint64 { return read(liveMetric) }

func read(metric string) uint64 {
	sample := []metrics.Sample{{Name: metric}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return 0 // the runtime lacks the metric, so the default GOGC applies
	}
	return sample[0].Value.Uint64()
}

// settleMin is the minimum number of unused bytes for which Settle forces a collection.
const settleMin = 4 << 20

// restMin replaces settleMin when the process is idle. A collection is then rare and delays nothing,
// whereas callers of Settle may call it several times a second under load.
const restMin = 1 << 20

// Settle forces a collection and returns unused memory to the operating system, if enough memory is
// unused. It reports whether it did. It is useful after startup, which leaves much garbage whose
// memory the runtime would otherwise keep for a long time.
//
// The unused memory must exceed both settleMin and a quarter of the live heap, because the cost of
// a collection grows with the live heap.
func Settle() bool { return settle(settleMin) }

func settle(unusedMin uint64) bool {
	live := live()
	if inUse() <= live+max(unusedMin, live/4) {
		return false
	}
	debug.FreeOSMemory()
	return true
}

// inUse returns the bytes that the heap has obtained from the operating system, used or not.
func inUse() uint64 {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	var sum uint64
	for i := range samples {
		if samples[i].Value.Kind() == metrics.KindUint64 {
			sum += samples[i].Value.Uint64()
		}
	}
	return sum
}
