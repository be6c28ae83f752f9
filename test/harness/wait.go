package harness

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Timeout is how long a test waits for a command or a state. It only ends a test that hangs, and is
// far above what a busy machine needs.
const Timeout = 2 * time.Minute

// The interval between two checks of Eventually doubles from the first to the second.
const (
	pollIntervalMin = 20 * time.Millisecond
	pollIntervalMax = 500 * time.Millisecond
)

// Must fails the test unless all errors are nil.
func Must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// Expect returns an error with the message unless ok is true.
func Expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// Context returns a context that ends after Timeout, or with the test.
func Context(t testing.TB) context.Context { return Within(t, Timeout) }

// Within is like Context with another timeout.
func Within(t testing.TB, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

// Eventually polls until check returns nil. After Timeout, it fails the test with the last error.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	Must(t, Wait(what, check))
}

// Until is like Eventually for a condition that has no error to show.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Eventually(t, what, func() error { return Expect(holds(), "the condition is false") })
}

// Promptly is like Eventually without the backoff. It is for a test that measures the wait, or that
// must act while the state lasts.
func Promptly(t testing.TB, interval time.Duration, what string, check func() error) {
	t.Helper()
	Must(t, poll(interval, interval, what, check))
}

// Wait is like Eventually, but returns the error, so any goroutine may call it.
func Wait(what string, check func() error) error {
	return poll(pollIntervalMin, pollIntervalMax, what, check)
}

func poll(interval, intervalMax time.Duration, what string, check func() error) error {
	for deadline := time.Now().Add(Timeout); ; interval = min(2*interval, intervalMax) {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s: timed out after %v:\n%w", what, Timeout, err)
		}
		time.Sleep(interval)
	}
}
