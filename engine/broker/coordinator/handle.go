package coordinator

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
)

// handle implements the methods that the group and transaction coordinators share. They may be
// called from any goroutine.
type handle[Q, A any] struct {
	owner *owner[Q, A] // the event loop; only its own goroutine may access its state
}

// submit submits a request to the state machine of a partition. The partition is -1 if the internal
// topic does not exist.
func (h handle[Q, A]) submit(ctx context.Context, partition int32, q Q, done func(A)) {
	if partition < 0 {
		done(h.owner.kind.refuse(q, kerr.NotCoordinator))
		return
	}
	if err := h.owner.inbox.Put(ctx, message[Q, A]{what: msgRequest, partition: partition, request: q, done: done}); err != nil {
		done(h.owner.kind.refuse(q, kerr.CoordinatorNotAvailable))
	}
}

// Lead tells the coordinator that this node leads a partition of its internal topic in the given
// epoch. The coordinator then loads the partition, or reloads it if the epoch has changed.
func (h handle[Q, A]) Lead(partition int32, log Log, epoch int32) {
	h.owner.inbox.Post(message[Q, A]{what: msgLead, partition: partition, log: log, epoch: epoch})
}

// Resign tells the coordinator that this node no longer leads a partition. Waiting requests get
// NOT_COORDINATOR.
func (h handle[Q, A]) Resign(partition int32) {
	h.owner.inbox.Post(message[Q, A]{what: msgResign, partition: partition})
}

// Close fails all waiting requests with COORDINATOR_NOT_AVAILABLE and stops the coordinator's event
// loop.
func (h handle[Q, A]) Close() {
	h.owner.inbox.Post(message[Q, A]{what: msgStop})
	h.owner.inbox.Close()
}
