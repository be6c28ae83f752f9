package partition

import (
	"fmt"
	"time"

	"cairn/engine/kafka/batch"
)

// A partition accepts the first records of a transaction only if the transaction coordinator knows
// that the partition is part of the transaction (KIP-890). Otherwise no marker would ever be
// written for the records, and read_committed consumers would be blocked forever.
//
// The leader calls Verify, then asks the coordinator, then calls CheckVerified. Meanwhile the
// transaction may end, and the next may begin without this partition. So Verify returns a token,
// which the append must present and which a marker invalidates.

// verification is a pending check with the transaction coordinator that this partition is part of a
// producer's transaction (KIP-890). It exists only while the producer has no open transaction in
// this partition.
type verification struct {
	number uint64
	epoch  int16
	// bumps is true if the producer epoch is incremented with each transaction. A marker with this
	// same epoch then belongs to the previous transaction.
	bumps bool
	// sequence is the lowest base sequence among the producer's batches that wait for this
	// verification. A batch with a higher sequence must not be appended first.
	sequence int32
	at       time.Duration
}

// Verify starts the check that this partition is part of the batch's transaction (KIP-890). It
// returns a token, which the caller passes to CheckVerified once the transaction coordinator has
// confirmed the partition. The token is 0 if no check is needed, because the transaction is already
// open in this partition or the batch is a duplicate. The batch may have no sequence number, as
// with offset commits that a group coordinator appends.
func (s *Producers) Verify(h *batch.Header, bumps bool, now time.Duration) (uint64, error) {
	if err := s.CheckEpoch(h); err != nil {
		return 0, err
	}
	if s.inTransaction(h) {
		return 0, nil
	}
	if _, again := s.find(h); again { // a duplicate gets the original batch's result
		return 0, nil
	}
	if bumps && !s.Known(h.ProducerID) && h.BaseSequence > 0 {
		return 0, fmt.Errorf("%w: producer %d started a transaction with sequence %d instead of 0", ErrOutOfOrderSequence, h.ProducerID, h.BaseSequence)
	}
	v, known := s.verifying[h.ProducerID]
	if !known && s.Grows(h.ProducerID) && s.exhausted() {
		s.Refused(h, now)
		s.bound.Refused(now)
		return 0, ErrProducerStateFull
	}
	if !known || v.epoch != h.ProducerEpoch || v.bumps != bumps {
		s.verified++
		v = verification{number: s.verified, epoch: h.ProducerEpoch, bumps: bumps, sequence: h.BaseSequence}
	}
	v.sequence, v.at = min(v.sequence, h.BaseSequence), now
	if s.verifying == nil {
		s.verifying = map[int64]verification{}
	}
	s.verifying[h.ProducerID] = v
	return v.number, nil
}

// find returns the remembered batch that h duplicates, if any.
func (s *Producers) find(h *batch.Header) (Batch, bool) {
	if p := s.Get(h.ProducerID); p != nil {
		return p.find(h)
	}
	return Batch{}, false
}

func (s *Producers) inTransaction(h *batch.Header) bool {
	p := s.byID[h.ProducerID]
	return p != nil && p.TxnFirstOffset != noOffset && p.Epoch == h.ProducerEpoch
}

// CheckVerified checks that a transactional batch was verified with its coordinator, given the
// token that Verify returned.
func (s *Producers) CheckVerified(h *batch.Header, number uint64) error {
	if s.inTransaction(h) {
		return nil
	}
	v, known := s.verifying[h.ProducerID]
	switch {
	case !known || v.number != number:
		return fmt.Errorf("%w: the partition is not part of the transaction of producer %d", ErrInvalidTxnState, h.ProducerID)
	case h.BaseSequence > v.sequence && v.sequence != batch.NoSequence:
		return fmt.Errorf("%w: producer %d sent sequence %d while the earlier sequence %d is still being verified", ErrOutOfOrderSequence, h.ProducerID, h.BaseSequence, v.sequence)
	}
	return nil
}

// marked is called for each transaction marker. It cancels the producer's pending check with the
// transaction coordinator, unless the marker belongs to the previous transaction.
func (s *Producers) marked(producer int64, epoch int16) {
	if v, known := s.verifying[producer]; known && !(v.bumps && v.epoch == epoch) {
		delete(s.verifying, producer)
	}
}
