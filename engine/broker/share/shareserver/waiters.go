package shareserver

import (
	"context"
	"slices"
	"sync"

	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/replica"
)

// waiters is the queue of fetches that wait on a share-partition. An event wakes only the first,
// and a fetch that leaves wakes the next. So workers take turns, and a record does not wake all of
// them.
type waiters struct {
	mu      sync.Mutex // protects the fields; nothing else is locked while it is held
	queue   []*fetch
	watcher *replica.Waiter // nil if none is registered with the replica
}

func (w *waiters) join(f *fetch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(w.queue, f)
}

func (w *waiters) leave(f *fetch) {
	w.mu.Lock()
	w.queue = slices.DeleteFunc(w.queue, func(other *fetch) bool { return other == f })
	w.mu.Unlock()
	w.wake()
}

// wake wakes the fetches up to the first that takes any number of bytes. It does not block.
func (w *waiters) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.queue {
		if f.wake(); f.bytesMin <= 1 {
			return
		}
	}
}

// watch arranges for a wake-up when the replica differs from the given view.
func (w *waiters) watch(ctx context.Context, r kafkaserver.Replica, seen *replica.View) {
	w.mu.Lock()
	if w.watcher != nil {
		w.mu.Unlock()
		return
	}
	watcher := replica.NewWaiter(w.unwatch)
	w.watcher = watcher
	w.mu.Unlock()
	r.Await(ctx, seen, watcher)
}

// unwatch ends the watch on the replica, and wakes a fetch.
func (w *waiters) unwatch() {
	w.mu.Lock()
	if w.watcher != nil {
		w.watcher.Cancel()
		w.watcher = nil
	}
	w.mu.Unlock()
	w.wake()
}
