package sim

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A coordinator that was replaced while it was cut off does not return its old offsets.
func TestReplacedCoordinatorReturnsNoOffsets(t *testing.T) {
	skipIfShort(t)
	for seed := uint64(701); seed <= 703; seed++ {
		var response *kmsg.OffsetFetchResponse
		replace := func(w *world) {
			c := newKafkaClient(w, "committer", 120)
			commitAnywhere(c, 1, 0, func(old uint64) {
				for _, id := range w.ids {
					if id != old { // until calmDown; clients still reach it
						w.net.cuts[[2]uint64{old, id}], w.net.cuts[[2]uint64{id, old}] = lossy, lossy
					}
				}
				commitAnywhere(c, 2, old, func(uint64) {
					req := kmsg.NewPtrOffsetFetchRequest()
					req.Group = fencedGroup
					c.request(old, req, 7, func(resp kmsg.Response, _ error) { response, _ = resp.(*kmsg.OffsetFetchResponse) })
				})
			})
		}
		simulate(t, config{seed: seed, seconds: 10, calm: true, brokers: true, amid: replace}).report(t)
		if response == nil || response.ErrorCode != kerr.NotCoordinator.Code {
			t.Errorf("seed %d: the old coordinator's response is %+v, want NOT_COORDINATOR", seed, response)
		}
	}
}

const fencedGroup = "fenced"

// commitAnywhere tries random nodes, but not except, until one acknowledges the commit.
func commitAnywhere(c *kafkaClient, offset int64, except uint64, done func(coordinator uint64)) {
	retry := func() { c.again(func() { commitAnywhere(c, offset, except, done) }) }
	nodeID, p := c.pick(), c.w.kafka.partitions[0]
	if nodeID == except {
		retry()
		return
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation = fencedGroup, -1
	req.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: p.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.partition, Offset: offset, LeaderEpoch: -1}},
	}}
	c.request(nodeID, req, 8, func(resp kmsg.Response, err error) {
		if err != nil || resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode != 0 {
			retry()
			return
		}
		done(nodeID)
	})
}
