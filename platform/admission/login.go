package admission

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"time"

	"cairn/platform/sockio"
)

var (
	errAbandoned = errors.New("the client disconnected while its login was queued")
	errStalled   = errors.New("the client did not complete its login, and other clients were waiting")
)

// Login is one connection's access to a Budget. Its methods may be called from any goroutine.
type Login struct {
	queue   *Queue
	conn    net.Conn
	protect func(bool)
	wake    chan struct{} // gets one value each time that entry stops being queued
	working sync.Mutex    // held during Do and Handshake; acquired before the budget's mu

	entry entry
	err   error // why the login gets no more turns
}

// Login returns the login of an accepted connection. The caller must close it.
//
// While a login waits or is in progress, the queue's limits apply to it, and the listener should not
// evict it. protect, if not nil, is called with true when that begins, and with false if it ends
// without success.
func (q *Queue) Login(c net.Conn, protect func(bool)) *Login {
	if q == nil {
		return nil
	}
	if protect == nil {
		protect = func(bool) {}
	}
	l := &Login{queue: q, conn: c, protect: protect, wake: make(chan struct{}, 1)}
	l.entry = entry{line: &q.line, login: l, gone: func() bool { return sockio.Disconnected(c) }}
	if from, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		l.entry.from = from.AddrPort().Addr().Unmap()
	}
	return l
}

type loginKey struct{}

// NewContext returns a context that carries l.
func NewContext(ctx context.Context, l *Login) context.Context {
	return context.WithValue(ctx, loginKey{}, l)
}

// FromContext returns the Login that ctx carries, or nil.
func FromContext(ctx context.Context) *Login {
	l, _ := ctx.Value(loginKey{}).(*Login)
	return l
}

// Do waits for a turn, and calls work, which checks credentials and must not wait for the network.
// After an error, work has not been called, and the connection is closed. The client is not told that
// its login has failed, because most clients would not retry.
func (l *Login) Do(work func()) error {
	if l != nil {
		l.working.Lock()
		defer l.working.Unlock()
		if err := l.acquire(); err != nil {
			return err
		}
		defer l.Release()
	}
	work()
	return nil
}

// Postpone calls wait, which blocks until the server can serve logins. Meanwhile the login counts as
// waiting. It must precede Do and Handshake.
func (l *Login) Postpone(wait func()) {
	if l != nil {
		l.protect(true)
		defer l.protect(false)
		l.update(func(*schedule, time.Duration) { l.queue.addWaiting(1) })
		defer l.update(func(*schedule, time.Duration) { l.queue.addWaiting(-1) })
	}
	wait()
}

// Release ends the current turn early. Work calls it before it blocks.
func (l *Login) Release() {
	l.update(func(s *schedule, now time.Duration) {
		if took := s.release(&l.entry, now); took > 0 {
			l.queue.budget.turns.Observe(took.Seconds())
		}
	})
}

// Succeed ends a login in progress. If the client authenticates again, it comes before new logins.
func (l *Login) Succeed() {
	l.update(func(_ *schedule, now time.Duration) { l.queue.line.succeed(&l.entry, now) })
}

// Fail ends a login whose credentials were wrong. For a while, logins from other addresses come first.
func (l *Login) Fail() { l.fail(reasonCredentials) }

func (l *Login) fail(reason string) {
	l.update(func(s *schedule, now time.Duration) {
		l.countFailure(reason, now)
		s.suspect(l.entry.from, now)
		l.queue.line.reset(&l.entry)
	})
	l.End()
}

// End ends a login in progress whose client stays unauthenticated.
func (l *Login) End() {
	if l == nil {
		return
	}
	l.update(func(*schedule, time.Duration) {
		if l.entry.stage == inProgress {
			l.queue.line.reset(&l.entry)
		}
	})
	l.protect(false)
}

// Close frees the login's resources. If the budget has closed the connection, it returns the reason.
func (l *Login) Close() (reason error) {
	l.update(func(s *schedule, _ time.Duration) {
		if l.err == nil {
			l.err = net.ErrClosed
		} else if !errors.Is(l.err, net.ErrClosed) {
			reason = l.err
		}
		if l.entry.queued {
			s.cancel(&l.entry)
			l.wake <- struct{}{}
		}
		l.queue.line.reset(&l.entry)
	})
	return reason
}

func (l *Login) update(change func(s *schedule, now time.Duration)) {
	if l != nil {
		b := l.queue.budget
		b.update(func(now time.Duration) { change(&b.schedule, now) })
	}
}

// acquire waits for a turn. If it fails, it closes the connection.
func (l *Login) acquire() (err error) {
	l.protect(true)
	var isNew bool
	l.update(func(s *schedule, now time.Duration) {
		if err = l.err; err != nil {
			return
		}
		if isNew = l.entry.stage == unstarted; isNew {
			l.queue.addWaiting(1)
		}
		s.request(&l.entry, now)
	})
	if err == nil {
		l.await()
		l.update(func(_ *schedule, now time.Duration) {
			if err = l.err; isNew {
				l.queue.addWaiting(-1)
				l.queue.budget.observeWait(now-l.entry.queuedAt, now)
			}
		})
	}
	if err != nil {
		_ = l.conn.Close() // there is nothing to flush
		l.Release()
	}
	return err
}

// await blocks while the entry is queued.
func (l *Login) await() {
	select {
	case <-l.wake:
		return
	default:
	}
	select {
	case <-l.wake:
		// The runtime runs a goroutine that was just woken before all others, so a chain of logins
		// would overtake the rest of the node.
		runtime.Gosched()
	case <-l.queue.ctx.Done():
		_ = l.Close() // acquire reports the reason
		<-l.wake
	}
}
