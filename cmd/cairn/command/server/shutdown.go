package server

import (
	"context"
	"fmt"
	"time"

	"cairn/engine/node"
)

// stalledStopTimeout is how long a shutdown continues with a stalled disk. It leaves the node time to
// hand over its roles.
const stalledStopTimeout = 5 * time.Second

// closeNode closes the node. After a stop signal it does not wait for a stalled disk, and the next
// start recovers as after a crash.
func closeNode(ctx context.Context, n *node.Node) error {
	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	for {
		before := n.Stalled()
		select {
		case err := <-closed:
			return err
		case <-time.After(stalledStopTimeout):
		}
		if err := n.Stalled(); err != nil && before != nil && ctx.Err() != nil {
			return fmt.Errorf("stopped without a clean shutdown: %w", err)
		}
	}
}
