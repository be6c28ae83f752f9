package metastore

import (
	"context"
	"errors"
	"sync"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/kafka/retry"
)

// Gate holds HTTP requests back during an election, so that they do not fail for lack of a leader. Once
// an outage has lasted for retry.Window, requests pass at once, and report it.
type Gate struct {
	status func() ensemble.Status

	mu      sync.Mutex // protects the fields below
	since   time.Time  // when a request first found the current outage; zero if there is none
	applied uint64     // the last applied entry at that time; another value means another outage
}

// NewGate returns a gate for the ensemble whose status the function returns.
func NewGate(status func() ensemble.Status) *Gate { return &Gate{status: status} }

type gateKey struct{}

// Admit waits for the end of an election. With the returned context, Store.Write also repeats a write
// that a later election has kept from being proposed.
func (g *Gate) Admit(ctx context.Context) context.Context {
	retry.While(ctx, g.electing)
	return context.WithValue(ctx, gateKey{}, g)
}

// electing reports whether the node has recently lost its leader.
func (g *Gate) electing() bool {
	s := g.status()
	g.mu.Lock()
	defer g.mu.Unlock()
	if (s.Serving && s.Leader != 0) || s.Failed != nil {
		g.since = time.Time{}
		return false
	}
	if g.since.IsZero() || s.Applied != g.applied {
		g.since, g.applied = time.Now(), s.Applied
	}
	return time.Since(g.since) < retry.Window
}

// refused reports whether a write was not proposed for lack of a leader, so that it is safe to repeat.
func refused(err error) bool {
	return (errors.Is(err, ensemble.ErrNoQuorum) || errors.Is(err, ensemble.ErrNotLeader)) && !errors.Is(err, ensemble.ErrUncertain)
}

// outlastElection calls write, and repeats it while it is refused during an election, if a Gate has
// admitted the context.
func outlastElection(ctx context.Context, write func() error) (err error) {
	g, _ := ctx.Value(gateKey{}).(*Gate)
	if g == nil {
		return write()
	}
	retry.While(ctx, func() bool {
		err = write()
		return refused(err) && g.electing()
	})
	return err
}

// AwaitController is like Await, for an idempotent request to the Kafka controller. It repeats the
// request during an election.
func AwaitController[T any](ctx context.Context, start func(done func(T, error))) (value T, _ error) {
	err := retry.Do(ctx, func() error {
		values := make(chan T, 1)
		err := Await(func(done func(error)) {
			start(func(v T, err error) {
				values <- v
				done(err)
			})
		})
		if err == nil {
			value = <-values
		}
		return err
	})
	return value, err
}

// ReconfigureOnce is like Reconfigure, but outlasts an election or another reconfiguration. After an
// attempt with an unknown outcome, it checks the configuration before it tries again.
func (s *Store) ReconfigureOnce(ctx context.Context, request jute.ReconfigRequest) (err error) {
	uncertain := false
	retry.While(ctx, func() bool {
		if uncertain && s.reconfigured(ctx, request) {
			err = nil
			return false
		}
		err = outlastElection(ctx, func() error { return s.Reconfigure(request) })
		uncertain = uncertain || errors.Is(err, ensemble.ErrUncertain)
		return errors.Is(err, ensemble.ErrUncertain) || errors.Is(err, ensemble.ErrNotLeader) || errors.Is(err, ErrReconfigInProgress)
	})
	return err
}

// reconfigured reports whether the current configuration is the one that the request asks for.
func (s *Store) reconfigured(ctx context.Context, request jute.ReconfigRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, retry.Window)
	defer cancel()
	if s.Sync(ctx) != nil {
		return false
	}
	c, err := s.Servers()
	if err != nil {
		return false
	}
	request.CurConfigID = -1
	next, _, err := c.Change(&request)
	return err == nil && next.Lines() == c.Lines()
}
