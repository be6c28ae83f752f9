package kafkaserver

import (
	"context"
	"sync"

	"cairn/engine/broker/replica"
)

// followed is the extra state of a follower's fetch session, which lets a request poll only the
// partitions that have changed. A node follows thousands of partitions in one session and most are
// idle, so the cost of a request must not depend on the idle ones.
//
// Each partition of the session is in one of three states:
//
//   - noted: queued for the next poll;
//   - held: in use by the in-flight request;
//   - idle: a watcher on its replica queues it when the replica changes.
//
// A held partition is also marked as noted if it has changed since the request last polled it.
type followed struct {
	// mu protects the fields below and the follower fields of sessionPartition. No other lock is
	// taken while it is held.
	mu     sync.Mutex
	noted  []*sessionPartition // partitions queued for the next poll, except those in use by the request
	urgent bool                // since the last poll, a partition has had a change that must wake the request
	wake   func()              // wakes the parked request; nil if there is none
	over   bool                // the session has ended
}

// note queues a partition for the next poll. If urgent is set, it also wakes the parked request.
func (f *followed) note(c *sessionPartition, urgent bool) {
	f.mu.Lock()
	if f.over || c.gone {
		f.mu.Unlock()
		return
	}
	if !c.noted {
		if c.noted = true; !c.held {
			f.noted = append(f.noted, c)
		}
	}
	var wake func()
	if urgent {
		f.urgent = true
		wake, f.wake = f.wake, nil
	}
	f.mu.Unlock()
	if wake != nil {
		wake()
	}
}

// take hands the queued partitions to the in-flight request, by calling the callback for each. The
// request then polls them together with the partitions that it already holds.
func (f *followed) take(held []fetchPart, each func(*sessionPartition)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.urgent, f.wake = false, nil
	for i := range held {
		held[i].cached.noted = false
	}
	for i, c := range f.noted {
		f.noted[i] = nil
		if c.noted = false; c.gone {
			continue
		}
		c.held = true
		each(c)
	}
	if f.noted = f.noted[:0]; cap(f.noted) > fetchKeepMax {
		// release the large slice from the session's first request, which queued every partition
		f.noted = nil
	}
}

// park registers the wake function, to be called when a partition has an urgent change. If there
// has been such a change since the last poll, it calls the function immediately.
func (f *followed) park(wake func()) {
	f.mu.Lock()
	now := f.urgent
	if !now {
		f.wake = wake
	}
	f.mu.Unlock()
	if now {
		wake()
	}
}

// unpark removes the wake function that park registered.
func (f *followed) unpark() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wake = nil
}

// watch arranges for a partition to be queued for polling when its replica's state changes from the
// given snapshot.
func (f *followed) watch(ctx context.Context, c *sessionPartition, r Replica, seen *replica.View) {
	f.mu.Lock()
	if c.watcher != nil || c.gone || f.over {
		f.mu.Unlock()
		return
	}
	var w *replica.Waiter
	w = replica.NewFollowerWatcher(func() {
		f.mu.Lock()
		if c.watcher == w {
			c.watcher = nil
		}
		f.mu.Unlock()
		f.note(c, true)
	}, func() { f.note(c, false) })
	c.watcher = w
	f.mu.Unlock()
	r.Await(ctx, seen, w)
}

// giveBack releases the partitions that a request was polling. Partitions that are unchanged and
// fully replicated become idle until their replica changes. The others are queued for the next
// request.
func (f *followed) giveBack(parts []fetchPart, upToDate func(*fetchPart) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// partitions that returned records go last, so that none starves
	for _, served := range []bool{false, true} {
		for i := range parts {
			p := &parts[i]
			c := p.cached
			if p.length() > 0 != served || !c.held {
				continue
			}
			c.held = false
			if !c.gone && !f.over && (c.noted || c.watcher == nil || !upToDate(p)) {
				c.noted = true
				f.noted = append(f.noted, c)
			}
		}
	}
}

// forget stops watching a partition that was removed from the session.
func (f *followed) forget(c *sessionPartition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c.gone = true
	f.unwatch(c)
}

// end stops watching all partitions of a session.
func (f *followed) end(s *fetchSession) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.over, f.noted, f.wake = true, nil, nil
	for e := s.order.Front(); e != nil; e = e.Next() {
		f.unwatch(e.Value.(*sessionPartition))
	}
}

func (f *followed) unwatch(c *sessionPartition) {
	if c.watcher != nil {
		c.watcher.Cancel()
		c.watcher = nil
	}
}
