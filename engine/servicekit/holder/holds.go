// Package holder maintains the retention holds of connectors: it creates and deletes them, stores
// their positions with few writes, and asks the brokers for the backlog and for lost records.
// Package hold describes holds, and package topics enforces them.
//
// A Holder runs a goroutine only while it writes. The package must never create a hold on behalf of
// a task, because the task may outlive its connector.
package holder

import (
	"context"
	"errors"
	"fmt"
	"net"

	"cairn/engine/broker"
	"cairn/engine/broker/peer"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/hold"
)

// ErrNoHold means that a hold does not exist.
var ErrNoHold = errors.New("the retention hold does not exist")

// PutOps returns the operations that create a hold, or change its selector and keep its positions.
// They are idempotent.
func PutOps(name string, s hold.Selector) []jute.Op {
	return append(metastore.Upsert(hold.SelectorPath(name), s.Encode()), jute.Op{Type: znode.OpEnsure, Path: hold.MarksDir})
}

// DeleteOps returns the operations that end a hold. They succeed even if it does not exist.
func DeleteOps(name string) (ops []jute.Op) {
	for _, path := range []string{hold.PositionsPath(name), hold.SelectorPath(name)} {
		ops = append(ops, jute.Op{Type: znode.OpEnsure, Path: path}, jute.Op{Type: jute.OpDelete, Path: path, Version: -1})
	}
	return ops
}

// tree is the part of metastore.Store that holds use.
type tree interface {
	Write(ctx context.Context, ops ...jute.Op) error
	Sync(ctx context.Context) error
}

// Holds gives access to the holds of a cluster. It is safe for concurrent use.
type Holds struct {
	tree    tree
	table   func() *hold.Table
	catalog func() *catalog.Snapshot
	send    func(to int32, q hold.Query, done func(hold.Report, error))
	dial    func(to int32) (net.Conn, error) // for the Kafka protocol; only to other brokers
}

// New returns the holds of the cluster to which a node's store and broker belong.
func New(store *metastore.Store, b *broker.Broker) *Holds {
	local, peers := broker.TopicsOf(b)
	return &Holds{tree: store, table: local.Holds, catalog: b.Catalog, dial: peers.Open, send: func(to int32, q hold.Query, done func(hold.Report, error)) {
		if peers == nil || to == b.Catalog().Base().BrokerID {
			local.Unsent(to, q, done)
			return
		}
		peer.Request(peers, to, hold.QueryName, q, done)
	}}
}

// named returns a hold. If this node does not know the hold, it first catches up with the cluster.
func (h *Holds) named(ctx context.Context, name string) (*hold.Hold, error) {
	if found := h.table().Named(name); found != nil {
		return found, nil
	}
	if err := h.tree.Sync(ctx); err != nil {
		return nil, fmt.Errorf("read the retention hold %q: %w", name, err)
	}
	if found := h.table().Named(name); found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("%w: %q", ErrNoHold, name)
}

// query sends a query to a broker and waits for the report.
func (h *Holds) query(ctx context.Context, to int32, q hold.Query) (hold.Report, error) {
	type response struct {
		report hold.Report
		err    error
	}
	done := make(chan response, 1)
	h.send(to, q, func(r hold.Report, err error) { done <- response{r, err} })
	select {
	case r := <-done:
		if r.err == nil && len(r.report.Partitions) != len(q.Positions) {
			r.err = fmt.Errorf("node %d reported on %d of %d partitions", to, len(r.report.Partitions), len(q.Positions))
		}
		return r.report, r.err
	case <-ctx.Done():
		return hold.Report{}, context.Cause(ctx)
	}
}
