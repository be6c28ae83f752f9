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

// transactions are those of the cluster as this node's Kafka server knows them. The embedded
// coordinator has the ones whose partition of __transaction_state this node leads.
type transactions struct {
	*coordinator.Transactions
	b *Broker
}

func (b *Broker) openTransactions() error {
	b.producerIDs = controller.NewProducerIDs(b.allocateProducerIDs)
	b.transactions = transactions{b: b, Transactions: coordinator.NewTransactions(b.cfg.Limits.Group, coordinator.TransactionsDeps{
		Runtime: b.deps.Runtime, Observer: b.deps.Observer, Settings: b.transactionSettings,
		PartitionFor: func(id string) int32 { return b.internal(catalog.TransactionStateTopic).PartitionFor(id) },
		GoodClock:    b.deps.GoodClock, ProducerID: b.producerIDs.Next, Mark: b.mark, Budget: b.clientState.Budget,
	})}
	b.closes("transaction coordinator", func() error { b.transactions.Close(); return nil })
	return nil
}

func (b *Broker) transactionSettings() txn.Settings {
	s := b.catalog.Current()
	return txn.Settings{
		TimeoutMax:    s.Settings.Milliseconds("transaction.max.timeout.ms"),
		Expiration:    s.Settings.Milliseconds("transactional.id.expiration.ms"),
		Version:       txn.Version(s.Level(catalog.Transactions)),
		IDsMax:        math.MaxInt, // the budget bounds them in bytes
		PartitionsMax: transactionPartitionsMax,
	}
}

// transactionPartitionsMax is how many partitions one transaction may have: all of them are in each
// of its records.
const transactionPartitionsMax = 10_000

// What brokers ask each other about transactions.
const (
	questionJoin = "transaction join" // whether partitions take part in a transaction, or that they do
	questionMark = "transaction mark" // that partitions write the end of a transaction
)

type (
	joinAsked struct {
		ID         []byte // any bytes
		Producer   int64
		Epoch      int16
		Partitions []txn.Partition
		Version    txn.Version
		Verify     bool `json:",omitempty"`
	}
	joined struct {
		Missing []txn.Partition `json:",omitempty"`
	}
	markAsked struct {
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
	parts := questions(q.Partitions)
	var answer txn.Answer
	gather(len(parts), func(i int, one func(func())) {
		peer.Ask(b.deps.Peers, leader, questionJoin, joinAsked{[]byte(q.ID), q.Producer, q.Epoch, parts[i], q.Version, q.Verify}, func(a joined, err error) {
			one(func() {
				answer.Missing = append(answer.Missing, a.Missing...)
				if err != nil {
					answer.Err = controller.AsError(err).Kind
				}
			})
		})
	}, func() { done(answer) })
}

func (b *Broker) answerJoin(_ int32, q joinAsked, done func(joined, error)) {
	add := &txn.Add{Target: txn.Target{ID: string(q.ID)}, Producer: q.Producer, Epoch: q.Epoch, Partitions: q.Partitions, Version: q.Version, Verify: q.Verify}
	b.transactions.Ask(b.running, add, func(a txn.Answer) {
		if a.Err != nil {
			done(joined{}, &controller.Error{Kind: a.Err})
			return
		}
		done(joined{a.Missing}, nil)
	})
}

// questions divides partitions so that each part fits a question between nodes, with the longest
// transactional id.
func questions(all []txn.Partition) (parts [][]txn.Partition) {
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

// gather begins n things, each of which ends with one call of the function that it is given. That
// call does what must not happen to two at a time. The last one is followed by done.
func gather(n int, begin func(i int, one func(func())), done func()) {
	var mu sync.Mutex // protects left, and what the calls do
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

// mark is the coordinator's: it has the leaders of partitions write the end of their transaction.
func (b *Broker) mark(m txn.Markers, epoch int32, done func([]txn.Partition)) {
	s := b.catalog.Current()
	if slices.ContainsFunc(m.Partitions, func(p txn.Partition) bool { return partitionOf(s, p) == nil }) {
		// It was deleted, or this node has not heard yet that it was made.
		b.recent(func(err error) {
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

// markIn asks those that lead by that snapshot.
func (b *Broker) markIn(s *catalog.Snapshot, m txn.Markers, epoch int32, done func([]txn.Partition)) {
	var settled []txn.Partition
	leaders := map[int32][]txn.Partition{}
	for _, p := range m.Partitions {
		at := partitionOf(s, p)
		if at == nil {
			settled = append(settled, p) // nobody waits for its end any more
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
		for _, some := range questions(partitions) {
			parts = append(parts, part{leader, some})
		}
	}
	if len(parts) == 0 {
		done(settled)
		return
	}
	slices.SortFunc(parts, func(a, b part) int { return int(a.leader) - int(b.leader) })
	gather(len(parts), func(i int, one func(func())) {
		q := markAsked{m.Producer, m.Epoch, epoch, m.Commit, m.Version, parts[i].partitions}
		answer := func(a marked, _ error) { // who is silent is asked again
			one(func() { settled = append(settled, a.Marked...) })
		}
		switch {
		case parts[i].leader == b.cfg.ID:
			b.answerMark(b.cfg.ID, q, answer)
		case b.deps.Peers == nil:
			answer(marked{}, nil)
		default:
			peer.Ask(b.deps.Peers, parts[i].leader, questionMark, q, answer)
		}
	}, func() { done(settled) })
}

// answerMark writes the end of a transaction to partitions that this node leads.
func (b *Broker) answerMark(_ int32, q markAsked, done func(marked, error)) {
	m := &txn.Markers{Producer: q.Producer, Epoch: q.Epoch, Commit: q.Commit, Version: q.Version, Partitions: q.Partitions}
	b.transactions.Mark(m, q.CoordinatorEpoch, func(errs []error) {
		var a marked
		for i, err := range errs {
			// Where another coordinator or a newer producer has written, the transaction has ended.
			if err == nil || errors.Is(err, partition.ErrInvalidProducerEpoch) || errors.Is(err, partition.ErrCoordinatorFenced) {
				a.Marked = append(a.Marked, q.Partitions[i])
			}
		}
		done(a, nil)
	})
}

// markTime is how long the append of a marker may wait for its replicas: less than who asks for it
// waits for the answer.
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
						fail(kerr.NotLeaderForPartition) // the groups are being loaded
						return
					}
					fail(nil)
				})
			},
		})
	}, func() { done(errs) })
}
