package kafkaops

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// coordinatorWaitMax is how long a command waits for a coordinator to be elected.
const coordinatorWaitMax = 8 * time.Second

// AwaitCoordinators waits briefly while a group or transactional ID has no coordinator. A cluster
// creates the coordinators' topics on first use, and the admin client does not retry meanwhile. Any
// error is left to the request that follows.
func AwaitCoordinators(ctx context.Context, find func(context.Context, ...string) kadm.FindCoordinatorResponses, names ...string) {
	ctx, cancel := context.WithTimeout(ctx, coordinatorWaitMax)
	defer cancel()
	for len(names) > 0 && errors.Is(find(ctx, names...).Error(), kerr.CoordinatorNotAvailable) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(RetryPause):
		}
	}
}
