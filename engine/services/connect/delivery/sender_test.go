package delivery

import (
	"io"
	"testing"

	"cairn/engine/servicekit/kafkaclient"
)

// A batch of 10 records is withdrawn at the end offset 100, and its first half is acknowledged.
func TestAWithdrawnBatchIsCountedIfItCanHaveArrived(t *testing.T) {
	for name, c := range map[string]struct {
		cause      error
		base, want int64
	}{
		"never arrives": {io.EOF, 100, 0}, "fewer foreign records": {io.EOF, 109, 0},
		"arrives late": {io.EOF, 110, 10}, "may be in a buffer": {kafkaclient.ErrStalled, 100, 10},
	} {
		s := NewSender(nil, Ledger{})
		s.producer = &Producer{ID: 7}
		if !s.Withdraw(&Flight{Plan: Plan{Count: 10}, verdict: missing, end: 100, lane: &lane{}}, c.cause) || s.producer != nil {
			t.Errorf("%s: the batch or its producer ID is kept", name)
		}
		if s.settle(&Flight{Plan: Plan{Count: 5}}, kafkaclient.Ack{Base: c.base}); s.PossiblyTwice != c.want {
			t.Errorf("%s: %d records are counted", name, s.PossiblyTwice)
		}
	}
	if NewSender(nil, Ledger{}).Withdraw(&Flight{verdict: remembered}, io.EOF) {
		t.Error("a batch in the leader's log is withdrawn")
	}
}
