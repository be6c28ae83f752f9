package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetDelete (47), version 0: deletes committed offsets of a group (KIP-496). Topics that the
// group's members subscribe to keep their offsets, and get GROUP_SUBSCRIBED_TO_TOPIC. Unknown
// topics and partitions get UNKNOWN_TOPIC_OR_PARTITION. With a group-level error, the response has
// no topics.

func (s *Server) handle47OffsetDelete(r *request) {
	req := r.body.(*kmsg.OffsetDeleteRequest)
	if r.tooMany("offsets", total(len(req.Topics), func(i int) int { return 1 + len(req.Topics[i].Partitions) }), offsetsPerRequestMax) {
		return
	}
	resp := kmsg.NewPtrOffsetDeleteResponse()
	if !r.may(acl.Delete, acl.Group, req.Group) {
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	snap := s.deps.Catalog.Current()
	q := &group.DeleteOffsets{Target: group.To(req.Group)}
	var where []*kmsg.OffsetDeleteResponseTopicPartition
	topics := make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	for i, in := range req.Topics {
		topic, code := r.findTopic(snap, in.Topic, [16]byte{}, false, acl.Read)
		topics[i].Topic = in.Topic
		topics[i].Partitions = make([]kmsg.OffsetDeleteResponseTopicPartition, len(in.Partitions))
		t := group.TopicPartitions{Topic: in.Topic}
		for j, p := range in.Partitions {
			out := &topics[i].Partitions[j]
			out.Partition, out.ErrorCode = p.Partition, code
			switch {
			case topic == nil:
			case topic.Partition(p.Partition) == nil:
				out.ErrorCode = kerr.UnknownTopicOrPartition.Code
			default:
				t.Partitions = append(t.Partitions, p.Partition)
				where = append(where, out)
			}
		}
		if len(t.Partitions) > 0 {
			q.Topics = append(q.Topics, t)
		}
	}
	s.deps.Groups.Submit(r.context(), q, func(response group.Response) {
		a := response.(*group.DeleteOffsetsResponse)
		if a.Err != nil {
			resp.ErrorCode = a.Err.Code
			r.respondOwned(resp)
			return
		}
		for i, out := range where {
			out.ErrorCode = groupCode(a.Partitions[i])
		}
		resp.Topics = topics
		r.respondOwned(resp)
	})
}
