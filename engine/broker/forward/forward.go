// Package forward sends a broker's requests to the active controller, on whichever node it runs, and
// serves the requests that other brokers send to this node's controller. It has no goroutine, and
// leaves retries to its callers.
package forward

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/peer"
	"cairn/engine/kafka/catalog"
)

// Router routes requests to the active controller. Set its fields before the first request.
type Router struct {
	Self    int32
	Catalog *catalog.Catalog
	// Local is this node's controller, which may not be the active one.
	Local *controller.Controller
	// Peers is nil on a standalone node.
	Peers *peer.Peers
	// CheckKeyStores validates the files that a change of settings names.
	CheckKeyStores func(*controller.ResourceChange) *controller.Error
}

// Handlers returns the handlers for requests from other brokers.
func (f *Router) Handlers() map[string]peer.Handler {
	return map[string]peer.Handler{
		rpcForward:              peer.NewHandler(f.handleForward),
		requestEnsure.name:      requestEnsure.handler(f),
		requestProducerIDs.name: requestProducerIDs.handler(f),
		requestInSync.name:      requestInSync.handler(f),
		requestComplain.name:    requestComplain.handler(f),
		requestContest.name:     requestContest.handler(f),
		requestLeave.name:       requestLeave.handler(f),
		requestRebalance.name:   requestRebalance.handler(f),
	}
}

// request is a controller operation that any broker may request.
type request[Q, R any] struct {
	name string // the request's name in the peer protocol
	// do runs the operation on this node's controller, given the id of the requesting broker. The
	// operation fails with NOT_CONTROLLER if this node is not the active controller.
	do func(c *controller.Controller, from int32, q Q, done func(R, error))
}

// callController sends a request to the active controller. It tries this node's controller first,
// and on NOT_CONTROLLER forwards the request to the controller's broker, as Kafka does (KIP-590).
// The done callback is called once.
func callController[Q, R any](f *Router, what request[Q, R], q Q, done func(R, error)) {
	what.do(f.Local, f.Self, q, func(r R, err error) {
		to := f.Catalog.Current().ControllerID
		if f.Peers == nil || !errors.Is(err, kerr.NotController) || to < 0 || to == f.Self {
			done(r, err)
			return
		}
		peer.Request(f.Peers, to, what.name, q, done)
	})
}

// handler returns the function that serves this request for other brokers.
func (what request[Q, R]) handler(f *Router) peer.Handler {
	return peer.NewHandler(func(from int32, q Q, done func(R, error)) { what.do(f.Local, from, q, done) })
}
