package service

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// duplicateWindow is the time in which further signals count as copies of the first. A wrapper such
// as timeout(1) signals its child, and then the whole process group.
const duplicateWindow = 250 * time.Millisecond

// StopContext returns a context that ends at the first signal of OnStopSignals. The second signal
// ends the process at once.
func StopContext(parent context.Context) context.Context { return stopContext(parent, os.Exit) }

func stopContext(parent context.Context, exit func(int)) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	OnStopSignals(func(s os.Signal) { cancel(fmt.Errorf("received %v", s)) }, func() { exit(130) })
	return ctx
}

// OnStopSignals calls stop at the first SIGTERM, SIGINT or SIGHUP, and abort at the second, until
// release is called. SIGHUP stays ignored if it was ignored at start, as nohup arranges.
func OnStopSignals(stop func(os.Signal), abort func()) (release func()) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
	go handleSignals(signals, stop, abort)
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}

func handleSignals(signals <-chan os.Signal, stop func(os.Signal), abort func()) {
	first, ok := <-signals
	if !ok {
		return
	}
	begin := time.Now()
	stop(first)
	for range signals {
		if time.Since(begin) >= duplicateWindow {
			abort()
			return
		}
	}
}
