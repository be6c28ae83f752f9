package broker

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/coordinator"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/txn"
)

// transactions implements kafkaserver.Transactions for the whole cluster. The embedded coordinator
// handles the transactional ids whose __transaction_state partition this node leads.
type transactions struct {
	*coordinator.Transactions
	b *Broker
}

func (b *Broker) openTransactions() error {
	b.producerIDs = controller.NewProducerIDs(b.allocateProducerIDs)
	b.producerIDs.Floor = func() int64 { return b.catalog.Current().ProducerIDFloor() }
	b.transactions = transactions{b: b, Transactions: coordinator.NewTransactions(b.cfg.Limits.Group, coordinator.TransactionsDeps{
		Runtime: b.deps.Runtime, Observer: b.deps.Observer, Settings: b.transactionSettings,
		PartitionFor: func(id string) int32 { return b.internal(catalog.TransactionStateTopic).PartitionFor(id) },
		GoodClock:    b.deps.GoodClock, ProducerID: b.producerIDs.Next, ProducerIDFloor: b.producerIDs.Floor, Mark: b.mark, Budget: b.clientState.Budget,
	})}
	b.onClose("transaction coordinator", func() error { b.transactions.Close(); return nil })
	return nil
}

func (b *Broker) transactionSettings() txn.Settings {
	s := b.catalog.Current()
	return txn.Settings{
		TimeoutMax:    s.Settings.Milliseconds("transaction.max.timeout.ms"),
		Expiration:    s.Settings.Milliseconds("transactional.id.expiration.ms"),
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
		ID         []byte // the transactional id, which need not be valid UTF-8
		Producer   int64
		Epoch      int16
		Partitions []txn.Partition
		Version    txn.Version
		Verify     bool `json:",omitempty"`
	}
	joined struct {
		Missing []txn.Partition `json:",omitempty"`
	}
	markRequest struct {
		Producer         int64
		Epoch            int16
		CoordinatorEpoch int32
		Commit           bool
		Version          txn.Version
		Partitions       []txn.Partition
	}
	marked struct {
		Marked []txn.Partition `json:",omitempty"`
	}
)

// Join implements kafkaserver.Transactions.
func (t transactions) Join(ctx context.Context, q *txn.Add, done func(txn.Answer)) {
	b, s := t.b, t.b.catalog.Current()
	leader := int32(-1)
	if topic := s.Topic(catalog.TransactionStateTopic); topic != nil {
		leader = s.LeaderOf(topic.Partition(topic.PartitionFor(q.ID)))
	}
	switch {
	case leader == b.cfg.ID:
		t.Ask(ctx, q, done)
		return
	case leader < 0 || b.deps.Peers == nil:
		done(txn.Refuse(kerr.CoordinatorNotAvailable))
		return
	}
	parts := splitPartitions(q.Partitions)
	var answer txn.Answer
	gather(len(parts), func(i int, one func(func())) {
		peer.Ask(b.deps.Peers, leader, rpcJoin, joinRequest{[]byte(q.ID), q.Producer, q.Epoch, parts[i], q.Version, q.Verify}, func(a joined, err error) {
			one(func() {
				answer.Missing = append(answer.Missing, a.Missing...)
				if err != nil {
					answer.Err = controller.AsError(err).Kind
				}
			})
		})
	}, func() { done(answer) })
}

func (b *Broker) handleJoin(_ int32, q joinRequest, done func(joined, error)) {
	add := &txn.Add{Target: txn.Target{ID: string(q.ID)}, Producer: q.Producer, Epoch: q.Epoch, Partitions: q.Partitions, Version: q.Version, Verify: q.Verify}
	b.transactions.Ask(b.running, add, func(a txn.Answer) {
		if a.Err != nil {
			done(joined{}, &controller.Error{Kind: a.Err})
			return
		}
		done(joined{a.Missing}, nil)
	})
}

// checkHanging implements kafkaserver.Deps.CheckHanging.
func (t transactions) checkHanging(broker int32, q txn.Hanging, done func(error)) {
	if broker == t.b.cfg.ID || t.b.deps.Peers == nil {
		t.CheckHanging(t.b.running, q, done)
		return
	}
	peer.Ask(t.b.deps.Peers, broker, rpcHanging, q, func(_ nothing, err error) { done(err) })
}

func (t transactions) handleHanging(_ int32, q txn.Hanging, done func(nothing, error)) {
	t.CheckHanging(t.b.running, q, func(err error) {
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
func (b *Broker) mark(m txn.Markers, epoch int32, done func([]txn.Partition)) {
	s := b.catalog.Current()
	if slices.ContainsFunc(m.Partitions, func(p txn.Partition) bool { return partitionOf(s, p) == nil }) {
		// A partition is unknown: it was deleted, or the local metadata lags. Catch up to find out.
		b.readIndex(func(err error) {
			if err != nil {
				done(nil)
				return
			}
			b.markIn(b.catalog.Current(), m, epoch, done)
		})
		return
	}
	b.markIn(s, m, epoch, done)
}

func partitionOf(s *catalog.Snapshot, p txn.Partition) *catalog.Partition {
	if t := s.Topic(p.Topic); t != nil && !t.Deleting {
		return t.Partition(p.Partition)
	}
	return nil
}

// markIn sends the transaction markers to the partition leaders in metadata snapshot s.
func (b *Broker) markIn(s *catalog.Snapshot, m txn.Markers, epoch int32, done func([]txn.Partition)) {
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
		answer := func(a marked, _ error) { // the coordinator retries unmarked partitions
			one(func() { settled = append(settled, a.Marked...) })
		}
		switch {
		case parts[i].leader == b.cfg.ID:
			b.handleMark(b.cfg.ID, q, answer)
		case b.deps.Peers == nil:
			answer(marked{}, nil)
		default:
			peer.Ask(b.deps.Peers, parts[i].leader, rpcMark, q, answer)
		}
	}, func() { done(settled) })
}

// handleMark writes transaction markers to partitions that this node leads.
func (b *Broker) handleMark(_ int32, q markRequest, done func(marked, error)) {
	m := &txn.Markers{Producer: q.Producer, Epoch: q.Epoch, Commit: q.Commit, Version: q.Version, Partitions: q.Partitions}
	b.transactions.Mark(m, q.CoordinatorEpoch, func(errs []error) {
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
func (t transactions) Mark(m *txn.Markers, coordinatorEpoch int32, done func([]error)) {
	b := t.b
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
		r, err := b.topics.Lookup(p.Topic, p.Partition)
		if err != nil {
			fail(err)
			return
		}
		raw, err := batch.BuildMarker(nil, opts, b.deps.Clock.Now().UnixMilli(), end)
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
				b.groups.EndTransaction(p.Partition, m.Producer, m.Commit, func(took bool) {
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
