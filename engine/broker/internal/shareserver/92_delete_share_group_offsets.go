package shareserver

import (
	"cairn/engine/access/acl"
	"cairn/engine/broker/group"
	"cairn/engine/broker/internal/sharegroup"
	"cairn/engine/broker/kafkaserver"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteShareGroupOffsets (92), version 0: makes a group without members forget topics.

func (s *Server) handle92DeleteOffsets(c *kafkaserver.Call, req *kmsg.DeleteShareGroupOffsetsRequest) {
	if c.TooMany("topics", len(req.Topics), itemsMax) {
		return
	}
	admitted := s.admit(c, acl.Delete, req.GroupID)
	q, resp := &sharegroup.DeleteOffsets{Target: group.To(req.GroupID), Topics: map[[16]byte]bool{}}, new(kmsg.DeleteShareGroupOffsetsResponse)
	for _, asked := range req.Topics {
		t, f := s.readableTopic(c, asked.Topic)
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: asked.Topic, ErrorCode: f.code, ErrorMessage: f.message}
		if t != nil {
			out.TopicID, q.Topics[t.ID] = t.ID, true
		}
		resp.Topics = append(resp.Topics, out)
	}
	a, f := s.ask(c, admitted, q)
	if f.failed() {
		resp.ErrorCode, resp.ErrorMessage, resp.Topics = f.code, f.message, nil
	}
	deleted := map[[16]byte]bool{}
	for _, o := range a.Offsets {
		deleted[o.Topic] = true
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.ErrorCode == 0 && !deleted[t.TopicID] {
			t.ErrorCode, t.ErrorMessage = kerr.UnknownTopicOrPartition.Code, new("The group has no offsets for this topic.")
		}
	}
	c.Respond(resp)
}
