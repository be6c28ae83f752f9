package kafkaserver

import (
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetCommit (8), versions 0 to 10: commits offsets of a group.
//
// Unknown topics and partitions get UNKNOWN_TOPIC_OR_PARTITION. Version 10 identifies topics by id,
// and an unknown id gets UNKNOWN_TOPIC_ID. The remaining partitions go to the group coordinator,
// and a group-level error is reported on each of them. The response is sent once the high watermark
// has passed the offset records. An unknown group gets GROUP_ID_NOT_FOUND from version 9 on and
// ILLEGAL_GENERATION before that, unless the commit comes from a consumer without group membership.

func (s *Server) handle08OffsetCommit(r *request) {
	req := r.body.(*kmsg.OffsetCommitRequest)
	if r.tooMany("offsets", total(len(req.Topics), func(i int) int { return 1 + len(req.Topics[i].Partitions) }), offsetsPerRequestMax) {
		return
	}
	resp := kmsg.NewPtrOffsetCommitResponse()
	if !r.may(acl.Read, acl.Group, req.Group) {
		resp.Topics = refusedCommit(req)
		r.respond(resp)
		return
	}
	q := &group.Commit{
		Target: group.To(req.Group), Version: r.version, Generation: req.Generation, MemberID: req.MemberID,
		InstanceID: req.InstanceID, Retention: -1,
	}
	if r.version <= 4 && req.RetentionTimeMillis >= 0 {
		q.Retention = time.Duration(min(req.RetentionTimeMillis, int64(retentionMax/time.Millisecond))) * time.Millisecond
	}
	where := s.committable(r, req, resp, q)
	if len(where) == 0 {
		r.respond(resp)
		return
	}
	s.deps.Groups.Submit(r.context(), q, func(response group.Response) {
		a := response.(*group.CommitResponse)
		for i, out := range where {
			if a.Err != nil {
				resp.Topics[out[0]].Partitions[out[1]].ErrorCode = a.Err.Code
			} else {
				resp.Topics[out[0]].Partitions[out[1]].ErrorCode = groupCode(a.Partitions[i])
			}
		}
		r.respondOwned(resp)
	})
}

// retentionMax caps an offset's retention time so that it cannot overflow.
const retentionMax = 100 * 365 * 24 * time.Hour

// refusedCommit builds the response for a client that is not authorized for the group.
func refusedCommit(req *kmsg.OffsetCommitRequest) []kmsg.OffsetCommitResponseTopic {
	topics := make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	for i := range req.Topics {
		in, out := &req.Topics[i], &topics[i]
		out.Topic, out.TopicID = in.Topic, in.TopicID
		for _, p := range in.Partitions {
			out.Partitions = append(out.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.GroupAuthorizationFailed.Code})
		}
	}
	return topics
}

// committable allocates a response entry for every requested partition, and adds the partitions
// that exist to the commit request q. The result has one element for each partition added to q, in
// order: its topic index and partition index in the response.
func (s *Server) committable(r *request, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, q *group.Commit) (where [][2]int) {
	snap, version := s.deps.Catalog.Current(), r.version
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	for i := range req.Topics {
		in, out := &req.Topics[i], &resp.Topics[i]
		topic, code := r.findTopic(snap, in.Topic, in.TopicID, version >= 10, acl.Read)
		out.Topic, out.TopicID = in.Topic, in.TopicID
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(in.Partitions))
		t := group.CommitTopic{}
		for j := range in.Partitions {
			p := &in.Partitions[j]
			out.Partitions[j].Partition, out.Partitions[j].ErrorCode = p.Partition, code
			if topic == nil {
				continue
			}
			if topic.Partition(p.Partition) == nil {
				out.Partitions[j].ErrorCode = kerr.UnknownTopicOrPartition.Code
				continue
			}
			leaderEpoch := p.LeaderEpoch
			if version < 6 {
				leaderEpoch = -1
			}
			t.Partitions = append(t.Partitions, group.CommitPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: leaderEpoch, Metadata: orEmpty(p.Metadata),
			})
			where = append(where, [2]int{i, j})
		}
		if len(t.Partitions) > 0 {
			t.Topic, t.TopicID = topic.Name, topic.ID
			q.Topics = append(q.Topics, t)
		}
	}
	return where
}
