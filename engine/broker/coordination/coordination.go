// Package coordination connects a broker's group coordinator and transaction coordinator to the
// cluster: to the metadata, to the partitions of their topics, and to the coordinators of other
// brokers. It owns both coordinators and the memory budget for client state. It has no goroutine
// besides theirs, and no rules for groups or transactions: those are in packages group and txn.
package coordination

import (
	"context"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/budget"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/coordinator"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// Config configures Coordinators.
type Config struct {
	// ID is the broker id.
	ID     int32
	Limits limits.Limits
	// ReportTimeout limits how long a report waits for coordinators, replicas or other brokers.
	ReportTimeout time.Duration
	// AdjustBudget, if set, lets a simulation modify the budget.
	AdjustBudget func(*budget.Budget)
	// ExpireInterval, if not 0, lets a simulation check more often for expired offsets and IDs.
	ExpireInterval time.Duration
}

// Deps holds the dependencies of Coordinators.
type Deps struct {
	Runtime   mailbox.Runtime
	Clock     clock.Clock
	Observer  *observe.Observer
	GoodClock func(clock.Now) bool
	// Serving reports whether the node reaches a majority of the ensemble. It may be nil.
	Serving func() bool
	// Running is canceled when the broker stops.
	Running context.Context
	Catalog *catalog.Catalog
	// ReadIndex calls back once Catalog is up to date.
	ReadIndex func(func(error))
	// Peers is nil on a standalone node.
	Peers *peer.Peers
	// Lookup finds one of this broker's replicas, and Replicas visits all. Open calls neither.
	Lookup   func(topic string, partition int32) (*replica.Replica, error)
	Replicas func(visit func(*replica.Replica))
	// AllocateProducerIDs gets a block of ids from the controller.
	AllocateProducerIDs func(done func(first int64, count int32, err error))
}

// Coordinators holds a broker's coordinators. It implements kafkaserver.Transactions for the whole
// cluster. The embedded coordinator handles the transactional ids whose __transaction_state
// partition this node leads.
type Coordinators struct {
	*coordinator.Transactions
	Groups      *coordinator.Coordinator
	ProducerIDs *controller.ProducerIDs
	// Budget limits the memory for client state: producers, transactional ids and groups.
	Budget *budget.Budget

	cfg    Config
	deps   Deps
	agreed atomic.Pointer[agreedRetention]
}

// Open starts the coordinators. They serve no partition before Led is called.
func Open(cfg Config, deps Deps) *Coordinators {
	c := &Coordinators{cfg: cfg, deps: deps}
	c.openBudget()
	c.openGroups()
	c.openTransactions()
	return c
}

// Close stops the coordinators.
func (c *Coordinators) Close() {
	c.Transactions.Close()
	c.Groups.Close()
}

// nothing is an empty request or response.
type nothing struct{}

// Handlers returns the handlers for requests from other brokers.
func (c *Coordinators) Handlers() map[string]peer.Handler {
	return map[string]peer.Handler{
		rpcJoin:        peer.NewHandler(c.handleJoin),
		rpcHanging:     peer.NewHandler(c.handleHanging),
		rpcMark:        peer.NewHandler(c.handleMark),
		rpcClientState: peer.NewHandler(c.handleClientState),
		rpcHeldBack:    peer.NewHandler(c.handleHeldBack),
	}
}

// Led implements topics.Deps.Led. It passes leadership changes of the internal topics on to their
// coordinators.
func (c *Coordinators) Led(r *replica.Replica, leader bool, epoch int32) {
	tp := r.TopicPartition()
	var of interface {
		Lead(partition int32, log coordinator.Log, epoch int32)
		Resign(partition int32)
	}
	switch tp.Topic {
	case catalog.GroupOffsetsTopic:
		of = c.Groups
	case catalog.TransactionStateTopic:
		of = c.Transactions
	default:
		return
	}
	if leader {
		of.Lead(tp.Partition, coordinator.ReplicaLog(r), epoch)
	} else {
		of.Resign(tp.Partition)
	}
}

// internal returns the named internal topic, or nil if it does not exist or is being deleted.
func (c *Coordinators) internal(name string) *catalog.Topic {
	if t := c.deps.Catalog.Current().Topic(name); t != nil && !t.Deleting {
		return t
	}
	return nil
}
