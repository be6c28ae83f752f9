package kafkaops

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/kafka/retry"
)

// AwaitCoordinators waits briefly while a group or transactional ID has no coordinator. A cluster
// creates the coordinators' topics on first use, and the admin client does not retry meanwhile. Any
// error is left to the request that follows.
func AwaitCoordinators(ctx context.Context, find func(context.Context, ...string) kadm.FindCoordinatorResponses, names ...string) {
	ctx, cancel := context.WithTimeout(ctx, retry.Window)
	defer cancel()
	retry.While(ctx, func() bool {
		return len(names) > 0 && errors.Is(find(ctx, names...).Error(), kerr.CoordinatorNotAvailable)
	})
}
