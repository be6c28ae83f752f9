package txn

import (
	"cairn/engine/broker/budget"

	"github.com/twmb/franz-go/pkg/kerr"
)

// init handles InitProducerId: it returns the transactional id's producer id with a bumped epoch
// (TransactionCoordinator.handleInitProducerId).
func (s *Transactions) init(t *transaction, q *Init) *kerr.Error {
	if (q.Producer == noProducer) != (q.Epoch == noEpoch) {
		return kerr.InvalidRequest
	}
	if q.Timeout <= 0 || q.Timeout > s.settings.TimeoutMax {
		return kerr.InvalidTransactionTimeout
	}
	if t == nil {
		return s.initNew(q)
	}
	switch {
	case t.busy():
		return kerr.ConcurrentTransactions
	case q.Producer != noProducer && !t.knows(q.Producer, q.Epoch):
		return kerr.ProducerFenced
	case t.state == Ongoing:
		// A transaction is still open, so abort it first and make the client retry. The abort bumps
		// the epoch, and the retried InitProducerId bumps it again.
		if err := s.fence(t); err != nil {
			return err
		}
		return kerr.ConcurrentTransactions
	}
	next := metadata{
		producer: t.producer, next: noProducer, timeout: q.Timeout, started: noTime, version: t.version,
	}
	switch {
	case t.exhausted() && (q.Epoch == noEpoch || q.Epoch == t.epoch):
		fresh, err := s.fresh()
		if err != nil {
			return err
		}
		next.producer, next.epoch, next.last = fresh, 0, noEpoch
		if q.Epoch != noEpoch {
			next.last = t.epoch
		}
	case q.Epoch == noEpoch:
		next.epoch, next.last = t.epoch+1, noEpoch
	case q.Epoch == t.epoch:
		next.epoch, next.last = t.epoch+1, t.epoch
	case q.Epoch == t.last: // a retry after a lost response
		next.epoch, next.last = t.epoch, t.last
	default:
		return kerr.ProducerFenced
	}
	s.decide(t, q.Ticket, next, incarnation)
	return nil
}

// incarnation returns a response with the transaction's current producer id and epoch.
func incarnation(t *transaction) Response { return Response{Producer: t.producer, Epoch: t.epoch} }

func (s *Transactions) initNew(q *Init) *kerr.Error {
	if len(s.ids) >= s.settings.IDsMax {
		return kerr.CoordinatorNotAvailable
	}
	if err := s.admit(budget.Newcomers); err != nil {
		return err
	}
	fresh, err := s.fresh()
	if err != nil {
		return err
	}
	t := &transaction{id: q.ID, metadata: metadata{producer: fresh, previous: noProducer, epoch: noEpoch, last: noEpoch, next: noProducer, started: noTime, timeout: q.Timeout}}
	s.store(t)
	s.decide(t, q.Ticket, metadata{producer: fresh, epoch: 0, last: noEpoch, next: noProducer, timeout: q.Timeout, started: noTime}, incarnation)
	return nil
}

// knows reports whether a request's producer id belongs to this transactional id. The current
// producer id always does. When a producer's epoch is exhausted, the transactional id gets a new
// producer id, and the producer may not have learned it yet. So the previous producer id is
// accepted too, if the request has the last possible epoch.
func (t *transaction) knows(producer int64, epoch int16) bool {
	return producer == t.producer || producer == t.previous && epoch >= epochLast
}

// fence aborts the ongoing transaction with a bumped epoch that no client knows, which fences the
// producer.
func (s *Transactions) fence(t *transaction) *kerr.Error {
	next := t.metadata
	next.state, next.version, next.last = PrepareAbort, s.settings.Version, t.epoch
	if next.version < BumpsEpoch {
		next.last = noEpoch
	} else if err := s.rotateProducerID(t, &next); err != nil {
		return err
	}
	if next.epoch < 1<<15-1 {
		next.epoch++
	}
	s.decide(t, 0, next, nil)
	return nil
}

// rotateProducerID allocates the next producer id if the epoch is exhausted.
func (s *Transactions) rotateProducerID(t *transaction, next *metadata) (err *kerr.Error) {
	next.next = noProducer
	if t.exhausted() {
		next.next, err = s.fresh()
	}
	return err
}
