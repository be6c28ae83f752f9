package mailbox

import (
	"context"
	"errors"
	"sync"
	"time"

	"cairn/platform/clock"
)

// Errors returned by Send and Put.
var (
	// ErrFull means that the mailbox is at capacity. The sender should back off or reject its own
	// caller's request.
	ErrFull = errors.New("mailbox full")
	// ErrClosed means that the mailbox has been closed.
	ErrClosed = errors.New("mailbox closed")
)

// Owner is an actor: the only code that accesses some mutable state. Step is never called
// concurrently.
type Owner[M any] interface {
	// Step processes a batch of queued messages in order. The batch is valid only during the call.
	//
	// Step returns the monotonic time at which it must be called again even if no message arrives,
	// or zero if it needs no timer. If that time is in the past, Step is called again immediately,
	// with any messages that have arrived meanwhile.
	Step(now clock.Now, batch []M) (wake time.Duration)
}

// Runtime runs actors (see Owner). Production uses Threads, and tests use Scheduler.
type Runtime interface {
	// Clock returns the clock that supplies the time passed to Step.
	Clock() clock.Clock
	// Spawn runs blocking work outside any actor's Step. Afterwards it calls the second callback,
	// which must do nothing but post a message. The caller must bound the amount of work in
	// progress.
	Spawn(name string, work func(), then func())

	drive(t task) driver
}

// task is the interface through which a runtime runs a mailbox.
type task interface {
	name() string
	// step calls the actor's Step once with the queued messages. It reports whether messages
	// remain, when the actor's timer is due, and whether the mailbox is closed and empty.
	step(now clock.Now) (more bool, wake time.Duration, done bool)
}

// driver is the interface through which a mailbox calls its runtime.
type driver interface {
	// wakeUp signals that a message has arrived or that the mailbox was closed.
	wakeUp()
	// join waits until the closed mailbox has processed its last message.
	join()
	// waits reports whether this runtime lets Put block while the mailbox is full.
	waits() bool
}

// stepMessagesMax is the maximum batch size of one Step, so that a flood of messages cannot starve
// timers.
const stepMessagesMax = 1024

// Mailbox is the bounded message queue of one actor (an Owner).
type Mailbox[M any] struct {
	label    string
	owner    Owner[M]
	capacity int
	putMax   int // Put blocks while this many messages are queued
	driver   driver

	mu     sync.Mutex // protects the fields below; nothing is called while it is held
	queue  []M
	spare  []M
	space  chan struct{} // closed when a step frees space; nil if no Put is waiting
	closed bool
}

// New returns a mailbox that holds at most the given number of messages. The actor's Step is not
// called before the first message or the first call of Wake, so the caller has time to store the
// returned mailbox.
func New[M any](rt Runtime, name string, capacity int, owner Owner[M]) *Mailbox[M] {
	m := &Mailbox[M]{label: name, owner: owner, capacity: max(capacity, 1)}
	m.putMax = m.capacity - m.capacity/8
	m.driver = rt.drive(m)
	return m
}

// Wake schedules a call of Step without a message, so that the actor can set its timer.
func (m *Mailbox[M]) Wake() { m.driver.wakeUp() }

// Send queues a message, or returns ErrFull or ErrClosed. It never blocks.
func (m *Mailbox[M]) Send(msg M) error { return m.sendBelow(m.capacity, msg) }

// sendBelow queues a message if fewer than limit messages are queued.
func (m *Mailbox[M]) sendBelow(limit int, msg M) error {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return ErrClosed
	}
	if len(m.queue) >= limit {
		m.mu.Unlock()
		return ErrFull
	}
	m.push(msg)
	return nil
}

// Post queues the result of an operation that the receiving actor itself started. Post ignores the
// mailbox's capacity, because the actor bounds the number of operations that it starts. After Close
// the message is dropped.
func (m *Mailbox[M]) Post(msg M) {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return
	}
	m.push(msg)
}

// push appends a message and releases mu. Only the first message of a batch needs to wake the
// actor, because the runtime remembers the wake-up until the actor runs.
func (m *Mailbox[M]) push(msg M) {
	first := len(m.queue) == 0
	m.queue = append(m.queue, msg)
	m.mu.Unlock()
	if first {
		m.driver.wakeUp()
	}
}

// Put queues a message, blocking while the mailbox is full. It is meant for goroutines that serve a
// connection. An actor must never call Put, because actors that block on each other can deadlock.
// Under the test Scheduler, Put does not block and may return ErrFull.
//
// Put leaves an eighth of the capacity to Send. Otherwise one busy connection could keep the
// mailbox full, and the messages of actors, which cannot wait, would be rejected.
func (m *Mailbox[M]) Put(ctx context.Context, msg M) error {
	if !m.driver.waits() {
		return m.Send(msg)
	}
	for {
		err := m.sendBelow(m.putMax, msg)
		if !errors.Is(err, ErrFull) {
			return err
		}
		m.mu.Lock()
		if len(m.queue) < m.putMax || m.closed {
			m.mu.Unlock()
			continue
		}
		if m.space == nil {
			m.space = make(chan struct{})
		}
		space := m.space
		m.mu.Unlock()
		select {
		case <-space:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Len returns the number of queued messages.
func (m *Mailbox[M]) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.queue)
}

// Close rejects further messages and waits until the actor has processed the queued messages. Close
// must not be called from that actor's own Step. It may be called more than once.
func (m *Mailbox[M]) Close() {
	m.mu.Lock()
	m.closed = true
	if m.space != nil {
		close(m.space)
		m.space = nil
	}
	m.mu.Unlock()
	m.driver.wakeUp()
	m.driver.join()
}

func (m *Mailbox[M]) name() string { return m.label }

func (m *Mailbox[M]) step(now clock.Now) (more bool, wake time.Duration, done bool) {
	m.mu.Lock()
	batch := m.queue
	var rest []M
	if len(batch) > stepMessagesMax {
		batch, rest = batch[:stepMessagesMax:stepMessagesMax], batch[stepMessagesMax:]
	}
	m.queue = append(m.spare[:0], rest...)
	m.spare = nil
	if m.space != nil && len(m.queue) < m.putMax {
		close(m.space)
		m.space = nil
	}
	closed := m.closed
	m.mu.Unlock()

	if len(batch) > 0 || !closed {
		wake = m.owner.Step(now, batch)
	}

	clear(batch)
	m.mu.Lock()
	defer m.mu.Unlock()
	if cap(batch) <= 4*stepMessagesMax { // reuse the buffer, unless a burst of messages made it large
		m.spare = batch[:0]
	}
	more = len(m.queue) > 0
	return more, wake, closed && !more
}
