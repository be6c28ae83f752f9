package governor

import (
	"context"
	"sync"
	"time"
)

const (
	// Ample is the share with which every task runs at full speed.
	Ample = 16 << 20
	// shareMin lets every task make progress.
	shareMin = 1 << 20
	// exclusiveMax ends the turn of a task that is blocked.
	exclusiveMax = time.Second
)

// Share marks the task as busy, and returns its part of the free memory: between 1 MiB and Ample. A
// task calls it before each round of work, and sizes its buffers by the result.
func (l *Lease) Share() int {
	if l == nil {
		return Ample
	}
	g := l.g
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.now()
	if g.busy(now) == 0 {
		g.wake()
	}
	l.entry.busyUntil = now + busyTime
	return int(min(max(g.spare/g.busy(now), shareMin), Ample))
}

// Available returns the memory that the node's tasks can still take: at the last sample, or now if
// fresh.
func (l *Lease) Available(fresh bool) int64 {
	switch {
	case l == nil:
		return unlimited
	case fresh:
		return l.g.measure().available()
	}
	l.g.mu.Lock()
	defer l.g.mu.Unlock()
	return l.g.latest.available()
}

// Exclusive waits until no other task is between Exclusive and done, or until the context ends. It is
// for short computations that need much memory, and protects no data: a turn expires after a second.
func (l *Lease) Exclusive(ctx context.Context) (done func()) {
	if l == nil {
		return func() {}
	}
	select {
	case l.g.exclusive <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	release := sync.OnceFunc(func() { <-l.g.exclusive })
	expiry := time.AfterFunc(exclusiveMax, release)
	return func() {
		expiry.Stop()
		release()
	}
}
