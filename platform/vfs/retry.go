package vfs

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The pause between two attempts doubles from the first to the second.
	retryPauseMin = time.Millisecond
	retryPauseMax = 200 * time.Millisecond
	// shortageShown is how long a shortage is reported after its last error. It spans the intervals
	// at which callers retry after ErrNoSpace.
	shortageShown = 15 * time.Second
	// stopGrace is how long a stopping process still waits. Closing its listeners frees descriptors.
	stopGrace = 5 * time.Second
)

// retrier repeats the operations that lack a descriptor or kernel memory, and records all shortages.
type retrier struct {
	ctx        context.Context
	log        *slog.Logger
	syncFailed atomic.Bool

	mu      sync.Mutex // protects the fields below; nothing is called while it is held
	errors  uint64
	latest  map[Resource]time.Time
	stopped time.Time // when an operation first saw that ctx had ended
}

// WithRetries returns a file system whose operations wait while the process lacks descriptors or
// kernel memory, until shortly after ctx ends. To callers, such a shortage is a slow disk. The
// alternative is that each of them can undo and resume its work after any system call.
//
// A sync is never repeated. Neither is Map, because a 32-bit address space can be too small for good.
func WithRetries(ctx context.Context, inner FS, log *slog.Logger) FS {
	return &retryFS{inner, &retrier{ctx: ctx, log: log, latest: map[Resource]time.Time{}}}
}

// Retry runs an operation that bypasses fsys, such as that of a library, with the retries of fsys.
// The operation must be safe to repeat.
func Retry(fsys FS, op func() error) error {
	if r := retrierOf(fsys); r != nil {
		return r.do(op)
	}
	return op()
}

// Shortages returns what the operations of a file system from WithRetries have recently lacked, and
// the number of all such errors.
func Shortages(fsys FS) (recent []Resource, errors uint64) {
	r := retrierOf(fsys)
	if r == nil {
		return nil, 0
	}
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.latest, func(_ Resource, at time.Time) bool { return now.Sub(at) >= shortageShown })
	return slices.Sorted(maps.Keys(r.latest)), r.errors
}

// Awaited returns a recent shortage for whose end operations wait, or "".
func Awaited(fsys FS) Resource {
	recent, _ := Shortages(fsys)
	if i := slices.IndexFunc(recent, Resource.awaited); i >= 0 {
		return recent[i]
	}
	return ""
}

// Recoverable reports whether the files may be opened again after err has stopped their owner. That is
// so if err is a shortage, and no sync of this file system from WithRetries has ever failed. The
// page cache then holds exactly what a killed process would have left.
func Recoverable(fsys FS, err error) bool {
	r := retrierOf(fsys)
	return r != nil && Lacked(err) != "" && !r.syncFailed.Load()
}

// retrierOf looks through the wrappers of this package.
func retrierOf(fsys FS) *retrier {
	switch f := fsys.(type) {
	case *retryFS:
		return f.retrier
	case *trackedFS:
		return retrierOf(f.fs)
	case *faultyFS:
		return retrierOf(f.inner)
	}
	return nil
}

func (r *retrier) do(op func() error) error {
	for pause := retryPauseMin; ; pause = min(2*pause, retryPauseMax) {
		err := op()
		lacked := Lacked(err)
		if lacked == Space && outOfInodes(err) {
			lacked, err = Inodes, fmt.Errorf("%w: %w", err, errNoInodes)
		}
		if lacked == "" || !r.record(lacked, err) {
			return err
		}
		time.Sleep(pause)
	}
}

// record notes a shortage, and reports whether the operation waits for its end.
func (r *retrier) record(lacked Resource, err error) (wait bool) {
	now, stopping := time.Now(), r.ctx.Err() != nil
	r.mu.Lock()
	began := now.Sub(r.latest[lacked]) >= shortageShown
	r.errors++
	r.latest[lacked] = now
	if stopping && r.stopped.IsZero() {
		r.stopped = now
	}
	wait = lacked.awaited() && (!stopping || now.Sub(r.stopped) < stopGrace)
	r.mu.Unlock()
	if began && wait {
		r.log.Warn("disk operations wait for a resource", "resource", string(lacked), "error", err)
	}
	return wait
}

// synced records the result of a sync.
func (r *retrier) synced(err error) error {
	if err != nil {
		r.syncFailed.Store(true)
	}
	return err
}

func retried[T any](r *retrier, op func() (T, error)) (result T, err error) {
	err = r.do(func() (err error) {
		result, err = op()
		return err
	})
	return result, err
}
