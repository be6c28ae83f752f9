package kafkaserver

import (
	"context"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteRecords (21), versions 0 to 2: advances the log start offset of partitions. An offset of -1
// means the high watermark. Retention deletes the files later.
//
// The response is sent once the new log start offset is durable on every replica that is online or
// could become leader when it returns, so the deletion survives any leader change. (Kafka's
// DelayedDeleteRecords waits only for online replicas.) If some replicas have not caught up within
// the request's timeout, the result is REQUEST_TIMED_OUT, although the leader has deleted the
// records.
//
// As in Kafka's ReplicaManager, internal topics get INVALID_TOPIC_EXCEPTION, and topics without
// delete in cleanup.policy get POLICY_VIOLATION. A duplicate partition gets INVALID_REQUEST.

func (s *Server) handle21DeleteRecords(r *request) {
	req := r.body.(*kmsg.DeleteRecordsRequest)
	resp := kmsg.NewPtrDeleteRecordsResponse()
	resp.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(req.Topics))
	for i := range req.Topics {
		resp.Topics[i].Topic = req.Topics[i].Topic
		resp.Topics[i].Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(req.Topics[i].Partitions))
		for j := range req.Topics[i].Partitions {
			resp.Topics[i].Partitions[j].Partition = req.Topics[i].Partitions[j].Partition
			resp.Topics[i].Partitions[j].LowWatermark = -1
		}
	}
	r.submitToLeaders(len(req.Topics), func(i int) namedTopic {
		in, out := req.Topics[i].Partitions, resp.Topics[i].Partitions
		return namedTopic{
			name: req.Topics[i].Topic, count: len(in), needs: acl.Delete, refuse: deletable,
			partition: func(j int) (int32, *int16) { return in[j].Partition, &out[j].ErrorCode },
			submit: func(j int, leader Replica, done func()) {
				s.deleteRecords(r.context(), leader, req.Topics[i].Topic, in[j].Offset, &out[j], done)
			},
		}
	}, func() { s.deletedEverywhere(r, req.TimeoutMillis, resp) })
}

// deletedEverywhere responds once the other replicas have advanced their log start offsets.
func (s *Server) deletedEverywhere(r *request, timeout int32, resp *kmsg.DeleteRecordsResponse) {
	var starts []LogStart
	var parts []*kmsg.DeleteRecordsResponseTopicPartition
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.ErrorCode == codeNone {
				starts = append(starts, LogStart{t.Topic, p.Partition, p.LowWatermark})
				parts = append(parts, p)
			}
		}
	}
	if len(starts) == 0 || s.deps.AwaitStarts == nil {
		r.respondOwned(resp)
		return
	}
	wait := min(max(time.Duration(timeout)*time.Millisecond, 0), deleteWaitMax)
	s.deps.AwaitStarts(r.context(), starts, wait, func(late []bool) {
		for i, p := range parts {
			if late[i] {
				p.ErrorCode, p.LowWatermark = kerr.RequestTimedOut.Code, -1
			}
		}
		r.respondOwned(resp)
	})
}

// deleteWaitMax caps how long DeleteRecords waits for followers.
const deleteWaitMax = 10 * time.Minute

func deletable(t *catalog.Topic) int16 {
	switch {
	case catalog.IsHidden(t.Name):
		return kerr.InvalidTopicException.Code
	case t.Settings.Compact && !t.Settings.Delete:
		return kerr.PolicyViolation.Code
	}
	return codeNone
}

// deleteRecords deletes records between two marks, which count them for connectors without a position.
// Retention would store the second mark too, but a backup may come first.
func (s *Server) deleteRecords(ctx context.Context, leader Replica, topic string, offset int64, out *kmsg.DeleteRecordsResponseTopicPartition, done func()) {
	if offset < -1 {
		out.ErrorCode = kerr.OffsetOutOfRange.Code
		done()
		return
	}
	anchor := s.deps.AnchorHolds
	if anchor == nil {
		anchor = func(_ string, _ int32, done func(bool)) { done(true) }
	}
	anchor(topic, out.Partition, func(anchored bool) {
		if !anchored {
			out.ErrorCode = kerr.LeaderNotAvailable.Code // clients retry
			done()
			return
		}
		leader.DeleteRecords(ctx, offset, func(logStart int64, err error) {
			out.ErrorCode = s.codeOf(err)
			if err == nil {
				out.LowWatermark = logStart
			}
			anchor(topic, out.Partition, func(bool) { done() })
		})
	})
}
