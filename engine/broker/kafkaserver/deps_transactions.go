package kafkaserver

import (
	"context"

	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Transactions gives the transaction APIs access to the coordinators on this and other nodes. Each
// done callback is called once, on any goroutine, and must not block.
type Transactions interface {
	// Submit and List call the methods of the same names on this node's transaction coordinator
	// (coordinator.Transactions).
	Submit(ctx context.Context, q txn.Request, done func(txn.Response))
	List(ctx context.Context, done func([]*txn.Described, *kerr.Error))
	// Join sends q, a request to add partitions to a transaction or to verify them, to the
	// transaction's coordinator, which may be on another node.
	Join(ctx context.Context, q *txn.Add, done func(txn.Response))
	// Mark writes commit or abort markers to partitions that this node leads. The done callback
	// receives one error, or nil, per partition.
	Mark(m *txn.Markers, coordinatorEpoch int32, done func([]error))
}
