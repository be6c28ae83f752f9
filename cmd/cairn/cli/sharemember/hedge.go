package sharemember

import (
	"context"
	"time"
)

const (
	// hedgeDelay is how long an attempt may take before the next one starts.
	hedgeDelay = 2 * time.Second
	// hedgesMax allows for a hung node that is both a known broker and a bootstrap server.
	hedgesMax = 3
)

// hedge returns the first result of a request that any broker can serve. The client sends each
// attempt to another broker, so a hung one costs hedgeDelay instead of the request's timeout. Late
// attempts are not canceled, because that would close connections that other requests use.
func hedge[T any](ctx context.Context, attempt func() (T, error)) (zero T, _ error) {
	type result struct {
		value T
		err   error
	}
	results := make(chan result, hedgesMax)
	for started := 1; ; started++ {
		go func() {
			value, err := attempt()
			results <- result{value, err}
		}()
		var next <-chan time.Time
		if started < hedgesMax {
			next = time.After(hedgeDelay)
		}
		select {
		case r := <-results:
			return r.value, r.err
		case <-ctx.Done():
			return zero, ctx.Err()
		case <-next:
		}
	}
}
