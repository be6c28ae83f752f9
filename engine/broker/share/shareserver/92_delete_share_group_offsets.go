package shareserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share/sharegroup"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteShareGroupOffsets (92), version 0: makes a group without members forget topics. With
// kafkaserver.ShareStateTag, it acknowledges the losses of any share group instead, and the response
// has the tag too. Such a request names no topic, so that it changes nothing on other brokers.

func (s *Server) handle92DeleteOffsets(c *kafkaserver.Call, req *kmsg.DeleteShareGroupOffsetsRequest) {
	if c.TooMany("topics", len(req.Topics), itemsMax) {
		return
	}
	admitted := s.admit(c, acl.Delete, req.GroupID)
	if _, tagged := kafkaserver.ShareState(&req.UnknownTags); tagged {
		s.acknowledgeLosses(c, admitted, req.GroupID)
		return
	}
	q, resp := &sharegroup.DeleteOffsets{Target: group.To(req.GroupID), Topics: map[[16]byte]bool{}}, new(kmsg.DeleteShareGroupOffsetsResponse)
	for _, requested := range req.Topics {
		t, f := s.readableTopic(c, requested.Topic)
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: requested.Topic, ErrorCode: f.code, ErrorMessage: f.message}
		if t != nil {
			out.TopicID, q.Topics[t.ID] = t.ID, true
		}
		resp.Topics = append(resp.Topics, out)
	}
	a, f := s.submitChecked(c, admitted, q)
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

// acknowledgeLosses responds once the nodes no longer report the losses.
func (s *Server) acknowledgeLosses(c *kafkaserver.Call, admitted failure, id string) {
	_, f := s.submitChecked(c, admitted, &sharegroup.AcknowledgeLosses{Target: group.To(id)})
	if !f.failed() {
		c.StopWork()
		s.board.review(nil)
	}
	resp := &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: f.code, ErrorMessage: f.message}
	resp.UnknownTags.Set(kafkaserver.ShareStateTag, nil)
	c.Respond(resp)
}
