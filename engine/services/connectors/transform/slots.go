package transform

import (
	"context"
	"fmt"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/host"
)

// This file shares a node's limited resources so that other users cannot lock out the admins.

// pool limits concurrent requests. Its last slot is reserved for admins.
type pool struct{ all, users chan struct{} }

func newPool(size int) pool { return pool{make(chan struct{}, size), make(chan struct{}, size-1)} }

// acquire waits for a slot. The error is host.ErrBusy if none becomes free in time.
func (p pool) acquire(ctx context.Context, c *Caller) (release func(), err error) {
	if c.Admin {
		return func() { <-p.all }, take(ctx, p.all)
	}
	if err := take(ctx, p.users); err != nil {
		return nil, err
	}
	if err := take(ctx, p.all); err != nil {
		<-p.users
		return nil, err
	}
	return func() { <-p.all; <-p.users }, nil
}

func take(ctx context.Context, slots chan struct{}) error {
	timeout := time.NewTimer(2 * limits.ServiceWaitMax)
	defer timeout.Stop()
	select {
	case slots <- struct{}{}:
		return nil
	case <-timeout.C:
		return host.ErrBusy
	case <-ctx.Done():
		return ctx.Err()
	}
}

// slot describes a running task.
type slot struct {
	admin bool        // its creator is an admin
	fail  func(error) // ends the task
}

// enter counts a task as running until leave is called. On a full node, an admin's task preempts that
// of another user, which then retries like any failed task.
func (n *Node) enter(s *status, own slot) (leave func(), err error) {
	entered, preempted := n.occupy(s, own)
	full := fmt.Errorf("this node already runs %d transforms, as many as its memory allows: pause one, or raise the setting memory", n.limits.RunningMax)
	if !entered {
		return nil, full
	}
	if preempted.fail != nil {
		preempted.fail(full)
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.running, s)
	}, nil
}

// full implements task.Type.Full.
func (n *Node) full() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.running) >= n.limits.RunningMax
}

func (n *Node) occupy(s *status, own slot) (entered bool, preempted slot) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other, held := range n.running {
		if own.admin && !held.admin && len(n.running) >= n.limits.RunningMax {
			preempted = held
			delete(n.running, other)
		}
	}
	if len(n.running) >= n.limits.RunningMax {
		return false, slot{}
	}
	if n.running == nil {
		n.running = map[*status]slot{}
	}
	n.running[s] = own
	return true, preempted
}
