package txn

import (
	"cairn/engine/broker/budget"

	"github.com/twmb/franz-go/pkg/kerr"
)

// add adds partitions to a transaction, or only verifies that they are in it. Adding the first
// partition begins the transaction (TransactionCoordinator.handleAddPartitionsToTransaction and
// handleVerifyPartitionsInTransaction).
func (s *Transactions) add(t *transaction, q *Add) *kerr.Error {
	switch {
	case t == nil:
		return kerr.InvalidProducerIDMapping
	case !q.Verify && t.busy():
		return kerr.ConcurrentTransactions
	case t.producer != q.Producer:
		return kerr.InvalidProducerIDMapping
	case t.epoch != q.Epoch:
		return kerr.ProducerFenced
	case t.state.preparing():
		return kerr.ConcurrentTransactions
	case q.Verify:
		a := Response{Producer: noProducer, Epoch: noEpoch}
		for _, p := range q.Partitions {
			if !t.has([]Partition{p}) {
				a.Missing = append(a.Missing, p)
			}
		}
		s.reply(q.Ticket, a)
		return nil
	case t.state == Ongoing && t.has(q.Partitions):
		s.reply(q.Ticket, Response{Producer: noProducer, Epoch: noEpoch})
		return nil
	}
	if err := s.admit(budget.Ceiling); err != nil {
		return err
	}
	next := t.metadata
	next.partitions = with(t.partitions, q.Partitions)
	if len(next.partitions) > s.settings.PartitionsMax {
		return kerr.InvalidRequest
	}
	if next.state, next.version = Ongoing, q.Version; t.state != Ongoing {
		next.started = s.now.Wall
	}
	s.decide(t, q.Ticket, next, func(*transaction) Response { return Response{Producer: noProducer, Epoch: noEpoch} })
	return nil
}
