package kafkaapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/retry"
)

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
	ctx, cancel := context.WithTimeout(ctx, retry.Window)
	defer cancel()
	retry.While(ctx, func() bool {
		resp, err := in.coordinatorRequest().RequestWith(ctx, client)
		if err != nil || len(resp.Coordinators) != 1 {
			return retry.Transient(err)
		}
		if found := resp.Coordinators[0]; found.ErrorCode == 0 {
			// The metadata names a failed coordinator until its registration expires.
			_, err = client.Broker(int(found.NodeID)).Request(ctx, kmsg.NewPtrApiVersionsRequest())
			return retry.Transient(err)
		}
		return resp.Coordinators[0].ErrorCode == kerr.CoordinatorNotAvailable.Code
	})
}
