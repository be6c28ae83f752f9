package harness

import (
	"context"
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

// Must fails the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Context returns a context that ends after Timeout, or with the test.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	t.Cleanup(cancel)
	return ctx
}

// Eventually polls until check returns nil. After Timeout, it fails the test with the last error.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(Timeout)
	for interval := pollIntervalMin; ; interval = min(2*interval, pollIntervalMax) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s:\n%v", Timeout, what, err)
		}
		time.Sleep(interval)
	}
}
