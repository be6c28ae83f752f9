package kafkaapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// coordinatorWaitMax is how long a request waits for a coordinator to be elected.
const coordinatorWaitMax = 8 * time.Second

// coordinated is the input of a route about one group or transactional ID.
type coordinated interface {
	coordinatorRequest() *kmsg.FindCoordinatorRequest
}

func (p *GroupPath) coordinatorRequest() *kmsg.FindCoordinatorRequest {
	return &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{p.Group}}
}

func (p *TransactionPath) coordinatorRequest() *kmsg.FindCoordinatorRequest {
	return &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{p.ID}}
}

// awaitCoordinator waits briefly while there is no coordinator. A cluster creates the coordinators'
// topics on first use, and the client does not retry meanwhile. Any error is left to the request that
// follows.
func awaitCoordinator(ctx context.Context, client *kgo.Client, in coordinated) {
	ctx, cancel := context.WithTimeout(ctx, coordinatorWaitMax)
	defer cancel()
	for {
		resp, err := in.coordinatorRequest().RequestWith(ctx, client)
		if err != nil || len(resp.Coordinators) != 1 || resp.Coordinators[0].ErrorCode != kerr.CoordinatorNotAvailable.Code {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}
