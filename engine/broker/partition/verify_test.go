package partition

import (
	"errors"
	"math"
	"testing"
	"time"

	"cairn/engine/kafka/batch"
)

func inTxn(base int64, epoch int16, sequence int32) *batch.Header {
	h := data(base, 1, epoch, sequence, 1)
	h.Attributes = 0x10
	return h
}

func markerOf(base int64, epoch int16) *batch.Header {
	return &batch.Header{BaseOffset: base, ProducerID: 1, ProducerEpoch: epoch, BaseSequence: -1, Attributes: 0x30, Count: 1}
}

func verify(t *testing.T, s *Producers, h *batch.Header, bumps bool) uint64 {
	t.Helper()
	number, err := s.Verify(h, bumps, 0)
	if err != nil {
		t.Fatal(err)
	}
	return number
}

// A transaction that was verified, ended and followed by another one leaves late records outside.
func TestALateBatchOfAnEndedTransaction(t *testing.T) {
	var s Producers
	late := inTxn(0, 0, 0)
	number := verify(t, &s, late, false)
	s.Marked(markerOf(0, 0), false, 1)
	if err := s.CheckVerified(late, number); !errors.Is(err, ErrInvalidTxnState) {
		t.Fatalf("the transaction has ended, and its late batch gets %v", err)
	}
	if next := verify(t, &s, late, false); next == number || s.CheckVerified(late, next) != nil {
		t.Fatalf("number %d after %d: %v", next, number, s.CheckVerified(late, next))
	}
}

// Where epochs rise, a marker of the verified epoch belongs to the transaction before.
func TestAMarkerOfTheTransactionBefore(t *testing.T) {
	var s Producers
	first := inTxn(0, 1, 0)
	number := verify(t, &s, first, true)
	s.Marked(markerOf(0, 1), true, 1)
	if err := s.CheckVerified(first, number); err != nil {
		t.Fatal(err)
	}
	s.Marked(markerOf(1, 2), true, 1)
	if err := s.CheckVerified(first, number); !errors.Is(err, ErrInvalidTxnState) {
		t.Fatalf("after the marker of its own transaction: %v", err)
	}
}

// Several batches are on their way before the first one is taken. They are taken in their order.
func TestTheFirstBatchesOfATransaction(t *testing.T) {
	var s Producers
	a, b := inTxn(0, 0, 0), inTxn(1, 0, 1)
	nb, na := verify(t, &s, b, false), verify(t, &s, a, false)
	if na != nb {
		t.Fatalf("numbers %d and %d for one transaction", na, nb)
	}
	if err := s.CheckVerified(b, nb); !errors.Is(err, ErrOutOfOrderSequence) {
		t.Fatalf("the second batch comes first: %v", err)
	}
	if err := s.CheckVerified(a, na); err != nil {
		t.Fatal(err)
	}
	s.Appended(a)
	if err := s.CheckVerified(b, 0); err != nil {
		t.Fatalf("the transaction is open: %v", err)
	}
	if number := verify(t, &s, b, false); number != 0 {
		t.Fatalf("an open transaction is verified again: %d", number)
	}
}

func TestEpochsOfMarkers(t *testing.T) {
	for _, c := range []struct {
		name  string
		open  bool
		epoch int16
		bumps bool
		want  error
	}{
		{"the transaction's own", true, 5, false, nil},
		{"older", true, 4, false, ErrInvalidProducerEpoch},
		{"risen", true, 6, true, nil},
		{"late, of the transaction before", true, 5, true, ErrInvalidProducerEpoch},
		{"once more", false, 5, true, nil},
	} {
		var s Producers
		s.Appended(inTxn(0, 5, 0))
		if !c.open {
			s.Marked(markerOf(1, 5), true, 1)
		}
		if err := s.CheckMarker(markerOf(2, c.epoch), 1, c.bumps); !errors.Is(err, c.want) || (err == nil) != (c.want == nil) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

// A coordinator that never answered leaves nothing behind.
func TestVerificationsExpire(t *testing.T) {
	var s Producers
	verify(t, &s, inTxn(0, 0, 0), false)
	s.Expire(time.Hour, time.Minute)
	if len(s.verifying) > 0 {
		t.Error("a verification of an hour ago is kept")
	}
}

func TestVerificationHoldsForItsTokenUntilItExpires(t *testing.T) {
	var s Producers
	token, h := verify(t, &s, inTxn(0, 0, batch.NoSequence), false), inTxn(0, 0, 0)
	s.Expire(time.Second-1, time.Second)
	if s.CheckVerified(h, token) != nil || s.CheckVerified(h, token+1) == nil {
		t.Error("only the token of the verification must be accepted")
	}
	s.Expire(time.Second, time.Second)
	if s.CheckVerified(h, token) == nil || s.CheckVerified(h, 0) == nil {
		t.Error("a batch is accepted without a verification")
	}
}

func TestTransactionInTheLastEpochContinuesAndEnds(t *testing.T) {
	var s Producers
	marker := markerOf(0, math.MaxInt16)
	unknown := s.CheckMarker(marker, 1, true)
	s.Marked(marker, true, 1)
	_, _, first := s.Check(inTxn(1, math.MaxInt16, 5)) // only the marker is remembered
	s.Appended(inTxn(1, math.MaxInt16, 5))
	_, _, second := s.Check(inTxn(2, math.MaxInt16, 6))
	if err := errors.Join(unknown, first, second, s.CheckMarker(marker, 1, true)); err != nil {
		t.Error(err)
	}
}
