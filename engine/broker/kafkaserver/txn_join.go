package kafkaserver

import (
	"context"
	"strings"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

// txnJoin is a partition that this node leads and that a transaction is about to write to.
type txnJoin struct {
	leader    Replica
	partition txn.Partition
	header    batch.Header // the header of the batch to be written
	// The result of Server.join. verified is the token that the append presents to the replica to
	// show that the transaction was verified (like Kafka's VerificationGuard). err is the error
	// that prevents the append.
	verified uint64
	err      error
}

// join ensures that the given partitions are part of a transaction before any records are written
// to them. For the partitions that have no open transaction of this producer yet, it sends q to the
// transaction coordinator, after filling in q.Partitions. The done callback is called once, on any
// goroutine.
func (s *Server) join(ctx context.Context, q *txn.Add, all []*txnJoin, done func()) {
	now, bumps := s.deps.Clock.Now().Mono, q.Version >= txn.BumpsEpoch
	g := &gather{left: 1, done: func() { s.joinAtCoordinator(ctx, q, all, done) }}
	for _, j := range all {
		g.more()
		j.leader.Producers(ctx, func(known *partition.Producers, err error) {
			if j.err = err; err == nil {
				j.verified, j.err = known.Verify(&j.header, bumps, now)
			}
			g.one()
		})
	}
	g.one()
}

func (s *Server) joinAtCoordinator(ctx context.Context, q *txn.Add, all []*txnJoin, done func()) {
	requested := map[txn.Partition]*txnJoin{}
	for _, j := range all {
		if j.err == nil && j.verified != 0 {
			requested[j.partition] = j
			q.Partitions = append(q.Partitions, j.partition)
		}
	}
	if len(requested) == 0 {
		done()
		return
	}
	s.deps.Transactions.Join(ctx, q, func(a txn.Response) {
		for _, j := range requested {
			if a.Err != nil {
				j.err = a.Err
			}
		}
		for _, p := range a.Missing {
			if j := requested[p]; j != nil {
				j.err = kerr.TransactionAbortable
			}
		}
		done()
	})
}

// joinTransaction ensures that the partitions of a transactional Produce request are part of its
// transaction. It blocks the connection's reader goroutine, so that later requests keep their
// order.
func (p *produce) joinTransaction() {
	q := &txn.Add{Verify: p.r.version < 12}
	if !q.Verify {
		q.Version = txn.BumpsEpoch
	}
	var all []*txnJoin
	var appends []*produceAppend
	for _, a := range p.appends[:p.used] {
		if a.out.ErrorCode != codeNone {
			continue
		}
		h, err := batch.Parse(a.Batch)
		switch {
		case err != nil || !h.Attributes.Transactional():
			continue
		case len(all) == 0:
			q.Target, q.Producer, q.Epoch = txn.Target{ID: strings.Clone(*p.req.TransactionID)}, h.ProducerID, h.ProducerEpoch
		// all batches of a request must come from one producer
		case h.ProducerID != q.Producer || h.ProducerEpoch != q.Epoch:
			a.fail(kerr.InvalidProducerIDMapping.Code, nil)
			continue
		}
		all = append(all, &txnJoin{leader: a.leader, partition: txn.Partition{Topic: a.topic.Name, Partition: a.out.Partition}, header: h})
		appends = append(appends, a)
	}
	if len(all) == 0 {
		return
	}
	inTime := p.wait(func(ctx context.Context, done func()) { p.s.join(ctx, q, all, done) })
	for i, a := range appends {
		if !inTime { // Server.join timed out and may still be writing its results: do not read them
			a.fail(p.joinCode(kerr.RequestTimedOut), nil)
			continue
		}
		if a.Verified = all[i].verified; all[i].err != nil {
			a.fail(p.joinCode(all[i].err), nil)
		}
	}
}

// joinCode returns the error code for a partition that could not be added to the producer's
// transaction. Transient errors become NOT_ENOUGH_REPLICAS, which producers of every version retry
// on the same leader (AddPartitionsToTxnManager). A node that is cut off must not keep them.
func (p *produce) joinCode(err error) int16 {
	switch code := p.s.codeOf(err); code {
	case kerr.ProducerFenced.Code:
		return kerr.InvalidProducerEpoch.Code
	case kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code, kerr.RequestTimedOut.Code:
		if p.s.cutOff() {
			return kerr.NotLeaderForPartition.Code
		}
		return kerr.NotEnoughReplicas.Code
	case kerr.ConcurrentTransactions.Code:
		if p.r.version < 12 {
			return kerr.NotEnoughReplicas.Code
		}
		return code
	case kerr.TransactionAbortable.Code:
		if p.r.version < 11 {
			return kerr.InvalidTxnState.Code
		}
		return code
	default:
		return code
	}
}
