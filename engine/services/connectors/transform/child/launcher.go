package child

import (
	"context"
	"errors"
	"iter"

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

// Lazy is Serve for a request that may not need its child. It is used by one goroutine.
type Lazy struct {
	next func() (*Process, bool)
	stop func()
	// err is the request's error until Serve has returned, and then that of Serve.
	err error
}

// Lazy returns a child that has not started yet. The caller must close it.
func (l Launcher) Lazy(ctx context.Context) *Lazy {
	z := &Lazy{}
	z.next, z.stop = iter.Pull(func(yield func(*Process) bool) {
		z.err = l.Serve(ctx, func(p *Process) error {
			yield(p)
			return z.err
		})
	})
	return z
}

// Start starts the child. Call it at most once.
func (z *Lazy) Start() (*Process, error) {
	p, _ := z.next()
	return p, z.err
}

// Close ends the child, if it has started. It takes the error of the request, and returns that of Serve.
func (z *Lazy) Close(err error) error {
	z.err = err
	z.stop()
	return z.err
}

// IsShortage reports whether a child was refused, stopped or killed because the node lacks memory.
func IsShortage(err error) bool { return errors.Is(err, governor.ErrShort) }
