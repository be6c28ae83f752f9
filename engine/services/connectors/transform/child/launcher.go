package child

import (
	"context"
	"errors"

	"cairn/engine/services/connect/governor"
)

// Launcher runs children within a node's free memory.
type Launcher struct {
	// Memory admits the children that serve requests. It may be nil.
	Memory *governor.Governor
	// Bytes is the memory that one child may allocate.
	Bytes int64
}

// Run calls f with a child that counts towards a task's lease. stop is for governor.Lease.Watch.
func (l Launcher) Run(ctx context.Context, lease *governor.Lease, stop func(error), f func(*Process) error) (err error) {
	p, err := Start(ctx, l.Bytes, lease.Available(false) < 2*l.Bytes)
	if err != nil {
		return err
	}
	forget := lease.Watch(p.PID(), stop)
	defer func() {
		if p.Close(); forget(p.killed) {
			err = governor.ErrShort
		}
	}()
	return f(p)
}

// Serve calls f with a child for one request, as soon as there is memory for it.
func (l Launcher) Serve(ctx context.Context, f func(*Process) error) error {
	lease := l.Memory.Join(governor.Task{Kind: governor.Request, ChildBytes: StartBytes})
	defer lease.Close()
	return lease.Run(ctx, func(ctx context.Context) error { return l.Run(ctx, lease, nil, f) })
}

// IsShortage reports whether a child was refused, stopped or killed because the node lacks memory.
func IsShortage(err error) bool { return errors.Is(err, governor.ErrShort) }
