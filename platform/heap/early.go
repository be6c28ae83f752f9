package heap

import (
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	// earlyGarbage is the garbage that Early tolerates.
	earlyGarbage = 3 << 20
	// earlyLiveMax is the live heap up to which collections are cheap, and garbageMin is a large part
	// of the process's memory.
	earlyLiveMax = 24 << 20
	// earlyInterval bounds the cost of early collections when other work also produces garbage.
	earlyInterval = 500 * time.Millisecond
)

// Early collects garbage before the Keeper would. It is for long background work that allocates
// slowly, and would otherwise grow a small process by all the garbage that the Keeper allows. The zero
// value is ready to use. It is not safe for concurrent use.
type Early struct{ last time.Time }

// Collect runs a collection if one is due, and reports whether it did.
func (e *Early) Collect() bool {
	if time.Since(e.last) < earlyInterval {
		return false
	}
	objects := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(objects)
	if live := live(); live > earlyLiveMax || objects[0].Value.Kind() != metrics.KindUint64 || objects[0].Value.Uint64() < live+earlyGarbage {
		return false
	}
	runtime.GC()
	e.last = time.Now()
	return true
}
