package partition

import (
	"fmt"
	"time"

	"cairn/engine/broker/batch"
)

// A transaction's first records in a partition are taken only if the transaction's coordinator knows
// that the partition takes part (KIP-890). Otherwise nobody would ever write a marker for them, and
// readers of committed data would wait for ever.
//
// The leader asks the coordinator between Verify and Check. Meanwhile the transaction may end, and the
// next one begin, without this partition. So Verify gives out a number, which the append must show and
// which a marker makes worthless.

// verification is that of a producer whose transaction is not open here.
type verification struct {
	number uint64
	epoch  int16
	// bumps says that the producer's epoch rises with each transaction: then a marker of this very
	// epoch belongs to the transaction before.
	bumps bool
	// sequence is the lowest that was asked about: nothing above it may come first.
	sequence int32
	at       time.Duration
}

// Verify returns the number with which a transactional batch may be appended once the coordinator
// has agreed, or 0 where the transaction is open here already. Offsets that a coordinator is to
// append have no sequence.
func (s *Producers) Verify(h *batch.Header, bumps bool, now time.Duration) (uint64, error) {
	if err := s.CheckEpoch(h); err != nil {
		return 0, err
	}
	if s.inTransaction(h) {
		return 0, nil
	}
	if _, again := s.find(h); again { // it is answered from memory
		return 0, nil
	}
	if bumps && !s.Known(h.ProducerID) && h.BaseSequence > 0 {
		return 0, fmt.Errorf("%w: producer %d begins a transaction with sequence %d", ErrOutOfOrderSequence, h.ProducerID, h.BaseSequence)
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

// find finds a batch that was appended before.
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

// CheckVerified decides on a transactional batch. number is what Verify has said.
func (s *Producers) CheckVerified(h *batch.Header, number uint64) error {
	if s.inTransaction(h) {
		return nil
	}
	v, known := s.verifying[h.ProducerID]
	switch {
	case !known || v.number != number:
		return fmt.Errorf("%w: the partition takes no part in the transaction of producer %d", ErrInvalidTxnState, h.ProducerID)
	case h.BaseSequence > v.sequence && v.sequence != batch.NoSequence:
		return fmt.Errorf("%w: producer %d sends sequence %d first, and %d is on its way", ErrOutOfOrderSequence, h.ProducerID, h.BaseSequence, v.sequence)
	}
	return nil
}

// marked ends a verification whose transaction a marker has ended.
func (s *Producers) marked(producer int64, epoch int16) {
	if v, known := s.verifying[producer]; known && !(v.bumps && v.epoch == epoch) {
		delete(s.verifying, producer)
	}
}
