package kafkaserver

import (
	"testing"

	"cairn/engine/broker/group"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAWithdrawnServerServesOnlyItsSoleReplicas(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1)
	produce := func(want int16) {
		t.Helper()
		if p := r.dial().tryProduce(9, produceRequest("t", 0, -1, batchOf(func(*batch.Options) {}, "v"))); p.ErrorCode != want {
			t.Fatalf("error code %d, want %d", p.ErrorCode, want)
		}
	}
	r.Withdraw(true)
	produce(codeNone)
	if !r.withdrawn.Load().refusesPartition(&catalog.Partition{ISR: []int32{1, 2}}, 1) {
		t.Error("a partition with another in-sync replica is served")
	}
	var groupErr, txnErr *kerr.Error
	r.Server.deps.Groups.Submit(t.Context(), &group.Delete{}, func(a group.Response) { groupErr = a.Failure() })
	r.Server.deps.Transactions.Submit(t.Context(), &txn.Describe{}, func(a txn.Response) { txnErr = a.Err })
	if groupCode(groupErr) != kerr.NotCoordinator.Code || groupCode(txnErr) != kerr.NotCoordinator.Code {
		t.Errorf("the coordinators respond with %v and %v", groupErr, txnErr)
	}
	r.Withdraw(false)
	produce(kerr.NotLeaderForPartition.Code)
	r.Resume()
	produce(codeNone)
}

func TestAWithdrawnServerRespondsWhileWritesHoldAllMemory(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1)
	r.budget.force(r.budget.max)
	defer r.budget.give(r.budget.max)
	r.Withdraw(true)
	for _, refused := range []kmsg.Request{kmsg.NewPtrMetadataRequest(), produceRequest("t", 0, -1, nil)} {
		c := r.dial()
		c.send(0, kmsg.NewPtrHeartbeatRequest())
		if _, _, err := c.readFrame(); err != nil {
			t.Fatal(err)
		}
		if c.send(9, refused); !c.closedByServer() {
			t.Errorf("%T was served", refused)
		}
	}
}
