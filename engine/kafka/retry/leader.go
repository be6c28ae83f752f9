package retry

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/backoff"
)

// backoffMin and backoffMax bound the delay between the attempts of Until.
const (
	backoffMin = 2 * time.Millisecond
	backoffMax = 500 * time.Millisecond
)

// Temporary reports whether a request to a partition's leader can succeed if it is repeated. It adds
// timeouts and all of Kafka's retriable errors to Transient. For example, a new leader may not know a
// topic yet, so the caller must find out from the metadata whether the topic exists.
func Temporary(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) {
		return false
	}
	network, ok := errors.AsType[net.Error](err)
	return Transient(err) || kerr.IsRetriable(err) || (ok && network.Timeout()) ||
		strings.Contains(err.Error(), "the broker connection has died") // the client does not export this error
}

// Until calls attempt until it returns nil or an error that is not Temporary. Before each retry it
// calls giveUp with the error and the time since the first attempt, and returns the result if that is
// not nil.
func Until(ctx context.Context, attempt func() error, giveUp func(err error, elapsed time.Duration) error) error {
	began := time.Now()
	for pause := backoffMin; ; pause = min(2*pause, backoffMax) {
		err := attempt()
		if !Temporary(err) {
			return err
		}
		if ctx.Err() == nil {
			if err := giveUp(err, time.Since(began)); err != nil {
				return err
			}
			if backoff.Sleep(ctx, pause) {
				continue
			}
		}
		return fmt.Errorf("%w; the last error was: %w", context.Cause(ctx), err)
	}
}

// For returns a function that is like Until, and starts no retry after an attempt that ends outside
// the window.
func For(window time.Duration) func(ctx context.Context, attempt func() error) error {
	return func(ctx context.Context, attempt func() error) error {
		return Until(ctx, attempt, func(err error, elapsed time.Duration) error {
			if elapsed > window {
				return err
			}
			return nil
		})
	}
}
