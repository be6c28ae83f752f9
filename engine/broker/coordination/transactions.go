package coordination

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/coordinator"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
)

func (c *Coordinators) openTransactions() {
	c.ProducerIDs = controller.NewProducerIDs(c.deps.AllocateProducerIDs)
	c.ProducerIDs.Floor = func() int64 { return c.deps.Catalog.Current().ProducerIDFloor() }
	c.Transactions = coordinator.NewTransactions(c.cfg.Limits.Group, coordinator.TransactionsDeps{
		Runtime: c.deps.Runtime, Observer: c.deps.Observer, Settings: c.TransactionSettings, ExpireInterval: c.cfg.ExpireInterval, Serving: c.deps.Serving,
		PartitionFor: func(id string) int32 { return c.internal(catalog.TransactionStateTopic).PartitionFor(id) },
		GoodClock:    c.deps.GoodClock, ProducerID: c.ProducerIDs.Next, ProducerIDFloor: c.ProducerIDs.Floor, Mark: c.mark, Budget: c.Budget,
	})
}

// TransactionSettings returns the current settings of the transaction coordinator.
func (c *Coordinators) TransactionSettings() txn.Settings {
	s := c.deps.Catalog.Current()
	return txn.Settings{
		TimeoutMax:    s.Settings.Milliseconds("transaction.max.timeout.ms"),
		Expiration:    c.retention(s).Transactions,
		Version:       txn.Version(s.Level(catalog.Transactions)),
		IDsMax:        math.MaxInt, // the memory budget for client state limits transactional ids instead
		PartitionsMax: transactionPartitionsMax,
	}
}

// transactionPartitionsMax limits the partitions in one transaction, because each of the
// transaction's state records lists all of them.
const transactionPartitionsMax = 10_000

// Requests between brokers about transactions.
const (
	rpcJoin    = "transaction join"    // adds partitions to a transaction, or verifies that they are in it
	rpcMark    = "transaction mark"    // writes transaction markers to partitions
	rpcHanging = "transaction hanging" // confirms that a coordinator does not know a transaction
)

type (
	joinRequest struct {
		ID         []byte          `json:"ID"` // the transactional id, which need not be valid UTF-8
		Producer   int64           `json:"Producer"`
		Epoch      int16           `json:"Epoch"`
		Partitions []txn.Partition `json:"Partitions"`
		Version    txn.Version     `json:"Version"`
		Verify     bool            `json:"Verify,omitempty"`
	}
	joined struct {
		Missing []txn.Partition `json:"Missing,omitempty"`
	}
	markRequest struct {
		Producer         int64           `json:"Producer"`
		Epoch            int16           `json:"Epoch"`
		CoordinatorEpoch int32           `json:"CoordinatorEpoch"`
		Commit           bool            `json:"Commit"`
		Version          txn.Version     `json:"Version"`
		Partitions       []txn.Partition `json:"Partitions"`
	}
	marked struct {
		Marked []txn.Partition `json:"Marked,omitempty"`
	}
)

// Join implements kafkaserver.Transactions.
func (c *Coordinators) Join(ctx context.Context, q *txn.Add, done func(txn.Response)) {
	s := c.deps.Catalog.Current()
	leader := int32(-1)
	if topic := s.Topic(catalog.TransactionStateTopic); topic != nil {
		leader = s.LeaderOf(topic.Partition(topic.PartitionFor(q.ID)))
	}
	switch {
	case leader == c.cfg.ID:
		c.Submit(ctx, q, done)
		return
	case leader < 0 || c.deps.Peers == nil:
		done(txn.Refuse(kerr.CoordinatorNotAvailable))
		return
	}
	parts := splitPartitions(q.Partitions)
	var response txn.Response
	gather(len(parts), func(i int, one func(func())) {
		peer.Request(c.deps.Peers, leader, rpcJoin, joinRequest{[]byte(q.ID), q.Producer, q.Epoch, parts[i], q.Version, q.Verify}, func(a joined, err error) {
			one(func() {
				response.Missing = append(response.Missing, a.Missing...)
				if err != nil {
					response.Err = controller.AsError(err).Kind
				}
			})
		})
	}, func() { done(response) })
}

func (c *Coordinators) handleJoin(_ int32, q joinRequest, done func(joined, error)) {
	add := &txn.Add{Target: txn.Target{ID: string(q.ID)}, Producer: q.Producer, Epoch: q.Epoch, Partitions: q.Partitions, Version: q.Version, Verify: q.Verify}
	c.Submit(c.deps.Running, add, func(a txn.Response) {
		if a.Err != nil {
			done(joined{}, &controller.Error{Kind: a.Err})
			return
		}
		done(joined{a.Missing}, nil)
	})
}

// CheckHangingOn implements kafkaserver.Deps.CheckHanging.
func (c *Coordinators) CheckHangingOn(broker int32, q txn.Hanging, done func(error)) {
	if broker == c.cfg.ID || c.deps.Peers == nil {
		c.CheckHanging(c.deps.Running, q, done)
		return
	}
	peer.Request(c.deps.Peers, broker, rpcHanging, q, func(_ nothing, err error) { done(err) })
}

func (c *Coordinators) handleHanging(_ int32, q txn.Hanging, done func(nothing, error)) {
	c.CheckHanging(c.deps.Running, q, func(err error) {
		if kind, ok := errors.AsType[*kerr.Error](err); ok {
			err = &controller.Error{Kind: kind}
		}
		done(nothing{}, err)
	})
}

// splitPartitions splits a list of partitions so that each part fits in one peer request, even with
// the longest transactional id.
func splitPartitions(all []txn.Partition) (parts [][]txn.Partition) {
	const bytesMax, around = 12 << 10, 40
	bytes, first := 0, 0
	for i, p := range all {
		size := len(p.Topic) + around
		if bytes += size; bytes > bytesMax {
			parts = append(parts, all[first:i])
			bytes, first = size, i
		}
	}
	return append(parts, all[first:])
}

// gather starts n asynchronous operations by calling begin(i, one) for each. An operation ends by
// calling one(store) exactly once; gather runs store under a mutex, so that it can save the
// operation's result. After the last operation has ended, gather calls done().
func gather(n int, begin func(i int, one func(func())), done func()) {
	var mu sync.Mutex // protects the counter and the results
	left := n
	for i := range n {
		begin(i, func(do func()) {
			mu.Lock()
			do()
			left--
			last := left == 0
			mu.Unlock()
			if last {
				done()
			}
		})
	}
}

// mark asks the partition leaders to write a transaction's commit or abort markers. The transaction
// coordinator calls it.
func (c *Coordinators) mark(m txn.Markers, epoch int32, done func([]txn.Partition)) {
	s := c.deps.Catalog.Current()
	if slices.ContainsFunc(m.Partitions, func(p txn.Partition) bool { return partitionOf(s, p) == nil }) {
		// A partition is unknown: it was deleted, or the local metadata lags. Catch up to find out.
		c.deps.ReadIndex(func(err error) {
			if err != nil {
				done(nil)
				return
			}
			c.markIn(c.deps.Catalog.Current(), m, epoch, done)
		})
		return
	}
	c.markIn(s, m, epoch, done)
}

func partitionOf(s *catalog.Snapshot, p txn.Partition) *catalog.Partition {
	if t := s.Topic(p.Topic); t != nil && !t.Deleting {
		return t.Partition(p.Partition)
	}
	return nil
}

// markIn sends the transaction markers to the partition leaders in metadata snapshot s.
func (c *Coordinators) markIn(s *catalog.Snapshot, m txn.Markers, epoch int32, done func([]txn.Partition)) {
	var settled []txn.Partition
	leaders := map[int32][]txn.Partition{}
	for _, p := range m.Partitions {
		at := partitionOf(s, p)
		if at == nil {
			settled = append(settled, p) // the partition was deleted and needs no marker
			continue
		}
		if leader := s.LeaderOf(at); leader >= 0 {
			leaders[leader] = append(leaders[leader], p)
		}
	}
	type part struct {
		leader     int32
		partitions []txn.Partition
	}
	var parts []part
	for leader, partitions := range leaders {
		for _, some := range splitPartitions(partitions) {
			parts = append(parts, part{leader, some})
		}
	}
	if len(parts) == 0 {
		done(settled)
		return
	}
	slices.SortFunc(parts, func(a, b part) int { return int(a.leader) - int(b.leader) })
	gather(len(parts), func(i int, one func(func())) {
		q := markRequest{m.Producer, m.Epoch, epoch, m.Commit, m.Version, parts[i].partitions}
		respond := func(a marked, _ error) { // the coordinator retries unmarked partitions
			one(func() { settled = append(settled, a.Marked...) })
		}
		switch {
		case parts[i].leader == c.cfg.ID:
			c.handleMark(c.cfg.ID, q, respond)
		case c.deps.Peers == nil:
			respond(marked{}, nil)
		default:
			peer.Request(c.deps.Peers, parts[i].leader, rpcMark, q, respond)
		}
	}, func() { done(settled) })
}

// handleMark writes transaction markers to partitions that this node leads.
func (c *Coordinators) handleMark(_ int32, q markRequest, done func(marked, error)) {
	m := &txn.Markers{Producer: q.Producer, Epoch: q.Epoch, Commit: q.Commit, Version: q.Version, Partitions: q.Partitions}
	c.Mark(m, q.CoordinatorEpoch, func(errs []error) {
		var a marked
		for i, err := range errs {
			// If a newer coordinator or producer epoch has fenced the marker, the transaction has
			// already ended.
			if err == nil || errors.Is(err, partition.ErrInvalidProducerEpoch) || errors.Is(err, partition.ErrCoordinatorFenced) {
				a.Marked = append(a.Marked, q.Partitions[i])
			}
		}
		done(a, nil)
	})
}

// markTime is how long the append of a marker waits for replication. It must be shorter than the
// timeout of the peer request.
const markTime = 3 * time.Second

// Mark implements kafkaserver.Transactions.
func (c *Coordinators) Mark(m *txn.Markers, coordinatorEpoch int32, done func([]error)) {
	opts := batch.NewOptions()
	opts.ProducerID, opts.ProducerEpoch = m.Producer, m.Epoch
	end := batch.Marker{Type: batch.Abort, CoordinatorEpoch: coordinatorEpoch}
	if m.Commit {
		end.Type = batch.Commit
	}
	errs := make([]error, len(m.Partitions))
	if len(errs) == 0 {
		done(nil)
		return
	}
	gather(len(errs), func(i int, one func(func())) {
		p := m.Partitions[i]
		fail := func(err error) { one(func() { errs[i] = err }) }
		r, err := c.deps.Lookup(p.Topic, p.Partition)
		if err != nil {
			fail(err)
			return
		}
		raw, err := batch.BuildMarker(nil, opts, c.deps.Clock.Now().UnixMilli(), end)
		if err != nil {
			fail(err)
			return
		}
		r.TryAppend(&replica.AppendRequest{
			Batch: raw, Acks: -1, ExpectedEpoch: replica.Any, Internal: true, Bumps: m.Version >= txn.BumpsEpoch, Timeout: markTime,
			Done: func(a *replica.AppendRequest) {
				if a.Err != nil || p.Topic != catalog.GroupOffsetsTopic {
					fail(a.Err)
					return
				}
				c.Groups.EndTransaction(p.Partition, m.Producer, m.Commit, func(took bool) {
					if !took {
						// the group coordinator is still loading this partition
						fail(kerr.NotLeaderForPartition)
						return
					}
					fail(nil)
				})
			},
		})
	}, func() { done(errs) })
}
