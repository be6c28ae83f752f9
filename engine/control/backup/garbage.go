package backup

import (
	"time"

	"cairn/platform/heap"
)

// settleInterval is how often a restore checks for unused memory.
const settleInterval = 200 * time.Millisecond

// limitGarbage returns unused memory to the operating system until stop is called. The node that
// receives a backup holds several megabytes of buffers. On top of those, the garbage collector would
// let at least 16 MiB of garbage accumulate. heap.Settle collects only if enough memory is unused.
func limitGarbage() (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for {
			select {
			case <-time.After(settleInterval):
				heap.Settle()
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}
