package broker

import (
	"time"

	"cairn/engine/broker/budget"
	"cairn/engine/broker/coordination"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/txn"
)

func (b *Broker) openCoordinators() error {
	b.coordinators = coordination.Open(
		coordination.Config{ID: b.cfg.ID, Limits: b.cfg.Limits, ReportTimeout: metricsTime, AdjustBudget: b.cfg.Adjust.Budget, ExpireInterval: b.cfg.Adjust.ExpireInterval},
		coordination.Deps{
			Runtime: b.deps.Runtime, Clock: b.deps.Clock, Observer: b.deps.Observer, GoodClock: b.deps.GoodClock, Running: b.running, Serving: b.deps.Serving,
			Catalog: b.catalog, ReadIndex: b.deps.Tree.ReadIndex, Peers: b.deps.Peers, AllocateProducerIDs: b.router.AllocateProducerIDs,
			Lookup: func(topic string, partition int32) (*replica.Replica, error) {
				return b.topics.Lookup(topic, partition)
			},
			Replicas: func(visit func(*replica.Replica)) { b.topics.All(visit) },
		})
	b.onClose("coordinators", func() error { b.coordinators.Close(); return nil })
	return nil
}

// HeldBack lists the transactions that block read_committed consumers, on one node or on all.
type HeldBack struct {
	Late txn.Some // partitions with a hanging transaction
	Long txn.Some // long-running open transactions
}

// HeldBack collects the transactions that block read_committed consumers from all brokers that
// respond in time. Its argument is the age at which an open transaction counts as long-running.
func (b *Broker) HeldBack(long time.Duration) HeldBack {
	return HeldBack(b.coordinators.HeldBack(long))
}

// LateTransactions returns the partitions led by this node that have a hanging transaction. Such a
// transaction is unknown to its coordinator, which would otherwise have aborted it long ago.
func (b *Broker) LateTransactions() (names []string) { return b.coordinators.LateTransactions() }

// ClientState returns the use of the budget for client state on all brokers, ordered by node.
// Brokers that do not respond in time are left out.
func (b *Broker) ClientState() []budget.Usage { return b.coordinators.ClientState() }
