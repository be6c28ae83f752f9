package cluster

import (
	"context"
	"time"

	"cairn/engine/base/backoff"
)

const (
	// RecheckTime is how long a command waits for a node that appears to be offline. On a slow or busy
	// machine, a running node can be unresponsive for a few seconds.
	RecheckTime     = 5 * time.Second
	recheckInterval = 100 * time.Millisecond
)

// Recheck calls check until it returns true, RecheckTime has passed, or the context ends. It calls
// check at least once. The caller then acts on what the last call has found.
func Recheck(ctx context.Context, check func() bool) {
	ctx, cancel := context.WithTimeout(ctx, RecheckTime)
	defer cancel()
	for !check() && ctx.Err() == nil {
		if !backoff.Sleep(ctx, recheckInterval) {
			return
		}
	}
}
