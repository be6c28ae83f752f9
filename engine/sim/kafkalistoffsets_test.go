package sim

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The special timestamps of ListOffsets.
const (
	latestOffset   = -1
	earliestOffset = -2
)

var markOffsetForTime = newMark("offsets found by timestamp")

// startOffsetLister queries offsets, as a lag monitor does or a consumer that seeks.
func startOffsetLister(w *world) {
	k := newKafkaClient(w, "offset lister", 172)
	k.extraTopics = []string{changingTopic}
	w.sometimes("list offsets", 20*time.Millisecond, func() {
		if p, ok := anyOf(w, k.partitionsOf(subscription...)); ok {
			timestamp, _ := anyOf(w, []int64{latestOffset, earliestOffset, w.clock.Now().UnixMilli() - w.rand().Int64N(3000)})
			k.listOffset(p, timestamp, func(int64, bool) {})
		}
	})
}

// listOffset sends ListOffsets and checks the result:
//
//   - The earliest offset reflects every acknowledged deletion, and no more than was requested.
//   - The latest offset is committed, and does not go back after a failover (KIP-207).
//   - The search for a timestamp skips no committed record with that timestamp or a later one.
func (k *kafkaClient) listOffset(p partitionName, timestamp int64, done func(offset int64, ok bool)) {
	nodeID, ok := k.leader(p)
	t := k.w.kafka.truth[p]
	if !ok || t == nil {
		done(0, false)
		return
	}
	epoch, deleted := k.leaders[p].epoch, k.w.kafka.deletedAt(nodeID, p)
	var committed int64
	for e, high := range t.high {
		if e <= epoch {
			committed = max(committed, high)
		}
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: p.kafkaTopic(), Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.partition, CurrentLeaderEpoch: epoch, Timestamp: timestamp}},
	}}
	// The request has no topic ID, so a node that lags may respond for an earlier incarnation.
	proc := k.w.nodes[nodeID].proc
	known := proc != nil && p.topicIn(proc.Catalog()) != nil
	k.request(nodeID, req, 8, func(resp kmsg.Response, err error) {
		if err != nil {
			k.refresh()
			done(0, false)
			return
		}
		got := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		low, high := deleted, t.deleting
		switch {
		case got.ErrorCode != 0:
			k.retriable("ListOffsets", got.ErrorCode)
			done(0, false)
			return
		case !known || k.w.kafka.mayBeDeleted(p):
			low, high = got.Offset, got.Offset
		case timestamp == latestOffset:
			low, high = committed, t.ends
		case timestamp >= 0:
			low, high = t.offsetsForTime(timestamp, deleted, committed)
			if got.Offset >= 0 {
				k.w.reach(markOffsetForTime)
				low = deleted
			}
			if is, read := t.timestamps[got.Offset]; read && (is != got.Timestamp || is < timestamp) {
				k.w.failf("%v: the search for timestamp %d returns %+v, and that record has timestamp %d", p, timestamp, got, is)
			}
		}
		if got.Offset < low || got.Offset > high {
			k.w.failf("%v: node %d lists offset %d for timestamp %d in epoch %d, expected %d to %d", p, nodeID, got.Offset, timestamp, epoch, low, high)
		}
		done(got.Offset, true)
	})
}

// offsetsForTime returns the bounds of a search's result. The lower one is -1 if it may find nothing.
func (t *truth) offsetsForTime(timestamp, deleted, committed int64) (low, high int64) {
	for offset := t.deleting; offset < committed; offset++ {
		if t.timestamps[offset] >= timestamp {
			return deleted, offset
		}
	}
	return -1, t.ends - 1
}
