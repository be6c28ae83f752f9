package kafkaserver

import (
	"testing"

	"cairn/engine/broker/txn"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMarkersEndOnlyHangingTransactions(t *testing.T) {
	requested := make(chan func(error))
	r := newRig(t, func(c *rigConfig) {
		c.deps.CheckHanging = func(_ int32, _ txn.Hanging, done func(error)) { requested <- done }
	})
	r.topic("t", 1)
	r.topic(catalog.TransactionStateTopic, 2)
	p, operator := r.transactional(9, "billing"), r.dial()
	stable := func() int64 { return r.replica("t", 0).View().LastStable }
	begin := func() {
		r.wait("the start of a transaction", func() bool { return p.add("t", "billing") == 0 })
		if code := p.produce("t", "billing", "x"); code != 0 {
			t.Fatal(kerr.ErrorForCode(code))
		}
	}
	abort := func(when string, want int16, coordinator func() error) {
		t.Helper()
		operator.send(1, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: p.id, ProducerEpoch: p.epoch, CoordinatorEpoch: 1, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}},
		}}})
		if coordinator != nil {
			done := <-requested
			done(coordinator())
		}
		if got := receive(operator, 1, kmsg.NewPtrWriteTxnMarkersResponse()).Markers[0].Topics[0].Partitions[0].ErrorCode; got != want {
			t.Fatalf("%s: error code %d, want %d", when, got, want)
		}
	}
	abort("no transaction", kerr.InvalidTxnState.Code, nil)
	begin()
	for _, err := range []*kerr.Error{kerr.InvalidTxnState, kerr.CoordinatorLoadInProgress, kerr.UnsupportedVersion} {
		abort("no confirmation", err.Code, func() error { return err })
	}
	abort("a confirmation between two transactions", kerr.InvalidTxnState.Code, func() error {
		if code := p.end(3, "billing", true); code != 0 {
			t.Fatal(kerr.ErrorForCode(code))
		}
		begin()
		return nil
	})
	if stable() != 2 {
		t.Fatalf("the last stable offset is %d, want the start of the second transaction", stable())
	}
	abort("a hanging transaction", codeNone, func() error { return nil })
	r.wait("the end of the transaction", func() bool { return stable() == 4 })
}
