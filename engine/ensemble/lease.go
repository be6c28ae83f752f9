package ensemble

import (
	"slices"
	"sync"
	"time"
)

// leaseTime is how long a lease outlasts Ensemble.Serving. Kafka and MQTT clients have no session that
// could expire meanwhile, so they stay through a slow election.
const leaseTime = 5 * time.Second

// lease is a node's right to serve what other nodes could take over. It ends by a timer of its own,
// because a node that is cut off gets no message, and its raft loop may wait for the disk.
type lease struct {
	mu      sync.Mutex // protects the fields below, and is held while changed runs
	held    bool
	renewed uint64 // counts the calls of renew
	changed func(held bool)
}

// HasLease reports whether this node has served within the last few seconds. A sole voter keeps its
// lease once it has served.
func (e *Ensemble) HasLease() bool {
	e.lease.mu.Lock()
	defer e.lease.mu.Unlock()
	return e.lease.held
}

// OnLease sets the function that is called when HasLease changes, and at once if a lease has
// expired already. It must not block.
func (e *Ensemble) OnLease(changed func(held bool)) {
	e.lease.mu.Lock()
	defer e.lease.mu.Unlock()
	e.lease.changed = changed
	if !e.lease.held && e.lease.renewed > 0 {
		changed(false)
	}
}

// beginServing and endServing change Ensemble.Serving.
func (e *Ensemble) beginServing() {
	e.lease.renew()
	e.serving.Store(true)
}

func (e *Ensemble) endServing() (served bool) {
	l := &e.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	served = e.serving.Swap(false)
	if served && !slices.Equal(e.status.Load().Voters, []uint64{e.cfg.NodeID}) {
		renewed := l.renewed
		time.AfterFunc(e.extend(leaseTime), func() { l.expire(renewed) })
	}
	return served
}

func (l *lease) renew() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewed++
	l.set(true)
}

func (l *lease) expire(renewed uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.renewed == renewed {
		l.set(false)
	}
}

func (l *lease) set(held bool) {
	if held != l.held && l.changed != nil {
		l.changed(held)
	}
	l.held = held
}
