package kafkaserver

import (
	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetForLeaderEpoch (23), versions 0 to 4: returns the greatest leader epoch that does not
// exceed the requested epoch, and its end offset. Both are -1 if there is no such epoch (KIP-101,
// KIP-279). Consumers use it to detect log truncation (KIP-320). librdkafka uses only version 2.

func (s *Server) handle23OffsetForLeaderEpoch(r *request) {
	req := r.body.(*kmsg.OffsetForLeaderEpochRequest)
	snap := s.deps.Catalog.Current()
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	resp.Topics = make([]kmsg.OffsetForLeaderEpochResponseTopic, 0, len(req.Topics))
	for i := range req.Topics {
		in := &req.Topics[i]
		topic, missing := r.findTopic(snap, in.Topic, [16]byte{}, false, acl.Describe)
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = in.Topic
		out.Partitions = make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, 0, len(in.Partitions))
		for j := range in.Partitions {
			requested := &in.Partitions[j]
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset, p.ErrorCode = requested.Partition, -1, -1, missing
			if topic != nil {
				_, v, code := s.findLeader(topic, requested.Partition)
				if code == codeNone {
					code = s.codeOf(v.CheckEpoch(requested.CurrentLeaderEpoch))
				}
				if p.ErrorCode = code; code == codeNone {
					p.LeaderEpoch, p.EndOffset = v.Log.EpochEnd(requested.LeaderEpoch)
				}
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	r.respond(resp)
}
