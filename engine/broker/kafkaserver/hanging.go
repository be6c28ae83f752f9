package kafkaserver

import (
	"context"
	"slices"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A marker from a client ends a transaction in one partition only. If a coordinator still knows the
// transaction, it may end the other way in its other partitions. A client cannot rule that out,
// because ACLs may hide the transactional id, so the partition's leader does.

// hangingCheckMax limits the time for all checks of one WriteTxnMarkers request.
const hangingCheckMax = 8 * time.Second

// checkHanging returns nil if the producer has an open transaction in the partition that no
// coordinator knows, and INVALID_TXN_STATE if it has no such transaction. It blocks.
//
// The same transaction must be open before and after the coordinators respond. Otherwise they may
// have responded between two transactions of a live producer.
func (s *Server) checkHanging(ctx context.Context, producer int64, p txn.Partition) error {
	if s.deps.CheckHanging == nil {
		return nil
	}
	before, err := s.transactionStart(ctx, producer, p)
	if err != nil {
		return err
	}
	if err := s.confirmWithCoordinators(ctx, producer, p); err != nil {
		return err
	}
	after, err := s.transactionStart(ctx, producer, p)
	if err == nil && after != before {
		return kerr.InvalidTxnState
	}
	return err
}

// transactionStart returns the first offset of the producer's open transaction in a partition that
// this node leads, or INVALID_TXN_STATE.
func (s *Server) transactionStart(ctx context.Context, producer int64, p txn.Partition) (int64, error) {
	topic, code := findTopic(s.deps.Catalog.Current(), p.Topic, catalog.UUID{}, false)
	if topic == nil {
		return 0, kerr.ErrorForCode(code)
	}
	leader, _, code := s.findLeader(topic, p.Partition)
	if code != codeNone {
		return 0, kerr.ErrorForCode(code)
	}
	start := int64(-1)
	err := awaitCall(ctx, func(done func(error)) {
		leader.Producers(ctx, func(known *partition.Producers, err error) {
			if err == nil && known.Get(producer) != nil {
				start = known.Get(producer).TxnFirstOffset
			}
			done(err)
		})
	})
	switch {
	case err != nil:
		return 0, err
	case start < 0:
		return 0, kerr.InvalidTxnState
	}
	return start, nil
}

// confirmWithCoordinators returns nil if the leaders of all partitions of __transaction_state
// confirm that they do not know the transaction.
func (s *Server) confirmWithCoordinators(ctx context.Context, producer int64, p txn.Partition) error {
	if s.deps.Recent != nil {
		if err := awaitCall(ctx, s.deps.Recent); err != nil {
			return err
		}
	}
	snap := s.deps.Catalog.Current()
	state := snap.Topic(catalog.TransactionStateTopic)
	if state == nil || state.Deleting {
		return nil
	}
	byLeader := map[int32]map[int32]int32{}
	for number, part := range state.Partitions {
		if isLogLost(snap, part) {
			continue // this is how transactions come to hang
		}
		leader := snap.LeaderOf(part)
		if leader == catalog.NoLeader {
			return kerr.CoordinatorNotAvailable
		}
		if byLeader[leader] == nil {
			byLeader[leader] = map[int32]int32{}
		}
		byLeader[leader][int32(number)] = part.LeaderEpoch
	}
	for leader, epochs := range byLeader {
		q := txn.Hanging{Producer: producer, Partition: p, Epochs: epochs}
		if err := awaitCall(ctx, func(done func(error)) { s.deps.CheckHanging(leader, q, done) }); err != nil {
			return err
		}
	}
	return nil
}

// isLogLost reports whether the brokers of all replicas run, and have found no usable log. A broker
// that is merely down may return with its transactions.
func isLogLost(snap *catalog.Snapshot, p *catalog.Partition) bool {
	return !slices.ContainsFunc(p.Replicas, func(id int32) bool {
		b := snap.Broker(id)
		return b == nil || !slices.Contains(b.Offline[p.Topic], p.Index)
	})
}

// awaitCall returns the result of an asynchronous call, or REQUEST_TIMED_OUT once ctx has ended.
func awaitCall(ctx context.Context, call func(done func(error))) error {
	result := make(chan error, 1)
	if ctx.Err() == nil {
		call(func(err error) { result <- err })
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return kerr.RequestTimedOut
	}
}
