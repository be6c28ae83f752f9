// Package backoff paces the retries and polls of the node and its commands, with waits that end
// with their context. It starts no goroutine.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Delay returns the delay after the given number of earlier retries. It doubles from 100 ms to
// 30 s, and is shortened at random by up to a quarter, so that sites do not reconnect together.
func Delay(retries int) time.Duration {
	d := min(100*time.Millisecond<<min(max(retries, 0), 9), 30*time.Second)
	return d - rand.N(d/4)
}

// Sleep waits for the duration, and returns false if the context ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Await starts an asynchronous operation, which calls done once, and waits for its result. It
// returns the context's cause if that ends first.
func Await(ctx context.Context, start func(done func(error))) error {
	result := make(chan error, 1)
	start(func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
