package host

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

// holder identifies a client for the purpose of sharing slots.
type holder struct {
	user    string
	address netip.Addr
}

// slots is a semaphore of which one holder cannot take the last slot, so that a single busy client
// does not lock out all others.
type slots struct {
	max int

	mu      sync.Mutex // protects the fields below; no other lock is taken while it is held
	used    int
	held    map[holder]int
	changed chan struct{} // closed and replaced when a slot is released
}

func newSlots(n int) *slots {
	return &slots{max: n, held: map[holder]int{}, changed: make(chan struct{})}
}

// take waits for a slot, and returns the function that releases it. It returns ErrBusy after wait.
func (s *slots) take(ctx context.Context, h holder, wait time.Duration) (release func(), err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, wait, ErrBusy)
	defer cancel()
	for {
		changed := s.tryTake(h, 0)
		if changed == nil {
			return func() { s.release(h) }, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// takeSpare returns ErrBusy at once, unless the holder could take two further slots afterwards.
func (s *slots) takeSpare(h holder) (release func(), err error) {
	if s.tryTake(h, 2) != nil {
		return nil, ErrBusy
	}
	return func() { s.release(h) }, nil
}

// tryTake takes a slot and returns nil, or returns a channel that tells when to try again. It leaves
// the given number of slots available to the holder.
func (s *slots) tryTake(h holder, left int) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used+left >= s.max || s.held[h]+left >= max(s.max-1, 1) {
		return s.changed
	}
	s.used++
	s.held[h]++
	return nil
}

func (s *slots) release(h holder) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used--
	if s.held[h]--; s.held[h] == 0 {
		delete(s.held, h)
	}
	close(s.changed)
	s.changed = make(chan struct{})
}
