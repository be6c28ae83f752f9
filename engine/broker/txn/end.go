package txn

import "github.com/twmb/franz-go/pkg/kerr"

// end commits or aborts a transaction. The response is sent as soon as the decision is committed to
// the log, and the markers are written afterwards.
func (s *Transactions) end(t *transaction, q *End) *kerr.Error {
	switch {
	case t == nil:
		return kerr.InvalidProducerIDMapping
	case q.Version >= BumpsEpoch:
		return s.endAndBump(t, q)
	case t.producer != q.Producer:
		return kerr.InvalidProducerIDMapping
	case t.epoch != q.Epoch:
		return kerr.ProducerFenced
	case t.busy():
		return kerr.ConcurrentTransactions
	case t.state == Ongoing:
		s.outcome(t, q, t.metadata)
		return nil
	case t.state == completeAs(q.Commit): // a retry after a lost response
		s.reply(q.Ticket, Response{Producer: noProducer, Epoch: noEpoch})
		return nil
	}
	return kerr.InvalidTxnState
}

// endAndBump handles EndTxn in transaction version 2 (KIP-890), in which every transaction bumps
// the producer epoch. A request with the previous epoch is therefore a retry. Aborting a
// transaction that has not begun is allowed, because the client cannot know whether its first
// records arrived and began the transaction.
func (s *Transactions) endAndBump(t *transaction, q *End) *kerr.Error {
	overflowed := t.previous == q.Producer && q.Epoch == epochLast && t.epoch == 0 && t.producer != q.Producer
	retry := overflowed || t.producer == q.Producer && t.epoch == q.Epoch+1
	present := t.epoch == q.Epoch
	switch {
	case t.busy(): // check first: the uncommitted change may assign the producer id in the request
		return kerr.ConcurrentTransactions
	case t.producer != q.Producer && !overflowed:
		return kerr.InvalidProducerIDMapping
	}
	done := t.state == CompleteCommit || t.state == CompleteAbort
	switch {
	case !present && !(done && retry):
		return kerr.ProducerFenced
	case retry && t.state == completeAs(q.Commit):
		s.reply(q.Ticket, incarnation(t))
		return nil
	case retry && q.Commit: // the transaction has since timed out and been aborted (KAFKA-20785)
		return kerr.ProducerFenced
	case retry:
		return kerr.InvalidTxnState
	case t.state != Ongoing && q.Commit:
		return s.early(t, q)
	}
	next := t.metadata
	if t.state != Ongoing {
		next.partitions, next.started = nil, s.now.Wall
	}
	if err := s.rotateProducerID(t, &next); err != nil {
		return err
	}
	next.last = t.epoch
	next.epoch++ // cannot overflow: a client's current epoch is at most epochLast
	s.outcome(t, q, next)
	return nil
}

// early handles an EndTxn commit that arrives before the transaction's first records. Java
// producers occasionally send such a commit, because of a race between their checks for unsent
// records and for a pending commit (Sender.maybeSendAndPollTransactionalRequest in 4.3.1).
//
// Kafka's coordinator responds with INVALID_TXN_STATE, which is fatal to the producer. cairn first
// returns a retriable error, and the producer then sends its records before it retries. A second
// commit without records gets INVALID_TXN_STATE.
func (s *Transactions) early(t *transaction, q *End) *kerr.Error {
	if t.early != nil && t.early.Producer == q.Producer && t.early.Epoch == q.Epoch {
		return kerr.InvalidTxnState
	}
	t.early = q
	s.reply(q.Ticket, refusal(kerr.ConcurrentTransactions))
	return nil
}

func completeAs(commit bool) State {
	if commit {
		return CompleteCommit
	}
	return CompleteAbort
}

// outcome writes the PrepareCommit or PrepareAbort record. With transaction version 2, the response
// carries the producer id and epoch for the next transaction.
func (s *Transactions) outcome(t *transaction, q *End, next metadata) {
	next.state, next.version = PrepareAbort, q.Version
	if q.Commit {
		next.state = PrepareCommit
	}
	s.decide(t, q.Ticket, next, func(t *transaction) Response {
		if q.Version < BumpsEpoch {
			return Response{Producer: noProducer, Epoch: noEpoch}
		}
		c := t.completed()
		return Response{Producer: c.producer, Epoch: c.epoch}
	})
}

// completed returns the transaction's metadata after all its markers are written
// (TransactionMetadata.prepareComplete).
func (t *transaction) completed() metadata {
	next := t.metadata
	next.state, next.partitions = CompleteAbort, nil
	if t.state == PrepareCommit {
		next.state = CompleteCommit
	}
	if t.version >= BumpsEpoch && t.next != noProducer {
		next.producer, next.epoch = t.next, 0
	}
	next.next = noProducer
	return next
}
