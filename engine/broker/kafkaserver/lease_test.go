package kafkaserver

import (
	"testing"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWithoutALeaseOnlySolePartitionsAreServed(t *testing.T) {
	r := newRig(t)
	r.topic("sole", 1)
	r.topic("shared", 1)
	p := r.catalog.Current().Topic("shared").Partition(0)
	p.Replicas, p.ELR, p.Held = []int32{rigBroker, 2}, []int32{2}, true
	for _, held := range []bool{false, true} {
		r.SetLease(held)
		for topic, served := range map[string]bool{"sole": true, "shared": held} {
			c := r.dial()
			got := c.tryProduce(9, produceRequest(topic, 0, 1, batchOf(func(*batch.Options) {}, "v")))
			if want := map[bool]int16{false: kerr.NotLeaderForPartition.Code}[served]; got.ErrorCode != want {
				t.Errorf("lease %t, topic %s: error code %d", held, topic, got.ErrorCode)
			}
			for _, want := range []bool{served, true} { // each refusal resets one connection
				c = r.dial()
				c.send(9, &kmsg.MetadataRequest{})
				if _, _, err := c.readFrame(); (err == nil) != want {
					t.Errorf("lease %t, metadata after a write to %s: %v", held, topic, err)
				}
			}
		}
	}
}

func TestWithoutALeaseAConsumerReadsToTheEndAndIsThenRefused(t *testing.T) {
	r := newRig(t)
	r.topic("shared", 1)
	r.dial().tryProduce(9, produceRequest("shared", 0, -1, batchOf(func(*batch.Options) {}, "v")))
	p := r.catalog.Current().Topic("shared").Partition(0)
	p.Replicas, p.ELR, p.Held = []int32{rigBroker, 2}, []int32{2}, true
	r.SetLease(false)
	for offset, want := range []int16{codeNone, kerr.NotLeaderForPartition.Code} {
		got := r.dial().fetch(12, fetchRequest("shared", int64(offset), 0)).Topics[0].Partitions[0]
		if got.ErrorCode != want || (len(got.RecordBatches) > 0) != (offset == 0) {
			t.Errorf("offset %d: error code %d, and %d bytes", offset, got.ErrorCode, len(got.RecordBatches))
		}
	}
}
