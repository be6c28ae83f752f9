package governor

import (
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

const (
	// garbageMin is allowed even without free memory. With less, the collector would run all the time.
	garbageMin = 4 << 20
	// limitStep avoids small changes of the limit, each of which stops the world.
	limitStep = 1 << 20
	// collectAfterBytes must have been allocated for another forced collection to be worthwhile.
	collectAfterBytes = 2 << 20
)

// Heap lowers the Go runtime's soft memory limit to the memory that is really free. The zero value is
// ready to use, and a nil Heap does nothing. A process may have only one.
type Heap struct {
	// configured is the limit from the node's settings, and applied is the current one. Both are 0
	// until confine. Only the governor's goroutine uses them.
	configured, applied int64
	collectedAt         atomic.Int64 // heapUsage.allocated at the last forced collection
}

// heapUsage is the runtime's memory in bytes.
type heapUsage struct {
	// resident is what the soft limit counts. needed is the part of it that is neither garbage nor free.
	resident, needed int64
	allocated        int64 // since the start
}

func readHeap() heapUsage {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	resident, free, garbage := value(0)-value(1), value(2), value(3)-value(4)
	return heapUsage{resident: resident, needed: resident - free - garbage, allocated: value(5)}
}

// limit returns the soft limit with which the process grows by at most that much, if it can.
func (u heapUsage) limit(growth int64) int64 {
	return max(u.resident+growth, u.needed+max(garbageMin, u.needed/8)) / limitStep * limitStep
}

// confine limits the growth of the process, which may be negative. It returns what the configured
// limit leaves for buffers.
func (h *Heap) confine(growth int64) (spare int64) {
	if h == nil {
		return unlimited
	}
	if h.configured == 0 {
		h.configured = debug.SetMemoryLimit(-1)
		h.applied = h.configured
	}
	u := readHeap()
	h.apply(min(u.limit(growth), h.configured))
	return h.configured - u.needed
}

// release restores the configured limit.
func (h *Heap) release() {
	if h != nil {
		h.apply(h.configured)
	}
}

func (h *Heap) apply(limit int64) {
	if limit != h.applied {
		h.applied = limit
		debug.SetMemoryLimit(limit)
	}
}

// collect returns garbage to the kernel, and reports whether it has. Unless it is urgent, it waits for
// an amount of garbage that justifies the cost.
func (h *Heap) collect(urgent bool) bool {
	if h == nil {
		return false
	}
	u := readHeap()
	if !urgent && u.allocated-h.collectedAt.Load() < max(collectAfterBytes, u.needed/2) {
		return false
	}
	h.collectedAt.Store(u.allocated)
	debug.FreeOSMemory()
	return true
}
